package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func modesOf(rules *proto.Policy) string {
	var modes []string
	for _, gate := range compileGates("", rules.GetGates()) {
		modes = append(modes, gate.Mode())
	}
	return strings.Join(modes, " ")
}

func TestAGateWithoutAModeEnforces(t *testing.T) {
	for text, want := range map[string]string{
		"gates: [{signed-by: [a]}, {signed-by: [b]}]": "gates: [{mode: enforce, signed-by: [a]}, {mode: enforce, signed-by: [b]}]",
		`{"gates": [{"signed-by": ["a"]}]}`:           `{"gates": [{mode: enforce, "signed-by": ["a"]}]}`,
		"gates: [signed-by: [a]]":                     "gates: [{mode: enforce, signed-by: [a]}]\n",
		"gates:\r\n- signed-by: [a]\r\n":              "gates:\r\n- mode: enforce\n  signed-by: [a]\r\n",
		"# ü\n\ngates:\n  - signed-by: [a]   # x\n":   "# ü\n\ngates:\n  - mode: enforce\n    signed-by: [a]   # x\n",
	} {
		rules, err := ParseProjectRules("shop", []byte(text))
		if err != nil || string(rules.GetText()) != want || strings.Contains(modesOf(rules), modeReport) {
			t.Errorf("%q has the modes %s and the text %q, want %q: %v", text, modesOf(rules), rules.GetText(), want, err)
		}
	}
	rules, err := Parse([]byte("rules: []\ngates: [{repositories: [a], signed-by: [a]}, {repositories: [b], signed-by: [a], mode: report}]"))
	if err != nil || modesOf(rules) != "enforce report" || UndecidedGates(rules) != nil {
		t.Errorf("the policy has the modes %s: %v", modesOf(rules), err)
	}
}

func TestAStoredGateKeepsItsMode(t *testing.T) {
	const text = "# ours\ngates:\n  - signed-by: [old]\n"
	gate := &proto.Gate{Repositories: []string{"shop/**"}, SignedBy: []string{"old"}}
	stored := &proto.Policy{Text: []byte(text), Gates: []*proto.Gate{gate}} // as releases before 0.8.0 have stored it
	for given, want := range map[string]string{
		text:                                 "report [1]",
		text + "  - signed-by: [new]\n":      "report enforce [1]",
		text + "    mode: enforce\n":         "enforce []",
		text + "    attestations: ['a:b']\n": "enforce []",
		string(StoredText([]byte(text))):     "report []",
		string(FormatProjectRules(stored)):   "report []",
	} {
		next, err := Draft{Project: "shop", Text: []byte(given), Stored: stored}.Parse()
		if got := fmt.Sprint(modesOf(next), " ", UndecidedGates(next)); err != nil || got != want {
			t.Errorf("%q: %s, %v, want %s", given, got, err, want)
		}
	}
	elsewhere, err := ParseProjectRules("shop", StoredText(stored.GetText()))
	if err != nil || modesOf(elsewhere) != modeReport {
		t.Errorf("in another cluster, it has the mode %s: %v", modesOf(elsewhere), err)
	}
	if next, _ := (Draft{Project: "shop", Text: []byte(text), Stored: elsewhere}).Parse(); modesOf(next) != modeEnforce {
		t.Error("a gate goes on reporting after its line 'mode: report' was deleted")
	}
	added := &proto.Policy{Immutable: []*proto.ImmutableTags{{Repositories: []string{"shop/**"}, Tags: []string{"v*"}}}}
	edited, err := EditProjectRules("shop", stored, RulesEdit{Add: added})
	if err != nil || modesOf(edited) != modeReport || !strings.Contains(string(edited.GetText()), "# ours") {
		t.Errorf("after an edit, it has the mode %s and the text %q: %v", modesOf(edited), edited.GetText(), err)
	}
}

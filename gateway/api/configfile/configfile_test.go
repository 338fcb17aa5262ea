package configfile

import (
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

func TestRulesKeepTheirText(t *testing.T) {
	for _, rules := range []Rules{
		Rules(policy.Default().GetText()),
		"# head\r\n\r\nrules: [] # beside  \r\n\r\n# foot\r\n",
		"rules:\n- repositories: [a,\n b]\n# between\n  subjects: [anonymous]\n  rights: [pull]\n",
		"---\nrules: []\n...\n",
		"  rules: []",
		`{"rules": [], "immutable": [{"repositories": ["a"], "tags": ['regex:v\d+ #']}]}`,
	} {
		first, err := Write(&File{Policy: rules, Projects: map[string]Project{"a": {Rules: rules}, "b": {Note: "one\ntwo", Rules: NoRules}}})
		in := Read(ConfigSource{Text: string(first)})
		if err != nil || len(in.Mistakes()) > 0 {
			t.Fatalf("%s: %v, %v", first, err, in.Mistakes())
		}
		want, _ := rules.Block()
		if string(in.Policy) != want || string(in.Projects["a"].Rules) != want {
			t.Errorf("%q has become %q and %q", want, in.Policy, in.Projects["a"].Rules)
		}
		before, _ := policy.Parse([]byte(rules))
		if after, err := policy.Parse([]byte(want)); err != nil || policy.Diff(before, after) != "" {
			t.Errorf("%q does something else as %q: %v", rules, want, err)
		}
	}
}

func TestSecretsAreNeverWritten(t *testing.T) {
	text, err := Write(&File{Robots: map[string]Robot{"a": {Secret: Secret{Text: "resolved", Env: "A"}}, "b": {Secret: Secret{Text: "resolved"}}}})
	if want := "robots:\n  a:\n    secret: {env: A}\n  b:\n    secret: (hidden)\n"; err != nil || string(text) != want {
		t.Errorf("%s, %v", text, err)
	}
}

func TestTheManualHasEveryKey(t *testing.T) {
	page := filetest.Read(t, "../../../docs/apply.md")
	source := ConfigSource{Text: regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(page)[1],
		Values: map[string]string{}}
	for _, reference := range Read(source).References {
		source.Values[reference] = "a"
	}
	if mistakes := Read(source).Mistakes(); len(mistakes) > 0 {
		t.Errorf("the example has the mistakes %v", mistakes)
	}
	// The keys of a kind may stand on the page of its capability.
	var manual strings.Builder
	paths, _ := filepath.Glob("../../../docs/*.md")
	for _, path := range paths {
		text := filetest.ReadBytes(t, path)
		manual.Write(text)
	}
	for _, section := range fieldsOf(reflect.TypeFor[File]())[2:] {
		if section.Type.Kind() != reflect.Map {
			continue
		}
		keys := strings.ReplaceAll(keysOf(fieldsOf(section.Type.Elem())), ", ", "`, `")
		if !strings.Contains(manual.String(), "| `"+keys+"` |") {
			t.Errorf("the manual should list `%s` for %s", keys, section.key)
		}
	}
}

// TestSchemaHasTheKeysThatAreRead puts an unknown key into every mapping that the schema describes. Those who read files then say
// which keys they know there.
func TestSchemaHasTheKeysThatAreRead(t *testing.T) {
	listed, mappings := regexp.MustCompile(`unknown key "unknown".* keys are (.*)`), 0
	var walk func(s schema, before, after string)
	walk = func(s schema, before, after string) {
		if entry, ok := s["items"].(schema); ok {
			walk(entry, before+"[", "]"+after)
		}
		if object, ok := s["additionalProperties"].(schema); ok {
			walk(object, before+"{a: ", "}"+after)
		}
		keys, ok := s["properties"].(schema)
		if !ok {
			return
		}
		text := before + "{unknown: 1}" + after
		found := listed.FindStringSubmatch(allMistakes(text))
		if mappings++; found == nil || !slices.Equal(slices.Sorted(strings.SplitSeq(found[1], ", ")), slices.Sorted(maps.Keys(keys))) {
			t.Errorf("%s: the schema has the keys %v, and the reader says %v", text, slices.Sorted(maps.Keys(keys)), found)
		}
		for key, value := range keys {
			if value.(schema)["description"] == "" {
				t.Errorf("%s: %s has no description", text, key)
			}
			walk(value.(schema), before+"{"+key+": ", "}"+after)
		}
	}
	if walk(Schema(), "", ""); mappings < 15 {
		t.Errorf("the schema has only %d mappings", mappings)
	}
}

func allMistakes(text string) (all string) {
	in := Read(ConfigSource{Text: text})
	if in.Policy != "" {
		_, err := policy.Parse([]byte(in.Policy))
		in.Refuse(Path{"policy"}, err)
	}
	_, err := policy.ParseProjectRules("a", []byte(in.Projects["a"].Rules))
	in.Refuse(Path{"projects", "a", "rules"}, err)
	for _, mistake := range in.Mistakes() {
		all += mistake.String() + "\n"
	}
	return all
}

func FuzzRead(f *testing.F) {
	for _, text := range []string{"", "---", "[]", "? [a]\n: b", "policy: &a {rules: [*a]}", "users: {<<: {a: b}, ~: c}", "projects:\n a:\n  rules:\n   ? a\n", "users: {a: {password: {}}}"} {
		f.Add(text)
	}
	f.Add(`users: {a: {` + strings.Repeat(`b,`, 10_000) + `}}`)
	f.Add("projects: {? " + strings.Repeat("a", 50_000) + ": {members: {" + strings.Repeat("b,", 5000) + "}}}")
	f.Fuzz(func(t *testing.T, text string) {
		alloctest.Limit(t, 4000*len(text))
		for _, mistake := range Read(ConfigSource{Name: "f", Text: text}).Mistakes() {
			if mistake.File != "f" || mistake.Text == "" {
				t.Errorf("%+v", mistake)
			}
		}
	})
}

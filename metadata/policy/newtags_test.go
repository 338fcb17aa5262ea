package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestPatternsThatCannotMeanWhatWasTyped(t *testing.T) {
	const comma, character = "and a comma", "a character that no tag has"
	for pattern, want := range map[string]string{
		`regex:v\d{1,3}|[a,b]{2,}`:   "<nil>",
		`regex:v\d+(\+.*)?`:          "<nil>",
		`regex:(?i)release|a/b`:      "<nil>",
		"regex:v[0-9]+,latest":       comma,
		"regex:main|v[0-9]+,latest":  comma,
		"not:regex:pr-[0-9]+,latest": comma,
		"regex:v[0-9]+ latest":       character,
		"regex:shop/web:v.*":         character,
		`not:regex:v1\s+v2`:          character,
	} {
		text := fmt.Sprintf("immutable: [{repositories: [shop/web], tags: ['%s']}]", pattern)
		stored, err := ParseProjectRules("shop", []byte(text))
		if err != nil || Check(stored) != nil {
			t.Fatalf("%s can't be stored: %v", pattern, err)
		}
		_, inProject := Draft{Project: "shop", Text: []byte(text)}.Parse()
		_, inPolicy := Draft{Text: []byte("rules: []\n" + text)}.Parse()
		_, addedToProject := EditProjectRules("shop", nil, RulesEdit{Add: stored})
		_, addedToPolicy := EditPolicy(&proto.Policy{}, RulesEdit{Add: stored})
		for way, err := range []error{CheckNewTags(pattern), inProject, inPolicy, addedToProject, addedToPolicy} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s, way %d: %v, want %q", pattern, way, err, want)
			}
		}
		if _, err := (Draft{Project: "shop", Text: []byte(text + "\nretention: [{keep: {newest: 3}}]"), Stored: stored}).Parse(); err != nil {
			t.Errorf("rules that have %s can't be edited: %v", pattern, err)
		}
	}
}

package login

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

func parseClaims(t *testing.T, text string) (claims map[string]any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &claims); err != nil {
		t.Fatal(err)
	}
	return claims
}

func TestFindClaim(t *testing.T) {
	claims := parseClaims(t, `{"realm_access": {"roles": "a"}, "https://example.com/roles": "b", "resource_access": {"registry.example.com": {"roles": "c"}},
		"kubernetes.io": {"namespace": "d"}, "x.y": "e", "x": {"y": "hidden"}, "sub": "1"}`)
	for name, want := range map[string]any{
		"realm_access.roles": "a", "https://example.com/roles": "b", "resource_access.registry.example.com.roles": "c", "kubernetes.io.namespace": "d",
		"x.y": "e", "realm_access.other": nil, "sub.x": nil, ".": nil, "": nil,
	} {
		if got := findClaim(claims, name); got != want {
			t.Errorf("%q is %v, want %v", name, got, want)
		}
	}
}

// TestMissingClaims: the person and the operator are both told.
func TestMissingClaims(t *testing.T) {
	const fine = `{"org": {"id": "1"}, "name": "ann", "groups": ["staff"]}`
	for _, c := range []struct {
		tokens                []string
		person, problem, note string
	}{
		{tokens: []string{fine}},
		{[]string{`{"org": {"id": "1"}, "name": "ann", "roles": []}`}, `has no claim "groups"`, `correct groups-claim, or have the issuer send the claim; the token has "name org roles"`, ""},
		{[]string{fine, `{"org": {"id": "1"}, "name": "bob"}`}, `has no claim "groups"`, "", `no claim "groups"`}, // who is in no group
		{[]string{`{"org": {"id": "1"}, "name": "bob"}`, fine}, "", "", `no claim "groups"`},
		{[]string{fine, `{"org": {"id": "1"}, "name": "bob", "_claim_names": {"groups": "src1"}}`}, "you are in too many", `the groups of "bob" were left out`, ""},
		{[]string{`{"org": {"id": "1"}, "name": "bob", "hasgroups": true}`}, "you are in too many", "app roles", ""},
		{[]string{`{"org": {"id": "1"}, "name": "bob", "groups": {"roles": ["a"]}}`}, "not a list of names", "dots lead into objects", ""},
		{[]string{`{"org": {"id": "1"}, "groups": []}`}, `claim "name" has no name`, "correct username-claim", ""},
		{[]string{`{"name": "eve"}`}, `no claim "org.id"`, "", "correct required-claim"}, // a stranger
	} {
		var log strings.Builder
		health := &IssuerHealth{}
		i := newIssuer(Issuer{URL: "https://login.example", Prefix: "sso:", RequiredClaim: "org.id=1", UsernameClaim: "name", GroupsClaim: "groups", Health: health},
			0, zerolog.New(&log), time.Now)
		told := ""
		for _, token := range c.tokens {
			who, err := i.identify(parseClaims(t, token))
			if told = who.remark; err != nil {
				told = err.Error()
			}
		}
		problems, notes := health.Findings()
		for whom, said := range map[string][2]string{
			"the person": {told, c.person}, "problems": {strings.Join(problems, " "), c.problem}, "notes": {strings.Join(notes, " "), c.note},
		} {
			if got, want := said[0], said[1]; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: %s: %q, want %q", c.tokens, whom, got, want)
			}
		}
		if logged := strings.Count(log.String(), `"warn"`); logged != len(problems)+len(notes) {
			t.Error(c.tokens, "the log has", log.String())
		}
	}
}

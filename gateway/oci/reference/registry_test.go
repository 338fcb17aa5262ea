package reference

import (
	"slices"
	"strings"
	"testing"
)

func TestResolve(t *testing.T) {
	names := []string{"ghcr.io", "my.team/app", "r.example/oops", "atoll/advisories"}
	registry := Registry{
		Hosts:   []string{"r.example", "[::1]:5000", "atoll", ""},
		Aliases: []string{"staging.example"},
		MayBe:   func(host string) bool { return strings.HasPrefix(host, "proxy.example") },
		Has: func(name string) bool {
			return slices.ContainsFunc(names, func(known string) bool { return strings.HasPrefix(known+"/", name+"/") })
		},
	}
	// The results are for a look, a ruling, a change and a deletion. "=" stands for the text, "?" for a warning, and "-" for a refusal.
	for text, want := range map[string]string{
		"team/app:1":             "= = = =",
		"ghcr.io/team/app:1":     "= = = =",
		"my.team/new:1":          "= = = =",
		"R.example:443/a:1":      "a:1 a:1 a:1 a:1",
		"[::1]:5000/**":          "** ** ** **",
		"r.example/**":           "= = = -",
		"r.example/ghcr.io/a":    "ghcr.io/a ghcr.io/a ghcr.io/a ghcr.io/a",
		"docker://ghcr.io/a":     "ghcr.io/a ghcr.io/a ghcr.io/a ghcr.io/a",
		"r.example/oops:1":       "= = = -",
		"r.example/oops/**":      "= = = -",
		"https://r.example/oops": "oops oops oops oops",
		"atoll/new":              "= = = -",
		"r.example/":             "= = = =",
		"https://":               "= = = =",
		"staging.example/a":      "a? a? a? =",
		"staging.example:443/a":  "a? a? a? -",
		"/a":                     "= = = =",
		"quay.io/a":              "= = = =",
		"quay.io/a:1":            "a:1? - = =",
		"quay.io/a@x":            "a@x? a@x? = =",
		"r.example:5000/a":       "a? - - -",
		"https://other/a":        "a? - - -",
		"proxy.example/a:1":      "a:1? - = =",
		"proxy.example:8443/**":  "**? - - -",
		"https://ghcr.io/a":      "ghcr.io/a ghcr.io/a ghcr.io/a ghcr.io/a",
		"proxy.example:8443/a:1": "a:1? a:1? a:1? a:1?",
	} {
		var results []string
		for _, use := range []Use{ToLook, ToRule, ToChange, ToDelete} {
			switch name, warning, err := registry.Resolve(text, use); {
			case err != nil:
				results = append(results, "-")
			case warning != "":
				results = append(results, name+"?")
			case name == text:
				results = append(results, "=")
			default:
				results = append(results, name)
			}
		}
		if got := strings.Join(results, " "); got != want {
			t.Errorf("%s gives %q, want %q", text, got, want)
		}
	}
}

package yamltext

import (
	"strings"
	"testing"
)

func TestOnlyWhatSurroundsAValueIsDoubted(t *testing.T) {
	for text, want := range map[string]string{
		"a: 1\nb: [“secret”]":    "line 2 is in curly quotes",
		"“secret”: 1":            "line 1 is in curly quotes",
		"a: secret\u00a0":        "special space",
		"a: \u200bsecret":        "invisible character",
		"a: '“meant”'":           "",
		"a: the “shop” team":     "",
		"a: “shop” of the team":  "",
		"a: 10\u00a0GB # “note”": "",
		"a: |\n  ```\n  b\n":     "",
		"a:\n b:\u00a0secret":    "line 2: a special space",
		"a: secret\u00a0# b":     "line 1: a special space",
		"a:\n -\u00a0secret":     "line 2: a special space",
		"a: user:b#c - d":        "",
		"a:":                     "",
	} {
		got := strings.Join(DoubtValues(text), "\n")
		if !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "secret") {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

package yamltext

import (
	"errors"
	"strings"
	"testing"
)

func TestExplain(t *testing.T) {
	failure := errors.New("failure")
	for text, want := range map[string]string{
		"a:\n\tb: c\n":              "line 2 has a tab: use spaces\nfailure",
		"a: b\nc: d # B\xfcro":      "line 2 is not UTF-8: save the file as UTF-8\nfailure",
		"a:\u00a0b":                 "line 1 has an invisible character or a special space (U+00A0): use a plain space\nfailure",
		"a: b\n  ```\n":             "line 2 is a code fence of a Markdown page: remove it\nfailure",
		"~~~yaml\na: b":             "line 1 is a code fence of a Markdown page: remove it\nfailure",
		"\ufeffa: b\r\nc: d # \t\n": "failure",
	} {
		if err := Explain(text, failure); !errors.Is(err, failure) || err.Error() != want {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
		if err := Explain(text, nil); err != nil {
			t.Errorf("%q was read, but: %v", text, err)
		}
	}
	if err := Explain(strings.Repeat("\t\n", 100), failure); strings.Count(err.Error(), "tab") != maxLookalikes {
		t.Errorf("100 tabs: %v", err)
	}
}

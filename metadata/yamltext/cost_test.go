package yamltext

import (
	"errors"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

var costlyTexts = map[string]string{
	"%TAG directive": "%TAG ! " + strings.Repeat("a", 16_000) + "\n---\n[" + strings.Repeat("!a ,", 4000) + "]",
	"nested more":    strings.Repeat("- ", 5000),
	"a key has more": "? " + strings.Repeat("a", 5000) + "\n: b",
}

func TestCostlyTextsAreRefused(t *testing.T) {
	for want, text := range costlyTexts {
		if _, err := Documents(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzDocuments(f *testing.F) {
	for _, text := range costlyTexts {
		f.Add(text)
	}
	f.Add("a: &a [" + strings.Repeat("x,", 2000) + "]\nb: &b [" + strings.Repeat("*a,", 2000) + "]\nc: [" + strings.Repeat("*b,", 2000) + "]")
	f.Add("{" + strings.Repeat("a,", 10_000) + "}")
	f.Add(strings.Repeat("# a\n\n", 5000) + "a: b")
	f.Add(strings.Repeat("---\n", 5000))
	f.Fuzz(func(t *testing.T, text string) {
		alloctest.Limit(t, 2000*len(text))
		_, err := Documents(text)
		_ = Explain(text, err)
	})
}

func TestEntriesAreCountedBeforeParsing(t *testing.T) {
	for _, entry := range []string{"- [0, 1]\n", "a: b\n", "\n", "---\n", "? a\u2028", "-\u0085"} {
		if _, err := Documents(strings.Repeat(entry, MaxEntries+1)); !errors.Is(err, ErrTooManyEntries) {
			t.Errorf("%q: %v", entry, err)
		}
	}
	if got := CountEntries("members: {user:ann-lee: owner, group:a-team: reader}\n"); got != 5 {
		t.Errorf("%d entries", got)
	}
}

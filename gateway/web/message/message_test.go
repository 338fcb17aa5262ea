package message

import (
	"fmt"
	"testing"
)

func TestParts(t *testing.T) {
	for text, want := range map[string]string{
		"it can't: run 'atoll node drain n1' (docs/operations.md#rot).": "[{0 it can't: run } {1 'atoll node drain n1'} {0  (} {2 docs/operations.md#rot} {0 ).}]",
		"see docs/tls.md.":             "[{0 see } {2 docs/tls.md} {0 .}]",
		"docs/app was cut at 'atoll n": "[{0 docs/app was cut at 'atoll n}]",
	} {
		if got := fmt.Sprint(Parts(text)); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func FuzzPartsAreTheMessage(f *testing.F) {
	f.Add("'atoll 'docs/.md#'atoll x'docs/")
	f.Fuzz(func(t *testing.T, text string) {
		joined := ""
		for _, part := range Parts(text) {
			joined += part.Text
		}
		if joined != text {
			t.Errorf("%q became %q", text, joined)
		}
	})
}

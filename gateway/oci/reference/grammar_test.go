package reference

import (
	"strings"
	"testing"
)

func TestValidRepository(t *testing.T) {
	for name, want := range map[string]bool{
		"a": true, "a/b": true, "a.b": true, "a_b": true, "a__b": true, "a-b": true, "a---b": true, "0/1/2": true, "tags/list": true,
		"": false, "A": false, "a_": false, "_a": false, "a___b": false, "a..b": false, "a._b": false, "a/": false, "/a": false, "a//b": false,
		"a/.": false, "..": false, "a b": false, "a\n": false, "ä": false, "a:b": false, "a/-b": false,
		strings.Repeat("a", 255): true, strings.Repeat("a", 256): false,
	} {
		if got := ValidRepository(name); got != want {
			t.Errorf("%q: got %v", name, got)
		}
	}
}

package brief

import (
	"slices"
	"testing"
)

func TestListsCountWhatTheyOmit(t *testing.T) {
	for _, c := range []struct {
		entries, list []string
		joined        string
	}{
		{nil, nil, ""},
		{[]string{"a", "b"}, []string{"a", "b"}, "a, b"},
		{[]string{"a", "b", "c"}, []string{"a", "b", "1 omitted"}, "a, b and 1 more"},
	} {
		entries := slices.Clone(c.entries)
		if got := List(entries, 2, "%d omitted"); !slices.Equal(got, c.list) {
			t.Errorf("List(%q) = %q, want %q", c.entries, got, c.list)
		}
		if got := Join(entries, 2, ", "); got != c.joined {
			t.Errorf("Join(%q) = %q, want %q", c.entries, got, c.joined)
		}
		if !slices.Equal(entries, c.entries) {
			t.Errorf("the entries %q became %q", c.entries, entries)
		}
	}
}

func TestTextsAreCutBetweenCharacters(t *testing.T) {
	for _, c := range []struct{ text, cut, marked string }{
		{"", "", ""},
		{"abc", "abc", "abc"},
		{"abcd", "abc", "abc..."},
		{"abé", "ab", "ab..."},
		{"a\xff", "a", "a\xff"},
	} {
		if got := Cut(c.text, 3); got != c.cut {
			t.Errorf("Cut(%q) = %q, want %q", c.text, got, c.cut)
		}
		if got := Text(c.text, 3, "..."); got != c.marked {
			t.Errorf("Text(%q) = %q, want %q", c.text, got, c.marked)
		}
	}
}

func TestOneLine(t *testing.T) {
	if got := OneLine("é\nb\tc\x1b"); got != "é b c " {
		t.Errorf("OneLine = %q, want spaces for the control characters", got)
	}
}

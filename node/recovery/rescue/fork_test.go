package rescue

import (
	"errors"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

var errRead = errors.New("can't be read")

// record has a change for each letter, oldest first. A dot is one that was dropped, and a "!" one that can't be read.
func record(letters string) trail {
	return func(yield func(metadata.RecordedChange, error) bool) {
		for i := len(letters) - 1; i >= 0 && letters[i] != '.'; i-- {
			if letters[i] == '!' {
				yield(metadata.RecordedChange{}, errRead)
				return
			}
			change := &proto.Change{Serial: uint64(i + 1), Subject: letters[i : i+1]}
			if !yield(metadata.RecordedChange{Place: metadata.ChangePlace{LogIndex: uint64(i)}, Change: change}, nil) {
				return
			}
		}
	}
}

func lettersOf(all []*proto.Change) string {
	var letters strings.Builder
	for _, change := range all {
		letters.WriteString(change.GetSubject())
	}
	return letters.String()
}

func TestFindFork(t *testing.T) {
	for _, c := range []struct {
		old, cluster, lost, since string
		uncertain                 bool
	}{
		{"", "", "", "", false},
		{"abc", "abc", "", "", false},
		{"abc", "a", "bc", "", false},
		{"a", "axy", "", "xy", false},
		{"abc", "axy", "bc", "xy", false},
		{"abcd", "ax", "bcd", "x", false},
		{"ab", "axyz", "b", "xyz", false},
		{"ab", "xyz", "ab", "xyz", false},
		{"ab", "", "ab", "", false},
		{"abc", ".bx", "c", "x", false},
		{"..c", "..xy", "c", "xy", false},
		{"abc", "...y", "abc", "y", true},
		{"abc", "....", "abc", "", true},
		{"...", "....z", "", "z", true},
	} {
		f, err := findFork(record(c.old), record(c.cluster), uint64(len(c.cluster)))
		if lost, since := lettersOf(f.lost), lettersOf(f.since); err != nil || lost != c.lost || since != c.since || f.uncertain != c.uncertain {
			t.Errorf("%+v: got %q and %q, uncertain %t, error %v", c, lost, since, f.uncertain, err)
		}
	}
	for _, c := range [][2]string{{"a!c", "axy"}, {"abc", "a!y"}} {
		if _, err := findFork(record(c[0]), record(c[1]), 3); !errors.Is(err, errRead) {
			t.Errorf("%q: got %v, want the record's error", c, err)
		}
	}
}

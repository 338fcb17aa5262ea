package node

import (
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata"
)

func TestStatusNamesAnOutageForAWhile(t *testing.T) {
	const day = 24 * time.Hour
	until := time.Date(2030, 3, 1, 0, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		length, ago time.Duration
		want        bool
	}{
		{time.Hour, 59 * time.Minute, true},
		{time.Hour, time.Hour, false},
		{45 * day, 6 * day, true},
		{45 * day, 7 * day, false},
		{time.Second, 0, false},
	} {
		outages := metadata.Outages{{FromUnixMs: until.Add(-test.length).UnixMilli(), UntilUnixMs: until.UnixMilli()}}
		notes := strings.Join(outageNotes(outages, until.Add(test.ago)), "\n")
		if strings.Contains(notes, "to 2030-03-01T00:00:00Z") != test.want {
			t.Errorf("%s after an outage of %s, the notes are %q", test.ago, test.length, notes)
		}
	}
}

package backup

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/settings"
)

const day = 24 * time.Hour

func TestWhichBackupsStay(t *testing.T) {
	kinds := map[byte]string{'g': KindGood, 'c': KindGood, 'r': KindGood, 'p': KindPartial, 'i': KindPartial, 'm': KindManual}
	// A backup is written as its kind, c for the current one or r for one before a recovery, and its age in days.
	// +N says that it was made N minutes later than the first of that day.
	for name, test := range map[string]struct {
		keep      int
		keepFor   time.Duration
		all, want string
	}{
		"by count":                     {2, 0, "c0 g1 g2", "c0 g1"},
		"by age":                       {1, 3 * day, "c0 g2 g3", "c0 g2"},
		"the last, however old":        {1, day, "g400 g401", "g400"},
		"partial ones take no place":   {2, 9 * day, "p0 p0 p1 p10 c20 g21", "p0 p1 c20 g21"},
		"nor do incomplete ones":       {1, 0, "i0 i1 p2 i3 c4", "i0 p2 c4"},
		"from before a recovery":       {1, 0, "c0 g1 r50 r51", "c0 r50"},
		"a good one ends a partial":    {7, 0, "c0 p1", "c0"},
		"manual ones are left alone":   {1, 0, "m0 g1 g2 m900", "m0 g1 m900"},
		"the future takes no place":    {2, 0, "g-9 g-8 c0 g1 g2", "g-9 g-8 c0 g1"},
		"out of turn":                  {2, 0, "c0+3 g0+2 g0+1 g0 g1 g2", "c0+3 g0+2 g0 g1"},
		"those go with their day":      {2, 0, "c0 g1+1 g1 g2+1 g2", "c0 g1+1 g1"},
		"or by their age":              {1, 2 * day, "c0+2 g0+1 g0 g1+1 g1 g2+1 g2", "c0+2 g0+1 g0 g1+1 g1"},
		"one in the place of a failed": {1, 0, "c0+1 p0 g1", "c0+1"},
		"what a restore takes, stays":  {1, 0, "g0 g1 c2", "g0 c2"},
	} {
		now := time.Date(2030, 1, 31, 3, 0, 0, 0, time.UTC)
		var all []Listed
		for word := range strings.FieldsSeq(test.all) {
			days, later, _ := strings.Cut(word[1:], "+")
			age, _ := strconv.Atoi(days)
			minutes, _ := strconv.Atoi(later)
			made := now.Add(-time.Duration(age)*day - time.Hour + time.Duration(minutes)*time.Minute)
			all = append(all, Listed{recovery: fmt.Sprint(word[0] == 'r'), Metadata: word, Kind: kinds[word[0]], Current: word[0] == 'c', Time: made})
			all[len(all)-1].Incomplete = word[0] == 'i'
		}
		kept, expired := sortOut(all, settings.BackupConfig{Every: day, At: "02:00", Keep: test.keep, KeepFor: test.keepFor}, now)
		var got []string
		for _, one := range kept {
			got = append(got, one.Metadata)
		}
		if strings.Join(got, " ") != test.want || len(kept)+len(expired) != len(all) {
			t.Errorf("%s: %v stay and %v go, want %s to stay", name, got, expired, test.want)
		}
	}
}

// However backups are spread over a period, each reads about its share, and every blob is read once.
func TestEveryBlobHasItsTurn(t *testing.T) {
	var turns [3000]int
	last := time.Unix(1_800_000_000, 0)
	for _, days := range []int{1, 1, 7, 1, 20} {
		now, read := last.Add(time.Duration(days)*day), 0
		for i := range turns {
			if hasTurn(fmt.Sprintf("sha256:%064x", i), 30*day, last, now) {
				turns[i]++
				read++
			}
		}
		if last = now; read < 50*days || read > 150*days {
			t.Errorf("%d blobs are read after %d days", read, days)
		}
	}
	for i, n := range turns {
		if n != 1 {
			t.Fatalf("blob %d is read %d times", i, n)
		}
	}
}

func TestNamesOfBackups(t *testing.T) {
	const index, id = "metadata-00000000000000000033", "-db02092b-255d-4163-8cc1-e481bb5d61ce"
	for name, want := range map[string]string{
		index + ".20261222T020000Z.atoll":              KindGood,
		index + id + ".20261222T020000Z.partial.atoll": KindPartial + id,
		index + "-KEEP.20261222T020000Z.atoll":         KindManual,
		index + id + ".atoll":                          KindManual,
	} {
		if got := readName(name); got.Kind+got.recovery != want {
			t.Errorf("%s is %+v, want %s", name, got, want)
		}
	}
}

package wording

import (
	"math"
	"testing"
	"time"
)

func TestSizeWord(t *testing.T) {
	for _, c := range []struct {
		bytes uint64
		want  string
	}{
		{0, "0 B"}, {1023, "1023 B"}, {1024, "1.0 KiB"}, {1536, "1.5 KiB"}, {1<<20 - 1, "1.0 MiB"}, {1 << 20, "1.0 MiB"}, {5 << 40, "5.0 TiB"}, {math.MaxUint64, "16.0 EiB"},
	} {
		if got := sizeWord(c.bytes); got != c.want {
			t.Errorf("%d bytes: %q, want %q", c.bytes, got, c.want)
		}
	}
}

func TestAgoWord(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		since time.Duration
		want  string
	}{
		{10 * time.Second, "just now"}, {90 * time.Second, "1 minute ago"}, {2*time.Hour + time.Second, "2 hours ago"}, {47 * time.Hour, "1 day ago"},
		{65 * day, "65 days ago"}, {130 * day, "4 months ago"}, {800 * day, "2 years ago"},
		{-90*day + time.Hour, "in 90 days"}, {-180 * day, "in 6 months"}, {-365*day + time.Hour, "in 1 year"}, {-30 * day, "in 30 days"}, {-12 * time.Hour, "in 12 hours"}, {-7 * day, "in 7 days"},
	} {
		if got := Ago(time.Now().Add(-c.since)); got != c.want {
			t.Errorf("%s: %q, want %q", c.since, got, c.want)
		}
	}
	if got := Ago(time.Time{}); got != "never" {
		t.Errorf("no time: %q", got)
	}
}

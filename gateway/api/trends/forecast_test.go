package trends

import (
	"fmt"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// growing returns days that begin at a size, and grow by a step each.
func growing(count int, first, step int64) (days []Day) {
	for i := range int64(count) {
		days = append(days, Day{Bytes: uint64(first + i*step)})
	}
	return days
}

func TestForecast(t *testing.T) {
	room := Room{Known: true, Bytes: 1000}
	for _, test := range []struct {
		name    string
		days    []Day
		history uint64
		room    Room
		want    string
	}{
		{"steady growth", growing(90, 5, 10), 0, room, "filling 100 10 30"},
		{"history gives way", growing(90, 5, 10), 500, room, "filling 150 10 30"},
		{"today is not over", append(growing(89, 5, 10), Day{Bytes: 1e9}), 0, room, "filling 100 10 30"},
		{"the first import", slices.Concat(growing(81, 0, 0), growing(9, 1e9, 10)), 0, room, "filling 100 10 7"},
		{"less than a week", slices.Concat(growing(82, 0, 0), growing(8, 1e9, 10)), 0, room, "early 0 10 6"},
		{"the day of the upgrade", growing(1, 5, 0), 0, room, "early 0 0 0"},
		{"nothing", growing(90, 0, 0), 0, room, "early 0 0 0"},
		{"growth long ago", slices.Concat(growing(50, 5, 10), growing(40, 900, 0)), 0, room, "steady 0 0 30"},
		{"shrinking", growing(90, 9000, -10), 0, room, "steady 0 -10 30"},
		{"large disks", growing(90, 5, 10), 0, Room{Known: true, Bytes: 1 << 50}, "far 0 10 30"},
		{"full disks", growing(2, 5, 0), 0, Room{Known: true}, "full 0 0 0"},
		{"a read-only disk", growing(2, 5, 0), 0, Room{Known: true, Obstacle: layout.DiskReadOnly}, "unknown 0 0 0"},
		{"no inodes", growing(90, 5, 10), 500, Room{Known: true, Obstacle: layout.DiskOutOfInodes}, "unknown 0 10 30"},
		{"a node is away", growing(90, 5, 10), 0, Room{}, "unknown 0 10 30"},
	} {
		f := forecastOf(test.days, test.history, test.room)
		if got := fmt.Sprint(f.Outlook, " ", f.DaysLeft, f.BytesPerDay, f.MeasuredDays); got != test.want || f.Summary == "" {
			t.Errorf("%s: %s (%s), want %s", test.name, got, f.Summary, test.want)
		}
	}
}

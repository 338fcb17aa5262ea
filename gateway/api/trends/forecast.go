package trends

import (
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// A forecast goes by the growth of the last rateDays whole days, and needs leastDays of them.
	rateDays, leastDays = 30, 7
	// farDays is how far ahead a forecast looks.
	farDays = 5 * 365
)

// The outlooks of a forecast.
const (
	// OutlookFilling is the only one with a number of days.
	OutlookFilling = "filling"
	OutlookFar     = "far"
	OutlookSteady  = "steady"
	OutlookFull    = "full"
	OutlookEarly   = "early"
	OutlookUnknown = "unknown"
)

// Room is what the disks can still take.
type Room struct {
	// Known is false while a node that takes shards does not answer.
	Known bool
	// Obstacle is the state of a disk because of which pushes fail, unless they lack only bytes.
	Obstacle layout.DiskState
	// Bytes is the size of the blobs that fit beside the reserves, and Factor how many times their size they take.
	Bytes  uint64
	Factor float64
	// Healing is nil while it is not known.
	Healing *Healing
}

// Healing says whether the cluster has the room to heal after losing its largest node.
type Healing struct {
	Node         string `json:"node" doc:"The name of the largest node."`
	Summary      string `json:"summary" doc:"The answer in words."`
	MissingBytes uint64 `json:"missing_bytes" doc:"The space that the other nodes lack together; 0 if the cluster would heal."`
	SpareBytes   uint64 `json:"spare_bytes" doc:"How many more bytes of large blobs can be stored before it would not."`
}

// Forecast says when the disks will be full.
type Forecast struct {
	Outlook      string   `json:"outlook" doc:"filling; far, if that takes more than five years; steady, without growth; full; early, with fewer than 7 whole days to go by; or unknown, while a node does not answer or a faulty disk stops pushes."`
	Summary      string   `json:"summary" doc:"The outlook as a sentence."`
	DaysLeft     uint64   `json:"days_left,omitempty" doc:"In how many days the disks will be full, if they are filling."`
	BytesPerDay  int64    `json:"bytes_per_day" doc:"The average growth, without parity."`
	MeasuredDays int      `json:"measured_days" doc:"Over how many whole days that was measured."`
	Bytes        uint64   `json:"bytes" doc:"What the cluster holds, with history and without parity."`
	HistoryBytes uint64   `json:"history_bytes" doc:"The part of bytes that only history keeps. It counts as room, since it is evicted before the disks are full."`
	RoomBytes    uint64   `json:"room_bytes" doc:"How many more bytes of large blobs fit, beside their parity and the reserves, on the nodes and in the zones that their shards need."`
	Factor       float64  `json:"factor" doc:"The space that a large blob takes, as a multiple of its size."`
	Healing      *Healing `json:"healing,omitempty" doc:"Missing while a node does not answer, and with too few nodes for any repair."`
}

func (r routes) getForecast(ctx context.Context, _ *struct{}) (Forecast, error) {
	all := policy.Scope{Tree: true}
	days, err := r.days(ctx, all)
	if err != nil {
		return Forecast{}, err
	}
	usage, err := r.store.LocalUsage(all.String())
	return forecastOf(days, usage.GetHistoryBytes(), r.room()), err
}

// growthOf returns the average growth of the last whole days, and their number. The day on which a cluster gets its first images is
// left out: that is often an import.
func growthOf(days []Day) (bytesPerDay int64, measured int) {
	whole := days[max(0, len(days)-rateDays-2) : len(days)-1]
	first := slices.IndexFunc(whole, func(day Day) bool { return day.Bytes > 0 })
	if measured = len(whole) - 1 - first; first < 0 || measured == 0 {
		return 0, 0
	}
	return (int64(whole[len(whole)-1].Bytes) - int64(whole[first].Bytes)) / int64(measured), measured
}

// forecastOf needs at least one day, which is today.
func forecastOf(days []Day, history uint64, room Room) Forecast {
	f := Forecast{Bytes: days[len(days)-1].Bytes, HistoryBytes: history, RoomBytes: room.Bytes, Factor: room.Factor, Healing: room.Healing}
	f.BytesPerDay, f.MeasuredDays = growthOf(days)
	left := room.Bytes + history
	switch {
	case !room.Known:
		f.Outlook, f.Summary, f.RoomBytes = OutlookUnknown, "The free space is not known while a node does not answer.", 0
	case room.Obstacle != "":
		f.Outlook = OutlookUnknown
		f.Summary = fmt.Sprintf("The free space is not known, since a disk %v: 'atoll status' says what to do.", room.Obstacle)
	case left == 0:
		f.Outlook, f.Summary = OutlookFull, "The disks have no room for large blobs with their parity: add nodes or space, or delete images."
	case f.MeasuredDays < leastDays:
		f.Outlook, f.Summary = OutlookEarly, "A forecast needs a week of growth to go by."
	case f.BytesPerDay <= 0:
		f.Outlook, f.Summary = OutlookSteady, "The cluster has not grown, so the disks don't fill up at this rate."
	case left/uint64(f.BytesPerDay) > farDays:
		f.Outlook, f.Summary = OutlookFar, "At this rate the disks last for more than five years."
	default:
		f.Outlook, f.DaysLeft = OutlookFilling, max(1, left/uint64(f.BytesPerDay))
		f.Summary = "At this rate the disks will be full in " + roughly(f.DaysLeft) + "."
	}
	return f
}

// roughly writes a number of days no more exactly than a forecast knows it.
func roughly(days uint64) string {
	switch {
	case days <= 1:
		return "a day or so"
	case days < 21:
		return fmt.Sprintf("about %d days", days)
	case days < 75:
		return fmt.Sprintf("about %d weeks", days/7)
	case days < 730:
		return fmt.Sprintf("about %d months", days/30)
	}
	return fmt.Sprintf("about %d years", days/365)
}

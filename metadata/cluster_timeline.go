package metadata

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// timelineLevel is the level from which the cluster has a timeline.
	timelineLevel = 5
	// maxTimelineEntries bounds it.
	maxTimelineEntries = 1000
	// MaxTimelineText bounds the bytes of each text of an entry.
	MaxTimelineText = 512
)

var (
	timelineFate = leftOut("it tells of the old cluster's nodes")
	// bucketTimeline has the entries by id.
	bucketTimeline   = declareBucket("timeline", timelineLevel, &proto.TimelineEntry{}, timelineFate, NotDumped)
	keyTimelineBasis = declareKey("timeline-basis", timelineLevel, &proto.TimelineBasis{}, timelineFate, NotDumped)
)

func init() {
	declareCommand((*commandTx).putTimeline, commandKind{level: timelineLevel, atStandby: true})
}

// Timeline is what has happened to this cluster's nodes. Its entries are sorted by id.
type Timeline struct {
	Basis   *proto.TimelineBasis
	Entries []*proto.TimelineEntry
}

func timelineKey(entry *proto.TimelineEntry) []byte {
	return binary.BigEndian.AppendUint64(nil, entry.GetId())
}

func (c *commandTx) putTimeline(command *proto.PutTimeline) error {
	current, err := c.timeline()
	if err != nil {
		return err
	}
	basis := &proto.TimelineBasis{}
	pb.Merge(basis, command.GetBasis())
	if basis.Revision != current.Basis.Revision {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the timeline")
	}
	basis.Revision++
	var lastID uint64
	if n := len(current.Entries); n > 0 {
		lastID = current.Entries[n-1].Id
	}
	for _, entry := range command.GetEntries() {
		if err := checkTimelineEntry(entry, lastID); err != nil {
			return err
		}
		if entry.Id == 0 {
			lastID++
			entry = pb.CloneOf(entry)
			entry.Id = lastID
		}
		if err := c.put(bucketTimeline, timelineKey(entry), entry); err != nil {
			return err
		}
	}
	if err := c.trimTimeline(); err != nil {
		return err
	}
	return c.put(bucketCluster, []byte(keyTimelineBasis), basis)
}

func checkTimelineEntry(entry *proto.TimelineEntry, lastID uint64) error {
	switch {
	case !isName(entry.GetKind()):
		return invalid("kind %q of a timeline entry", entry.GetKind())
	case entry.Id > lastID:
		return invalid("the timeline has no entry %d", entry.Id)
	case max(len(entry.Node), len(entry.Subject), len(entry.Reason)) > MaxTimelineText:
		return invalid("a text of a timeline entry has more than %d bytes", MaxTimelineText)
	case entry.UntilUnixMs != 0 && entry.UntilUnixMs < entry.SinceUnixMs:
		return invalid("a timeline entry ends before it begins")
	}
	return nil
}

// trimTimeline removes the entries that ended first. Open ones stay, since the leader would write them again.
func (c *commandTx) trimTimeline() error {
	entries, err := c.view.recordsIn[*proto.TimelineEntry](bucketTimeline, span{})
	excess := len(entries) - maxTimelineEntries
	if err != nil || excess <= 0 {
		return err
	}
	ended := slices.DeleteFunc(entries, func(entry *proto.TimelineEntry) bool { return entry.UntilUnixMs == 0 })
	if len(ended) < excess {
		return invalid("the timeline can have %d open entries: solve the problems that 'atoll status' names", maxTimelineEntries)
	}
	slices.SortStableFunc(ended, func(a, b *proto.TimelineEntry) int { return cmp.Compare(a.UntilUnixMs, b.UntilUnixMs) })
	for _, entry := range ended[:excess] {
		if err := c.Remove(bucketTimeline, timelineKey(entry)); err != nil {
			return err
		}
	}
	return nil
}

func (v view) timeline() (timeline Timeline, err error) {
	timeline.Basis, err = v.recordOrEmpty[*proto.TimelineBasis](bucketCluster, []byte(keyTimelineBasis))
	if err == nil && timeline.Basis.Revision > 0 { // Below the level there is no bucket.
		timeline.Entries, err = v.recordsIn[*proto.TimelineEntry](bucketTimeline, span{})
	}
	return timeline, err
}

// LocalTimeline returns a copy of the timeline, without asking other nodes. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalTimeline() (Timeline, error) { return s.readLocal(view.timeline) }

// PutTimeline changes the timeline whose revision the basis has. Errors: ErrChanged, ErrInvalid, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutTimeline(ctx context.Context, change *proto.PutTimeline) error {
	return s.submit(ctx, change)
}

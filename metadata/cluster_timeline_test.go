package metadata

import (
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestTimelineIsBounded(t *testing.T) {
	t.Parallel()
	s, _ := openEmptyStore(t, StoreConfig{})
	joinNodes(t, s, "n1")
	put := func(entries ...*proto.TimelineEntry) error {
		stored, err := s.LocalTimeline()
		noError(t, err)
		return s.PutTimeline(t.Context(), &proto.PutTimeline{Basis: stored.Basis, Entries: entries})
	}
	open := &proto.TimelineEntry{Kind: "away"}
	expectError(t, "during the upgrade", put(open), ErrLevel)
	raiseTo(t, s, timelineLevel)
	expectError(t, "a long reason", put(&proto.TimelineEntry{Kind: "away", Reason: strings.Repeat("x", MaxTimelineText+1)}), ErrInvalid)

	noError(t, put(open, &proto.TimelineEntry{Kind: "away", UntilUnixMs: 9}, &proto.TimelineEntry{Kind: "away", UntilUnixMs: 5}))
	noError(t, put(slices.Repeat([]*proto.TimelineEntry{open}, maxTimelineEntries-2)...))
	stored, err := s.LocalTimeline()
	noError(t, err)
	if len(stored.Entries) != maxTimelineEntries || stored.Entries[1].Id != 2 || stored.Entries[2].Id != 4 {
		t.Errorf("only entry 3 should be gone, but %d are left, from %v on", len(stored.Entries), stored.Entries[:3])
	}
	expectError(t, "too many open entries", put(open, open), ErrInvalid)
}

package metadata

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Through a node whose clock is behind by more than the grace, what was pushed a moment
// ago is not collected, and what is asked for is kept.
func TestClockThatIsBehindCollectsNothing(t *testing.T) {
	now := time.UnixMilli(10_000_000_000)
	leader, log := openStore(t, StoreConfig{Now: func() time.Time { return now }})
	joinNodes(t, leader, "n1")
	behind := NewStore(log.machine, log, StoreConfig{Now: func() time.Time { return now.Add(-25 * time.Hour) }})
	layer := pushBlob(t, behind, "app", "layer", "n1")
	upload, err := createUpload(t.Context(), behind, "app", "", 0)
	if err != nil {
		t.Fatal(err)
	}
	if dropped, err := expireWithUntagged(t.Context(), leader); err != nil || dropped > 0 {
		t.Errorf("%d records were dropped (%v)", dropped, err)
	}
	if _, err := behind.Upload(t.Context(), "app", upload.GetId(), ""); err != nil {
		t.Errorf("an upload that has just begun: %v", err)
	}
	// Another node shows that most of the time is over.
	now = now.Add(23 * time.Hour)
	joinNodes(t, leader, "n2")
	if _, err := behind.RetainBlob(t.Context(), "app", layer); err != nil {
		t.Fatal(err)
	}
	now = now.Add(11 * time.Hour)
	if _, err := expireWithUntagged(t.Context(), leader); err != nil {
		t.Fatal(err)
	}
	if err := behind.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Manifest: imageOf("image", layer)}); err != nil {
		t.Errorf("a blob that was said to be there: %v", err)
	}
	checkInvariants(t, log.machine)
}

// TestClockThatIsAhead: three days ahead, one node's clock takes the state's along. With the next checkpoint that goes back to what
// most nodes say, and what was stamped meanwhile expires as if it had been stamped then.
func TestClockThatIsAhead(t *testing.T) {
	const days = 3 * 24 * time.Hour
	now := time.UnixMilli(10_000_000_000)
	leader, log := openEmptyStore(t, StoreConfig{Now: func() time.Time { return now }, UntaggedAge: 24 * time.Hour})
	raiseTo(t, leader, clockLevel)
	joinNodes(t, leader, "n1")
	ahead := storeOfAnyRelease(log.machine, log, StoreConfig{Now: func() time.Time { return now.Add(days) }})
	pushBlob(t, ahead, "app", "layer", "n1")
	if err := ahead.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Manifest: manifestOf("untagged")}); err != nil {
		t.Fatal(err)
	}
	if _, err := createUpload(t.Context(), ahead, "app", "", 0); err != nil {
		t.Fatal(err)
	}
	clock := func() (unixMS int64) {
		t.Helper()
		if err := log.machine.view(func(v view) (err error) {
			unixMS, err = v.clock()
			return err
		}); err != nil {
			t.Fatal(err)
		}
		return unixMS
	}
	if clock() != now.Add(days).UnixMilli() {
		t.Fatalf("the state's clock says %d", clock())
	}
	reports := []CheckpointReport{{Clock: now.Add(-time.Second)}, {Clock: now.Add(days)}, {Clock: now}}
	if err := leader.Checkpoint(t.Context(), 3, reports[:1]); err != nil || clock() != now.Add(days).UnixMilli() {
		t.Errorf("one of three has set the clock to %d: %v", clock(), err)
	}
	if err := leader.Checkpoint(t.Context(), 3, reports); err != nil || clock() != now.UnixMilli() {
		t.Errorf("the state's clock says %d, not %d: %v", clock(), now.UnixMilli(), err)
	}
	if dropped, err := expireWithUntagged(t.Context(), leader); err != nil || dropped > 0 {
		t.Errorf("%d records were dropped at once (%v)", dropped, err)
	}
	checkInvariants(t, log.machine)
	now = now.Add(25 * time.Hour)
	if _, err := expireWithUntagged(t.Context(), leader); err != nil {
		t.Fatal(err)
	}
	for _, b := range []bucket{bucketLinks, bucketManifests, bucketUploads} {
		if left := dump(t, log.machine, string(b)); left != "" {
			t.Errorf("a day later there is still\n%s", left)
		}
	}
	checkInvariants(t, log.machine)
}

func TestMostSay(t *testing.T) {
	for _, test := range []struct {
		members          int
		clocks           []int64
		earliest, latest int64 // 0 for not known
	}{
		{1, []int64{5}, 5, 5}, {2, []int64{5}, 0, 0}, {2, []int64{9, 5}, 5, 9}, {3, []int64{5}, 0, 0}, {3, []int64{5, 99}, 5, 99}, {3, []int64{99, 5, 6}, 6, 6},
		{4, []int64{5, 6}, 0, 0}, {4, []int64{7, 6, 5, 99}, 6, 7}, {4, []int64{7, 6, 5}, 5, 7}, {5, []int64{99, 98, 5, 6, 7}, 7, 7},
	} {
		var clocks []time.Time
		for _, s := range test.clocks {
			clocks = append(clocks, time.Unix(s, 0))
		}
		earliest, latest, ok := MostSay(test.members, clocks)
		if ok != (test.latest != 0) || ok && (earliest.Unix() != test.earliest || latest.Unix() != test.latest) {
			t.Errorf("%d members, %v: %v, %v, %v; want %d, %d", test.members, test.clocks, earliest, latest, ok, test.earliest, test.latest)
		}
	}
}

// TestClockOfLeaderThatIsAhead: what most clocks have not passed does not expire, whatever the leader's own says.
func TestClockOfLeaderThatIsAhead(t *testing.T) {
	now, known := time.UnixMilli(10_000_000_000), false
	s, log := openStore(t, StoreConfig{
		Now: func() time.Time { return now.Add(72 * time.Hour) }, Passed: func() (time.Time, bool) { return now, known }, UntaggedAge: 24 * time.Hour,
	})
	if err := s.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Manifest: manifestOf("untagged")}); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		later   time.Duration
		known   bool
		dropped int
	}{{200 * time.Hour, false, 0}, {71 * time.Hour, true, 0}, {97 * time.Hour, true, 1}} {
		now, known = time.UnixMilli(10_000_000_000).Add(step.later), step.known
		if dropped, err := expireWithUntagged(t.Context(), s); err != nil || dropped != step.dropped {
			t.Errorf("%s later, known %v: %d records were dropped, not %d: %v", step.later, step.known, dropped, step.dropped, err)
		}
	}
	checkInvariants(t, log.machine)
}

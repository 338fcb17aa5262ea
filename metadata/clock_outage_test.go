package metadata

import (
	"math"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const wholeDay = 24 * time.Hour

// clockSite is a node that keeps time by a clock which the test sets. Its history lasts for ten minutes.
type clockSite struct {
	*Store
	t   *testing.T
	now time.Time
}

func openClockSite(t *testing.T, level uint32) *clockSite {
	s := &clockSite{t: t, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	const age = 10 * time.Minute
	s.Store, _ = openEmptyStore(t, StoreConfig{
		KeepsTime: true, Now: func() time.Time { return s.now },
		UploadTTL: age, BlobGrace: age, UntaggedAge: age, ChangeAge: age, HistoryAge: age,
	})
	raiseTo(t, s.Store, level)
	joinNodes(t, s.Store, "n1")
	return s
}

func (s *clockSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// serve lets time pass with checkpoints.
func (s *clockSite) serve(length time.Duration) { s.serveWithUptime(length, settledAfter) }

func (s *clockSite) serveWithUptime(length, running time.Duration) {
	for ; length > 0; length -= outageGap {
		s.now = s.now.Add(min(length, outageGap))
		s.must(s.Checkpoint(s.t.Context(), 1, []CheckpointReport{{Clock: s.now, Running: running}}))
	}
}

func (s *clockSite) push(tag string) {
	s.now = s.now.Add(time.Second)
	s.must(s.PutManifest(s.t.Context(), putOf("app", tag, tag)))
}

func (s *clockSite) expire() int {
	dropped, err := expireWithUntagged(s.t.Context(), s.Store)
	s.must(err)
	return dropped
}

func TestOutageCountsForNoAge(t *testing.T) {
	for name, levels := range map[string][2]uint32{"replicated": {4, 4}, "noted": {3, 3}, "adopted": {3, 4}} {
		t.Run(name, func(t *testing.T) {
			s := openClockSite(t, levels[0])
			pushBlob(t, s.Store, "app", "layer", "n1")
			s.must(s.PutManifest(t.Context(), putOf("app", "untagged")))
			s.push("deleted")
			s.must(s.submit(t.Context(), &proto.DeleteManifest{Repository: "app", Digest: manifestOf("deleted").GetDigest()}))
			_, err := createUpload(t.Context(), s.Store, "app", "", 0)
			s.must(err)
			s.serve(4 * time.Minute)
			s.now = s.now.Add(200 * wholeDay)
			dropped := s.expire() // before any command has ended the outage
			s.serve(time.Second)
			s.must(s.machine.Compact(t.Context(), nil))
			raiseTo(t, s.Store, levels[1])
			s.serve(5 * time.Minute)
			if dropped += s.expire(); dropped > 0 {
				t.Errorf("%d records went after nine minutes of service", dropped)
			}
			replicated, err := s.Store.readLocal(func(v view) (Outages, error) { return v.outagesIn(bucketCluster) })
			if err != nil || len(replicated) != int(levels[1]-3) {
				t.Errorf("the state has the outages %v: %v", replicated, err)
			}
			s.serve(2 * time.Minute)
			s.expire()
			for _, b := range []bucket{bucketLinks, bucketManifests, bucketUploads} {
				if left := dump(t, s.machine, string(b)); left != "" {
					t.Errorf("after eleven minutes there is still\n%s", left)
				}
			}
			checkInvariants(t, s.machine)
		})
	}
}

func TestOutageFromBackupUntilRestore(t *testing.T) {
	old, next := openClockSite(t, 3), openClockSite(t, 4)
	old.now = old.now.Add(time.Hour)
	old.serve(time.Second)
	want := next.now.Add(-time.Minute)
	next.serve(4 * time.Hour)
	next.must(ArchiveOf(old.machine).ExportOutages(func(part *proto.Import) error { return next.Import(t.Context(), part) }))
	if got := next.Cutoff(next.now, time.Minute); !got.Equal(want) {
		t.Errorf("a minute of service ago it was %s, want %s", got, want)
	}
}

func TestOutageArithmetic(t *testing.T) {
	outages := Outages{{FromUnixMs: 10, UntilUnixMs: 20}, {FromUnixMs: 25, UntilUnixMs: 40}}
	for since := range int64(50) {
		var served time.Duration
		for now := since; now < 50; now++ {
			from, to, more := time.UnixMilli(since), time.UnixMilli(now), served+time.Millisecond
			if outages.Due(from, served).After(to) || !outages.Due(from, more).After(to) {
				t.Fatalf("Due disagrees with %s of service from %d to %d", served, since, now)
			}
			if outages.Cutoff(to, served).Before(from) || !outages.Cutoff(to, more).Before(from) {
				t.Fatalf("Cutoff disagrees with %s of service from %d to %d", served, since, now)
			}
			if now < 10 || now >= 20 && now < 25 || now >= 40 {
				served = more
			}
		}
	}
}

func TestOldestOutagesBecomeOne(t *testing.T) {
	var many Outages
	for i := range int64(maxOutages + 2) {
		many = append(many, &proto.Outage{FromUnixMs: 10*i + 1, UntilUnixMs: 10*i + 5})
	}
	merged := mergeOutages(math.MaxInt64, many, many)
	if len(merged) != maxOutages || merged[0].GetFromUnixMs() != 1 || merged[0].GetUntilUnixMs() != 25 {
		t.Errorf("%d outages begin with %v", len(merged), merged[0])
	}
}

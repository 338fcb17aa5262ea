package metadata

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// copyKind makes the records of one kind equal, as far as they wait for no others, and returns how many differed.
func copyKind(t *testing.T, from, to *Store, kind string) int {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(kind, err)
		}
	}
	hashes, err := from.readLocal(func(v view) ([]*proto.KeyHash, error) { return v.hashes(kind, nil, nil, nil, math.MaxInt) })
	must(err)
	lacking, extra, err := to.LocalDifference(kind, &proto.RangeListing{Records: hashes})
	must(err)
	var records []*proto.FollowedRecord
	for _, key := range append(lacking, extra...) {
		record, err := from.readLocal(func(v view) (*proto.FollowedRecord, error) { return followedKinds()[kind].read(v, key.GetKey(), nil) })
		must(err)
		records = append(records, record)
	}
	ready, blobs, err := to.LocalAdoptable(records)
	must(err)
	for digest, size := range blobs {
		commit := &proto.CommitBlob{Repository: "any", Digest: digest, Size: size}
		if size > 0 {
			commit.Extents = []*proto.Extent{extentOf(fmt.Sprint("e", to.LocalLogIndex()), size, "a", "b")}
		}
		must(to.AsStandby().CommitBlob(t.Context(), commit))
	}
	progress, err := to.LocalStandbyProgress()
	must(err)
	must(to.Adopt(t.Context(), &proto.AdoptRecords{SiteRevision: to.LocalSite().GetRevision(), Records: ready, Progress: progress}))
	return len(records)
}

// randomPrimary returns a random state of the newest level, with every second manifest in history.
func randomPrimary(t *testing.T, seed uint64) *Store {
	m := makeHistory(t, seed, 250).machine
	s := NewStore(m, &localLog{machine: m}, StoreConfig{HistoryAge: time.Hour})
	for s.Level() < NewestLevel {
		if err := s.RaiseLevel(t.Context(), s.Level()+1, s.LocalNodes()); err != nil {
			t.Fatal(err)
		}
	}
	keys, _, err := readPage(t.Context(), s.read, bucketManifests, span{}, 100)
	if err != nil {
		t.Fatal(err)
	}
	for pair := range slices.Chunk(keys, 2) {
		repository, digest := splitRepositoryKey(pair[0])
		_ = s.DeleteManifest(t.Context(), repository, digest, nil) // Some are immutable.
	}
	return s
}

// One standby is turned into several unrelated states, and its indexes and counters are right on the way.
func TestAdoptedRecordsKeepInvariants(t *testing.T) {
	t.Parallel()
	standby, _ := openEmptyStore(t, StoreConfig{})
	if err := standby.InitCluster(t.Context(), "standby"); err != nil {
		t.Fatal(err)
	}
	joinNodes(t, standby, "a", "b")
	if err := standby.PutSite(t.Context(), &proto.PutSite{Site: &proto.Site{Role: proto.SiteRole_SITE_ROLE_STANDBY}}); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(4) {
		primary := randomPrimary(t, 100+seed)
		for round, differing := 0, 1; differing > 0; round++ {
			differing = 0
			for _, kind := range FollowedKinds() {
				if count := copyKind(t, primary, standby, kind.Name); !kind.Drifts {
					differing += count
				}
			}
			if checkInvariants(t, standby.machine); round == 10 || round == 0 && differing == 0 {
				t.Fatalf("seed %d: %d records differ in round %d", seed, differing, round)
			}
		}
	}
	if err := standby.ChangeSettings(t.Context(), func(s *proto.Settings) { s.RepairConcurrency = 3 }); err != nil {
		t.Errorf("a setting of its own: %v", err)
	}
	if err := standby.ChangeSettings(t.Context(), func(s *proto.Settings) { s.SelfService = true }); !errors.Is(err, ErrStandby) {
		t.Errorf("a setting of the primary: %v", err)
	}
}

package metadata

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// TestChangesAreFoundByName: whatever has been dropped, the changes of each repository and tag are those on record, and pages of them
// have each once.
func TestChangesAreFoundByName(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random, now := rand.New(rand.NewPCG(seed, 0)), time.UnixMilli(1_000_000)
	s, log := openEmptyStore(t, StoreConfig{Now: func() time.Time { return now }, ChangeAge: 50 * time.Second})
	raiseTo(t, s, NewestLevel)
	for i := range 100 {
		now = now.Add(time.Second)
		put := &proto.PutManifest{Repository: fmt.Sprint("app-", random.IntN(5)), Manifest: manifestOf(fmt.Sprint(i))}
		for range random.IntN(150) {
			put.Tags = append(put.Tags, fmt.Sprint("v", random.IntN(100)))
		}
		if err := s.PutManifest(t.Context(), put); err != nil {
			t.Fatal(err)
		}
		if i%20 == 10 {
			if _, err := s.Expire(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	checkInvariants(t, log.machine) // which has all changes found by name
	if count, _, err := s.ChangesOnRecord(); err != nil || count < 2*runChanges {
		t.Fatalf("%d changes are too few for this test, %v", count, err)
	}
	for _, of := range [][2]string{{"", ""}, {"app-0", ""}, {"app-1", ""}, {"app-2", "v1"}, {"app-3", "v99"}, {"app", ""}, {"app-1", "v"}} {
		all, err := s.NewestChanges(t.Context(), of[0], of[1], "", ChangePlace{}, maxPage)
		if err != nil {
			t.Fatal(err)
		}
		var paged []RecordedChange
		for before := (ChangePlace{}); ; {
			page, err := s.NewestChanges(t.Context(), of[0], of[1], "", before, 1+random.IntN(100))
			if err != nil {
				t.Fatal(err)
			}
			if len(page) == 0 {
				break
			}
			paged = append(paged, page...)
			before = page[len(page)-1].Place
		}
		same := func(x, y RecordedChange) bool { return x.Place == y.Place && x.GetSerial() == y.GetSerial() }
		none := of[0] == "app" || of[1] == "v"
		if !slices.EqualFunc(paged, all, same) || none && len(all) > 0 || !none && of[1] == "" && len(all) == 0 {
			t.Errorf("%q has %d changes, and %d in pages", of, len(all), len(paged))
		}
		if of[0] == "" || of[1] != "" {
			continue
		}
		// Each repository here is the only one with its first element.
		if inProject, err := s.Trail(t.Context(), TrailQuery{Project: of[0], Limit: maxPage}); err != nil || !slices.EqualFunc(inProject, all, same) {
			t.Errorf("%q has %d changes, and %d as a project, %v", of, len(all), len(inProject), err)
		}
	}
}

package metadata

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestAFloodEvictsItsOwnChanges(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s, log := openEmptyStore(t, StoreConfig{HistoryAge: 24 * time.Hour, Now: func() time.Time { return now }})
	raiseTo(t, s, sharesLevel)
	early := now.Add(90 * time.Second)
	var tags []string
	for i := range 49 {
		tags = append(tags, fmt.Sprint(i))
	}
	const rounds = 100
	for round := range rounds {
		now = now.Add(time.Minute)
		manifest := manifestOf(fmt.Sprint(round))
		noError(t, s.PutManifest(t.Context(), &proto.PutManifest{Repository: "pay/app", Tags: tags[:1], Manifest: manifest}))
		noError(t, s.PutManifest(t.Context(), &proto.PutManifest{Repository: "ci/app", Tags: tags, Manifest: manifest}))
	}
	wantOnRecord := func(want uint64) {
		t.Helper()
		if count, _, err := s.ChangesOnRecord(); err != nil || count != want {
			t.Fatalf("%d changes are on record, not %d: %v", count, want, err)
		}
		checkInvariants(t, log.machine)
	}
	_, err := s.evictFlood(t.Context(), floodBounds{to: 3000, kept: 1500})
	noError(t, err)
	wantOnRecord(3000 + 3) // Each command is on record too.
	_, err = s.evictFlood(t.Context(), floodBounds{to: 0, kept: 1500})
	noError(t, err)
	wantOnRecord(1500 + 2 + 2*rounds + 1)

	if history, err := s.TagHistory(t.Context(), "pay/app", "0", ChangePlace{}, 1000); err != nil || len(history) != rounds {
		t.Errorf("the quiet project has %d changes of its tag: %v", len(history), err)
	}
	for project, want := range map[string]error{"pay": nil, "ci": ErrChangesDropped, "": ErrChangesDropped} {
		feed := s.FeedFor(project)
		if _, _, _, err := feed.ChangesAfter(ChangePlace{}, 1); !errors.Is(err, want) {
			t.Errorf("a reader of %q that has read nothing: %v", project, err)
		}
		bounds, err := feed.Bounds()
		noError(t, err)
		_, _, _, err = feed.ChangesAfter(bounds.Dropped, 1)
		noError(t, err)
	}
	noError(t, log.machine.view(func(v view) error {
		for repository, want := range map[string]error{"pay/app": nil, "ci/app": ErrBeforeHistory} {
			if _, _, err := s.earlierDigest(v, repository, "0", early); !errors.Is(err, want) {
				t.Errorf("%s at an early time: %v", repository, err)
			}
		}
		runs, _, err := v.Suffixes(bucketChangeRuns, span{}, 10)
		if len(runs) != 2 {
			t.Errorf("%d of 5 runs are left", len(runs))
		}
		return err
	}))

	restored, _ := openEmptyStore(t, StoreConfig{})
	raiseTo(t, restored, sharesLevel)
	newest, err := s.Trail(t.Context(), TrailQuery{Limit: 1})
	noError(t, err)
	noError(t, restored.Import(t.Context(), &proto.Import{Changes: []*proto.Change{newest[0].Change}}))
	if since, err := restored.readLocal(func(v view) (int64, error) { return v.completeSince("ci") }); err != nil || since < now.Add(-time.Hour).UnixMilli() {
		t.Errorf("after a restore, history counts as complete since %d: %v", since, err)
	}

	now = now.Add(30 * 24 * time.Hour)
	noError(t, s.PutManifest(t.Context(), &proto.PutManifest{Repository: "pay/app", Tags: tags[:1], Manifest: manifestOf("last")}))
	_, err = s.ExpireAll(t.Context())
	noError(t, err)
	wantOnRecord(2)
}

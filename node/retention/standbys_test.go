package retention

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

// primary keeps only the tag "new". Its standby has all of the repository "quiet", and lacks "new" in "app" and "busy".
type primary struct {
	*storetest.Registry
	t      *testing.T
	keeper *Keeper
}

func withPrimary(t *testing.T, lag time.Duration, test func(*testing.T, primary)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := storetest.Open(t)
		p := primary{r, t, New(r.Store, zerolog.Nop())}
		r.SetPolicy(`retention: [{repositories: ["**"], keep: {tags: [new]}}]`)
		r.Must(r.Store.PutStandbyToken(t.Context(), &proto.StandbyToken{Name: "second", Sha256: make([]byte, sha256.Size)}))
		for _, name := range []string{"app", "busy", "quiet"} {
			r.Image(name, "old")
		}
		r.Image("quiet", "new")
		p.report(r.Store.LocalLogIndex(), lag)
		r.Image("app", "new")
		r.Image("busy", "new")
		test(t, p)
	})
}

func (p primary) report(complete uint64, lag time.Duration) {
	report := &proto.StandbyReport{Name: "cluster", Token: "second", LagMs: lag.Milliseconds(), Progress: &proto.StandbyProgress{CompleteIndex: complete}}
	p.Must(p.Store.PutStandbyReport(p.t.Context(), report))
}

func (p primary) run() error {
	return p.keeper.Apply(p.t.Context(), policy.Repositories{}, true, func(Taken) {})
}

func (p primary) wantOldIn(want string) {
	p.t.Helper()
	var got []string
	for _, name := range []string{"app", "busy", "quiet"} {
		found, err := p.Store.Inventory(p.t.Context(), name)
		p.Must(err)
		for _, tag := range found.Tags {
			if tag.Name == "old" {
				got = append(got, name)
			}
		}
	}
	if strings.Join(got, " ") != want {
		p.t.Errorf("the old tag is in %q, want %q", got, want)
	}
}

func TestRunWaitsOnceForAStuckStandbyAndSaysWhatItLeft(t *testing.T) {
	withPrimary(t, 0, func(t *testing.T, p primary) {
		began := time.Now()
		if err := p.run(); !strings.Contains(fmt.Sprint(err), "left app, busy alone") {
			t.Errorf("the run ends with %v", err)
		}
		if took := time.Since(began); took >= 2*standbyWait {
			t.Errorf("the run took %s", took)
		}
		p.wantOldIn("app busy")
	})
}

func TestRoundsLeaveRepositoriesUntilTheStandbyHasTheirPushes(t *testing.T) {
	withPrimary(t, time.Hour, func(t *testing.T, p primary) {
		p.Must(p.keeper.Round(t.Context()))
		p.wantOldIn("app busy")
		if notes := p.keeper.Notes(); len(notes) != 1 || !strings.Contains(notes[0], "left app, busy alone") {
			t.Errorf("the notes are %q", notes)
		}

		p.report(p.Store.LocalLogIndex(), 0)
		if notes := p.keeper.Notes(); len(notes) != 0 {
			t.Errorf("the standby has caught up, and the notes are %q", notes)
		}
		p.Must(p.keeper.Round(t.Context()))
		p.wantOldIn("")
	})
}

func TestStandbyThatIsAlwaysAPushBehindStarvesNoRepository(t *testing.T) {
	withPrimary(t, 2*time.Second, func(_ *testing.T, p primary) {
		ended := make(chan error)
		go func() { ended <- p.run() }()
		synctest.Wait()
		p.wantOldIn("app busy quiet")

		complete := p.Store.LocalLogIndex()
		p.Image("app", "later")
		p.report(complete, 2*time.Second)
		p.Must(<-ended)
		p.wantOldIn("")
	})
}

func TestFirstCopyHoldsNothingUpUnlessItFails(t *testing.T) {
	withPrimary(t, time.Hour, func(t *testing.T, p primary) {
		failing := &proto.StandbyReport{Name: "cluster", Token: "second", Progress: &proto.StandbyProgress{Problem: "its disks are full"}}
		p.Must(p.Store.PutStandbyReport(t.Context(), failing))
		p.Must(p.keeper.Round(t.Context()))
		p.wantOldIn("app busy quiet")
		p.report(0, time.Hour)
		p.Must(p.run())
		p.wantOldIn("")
	})
}

func TestTimesDecideOnceTheTrailHasForgottenAPush(t *testing.T) {
	withPrimary(t, time.Hour, func(t *testing.T, p primary) {
		for age, left := range map[time.Duration]bool{time.Minute: true, 2 * time.Hour: false} {
			found := &metadata.Inventory{Repository: "forgotten", Tags: []metadata.TagFacts{{}}}
			found.Tags[0].Pushed = time.Now().Add(-age)
			if err := p.keeper.awaitStandbys(t.Context(), found); (err != nil) != left {
				t.Errorf("%s after a push: %v", age, err)
			}
		}
	})
}

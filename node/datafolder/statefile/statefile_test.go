package statefile

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

const gib = 1 << 30

// bloated is a state of 100 GiB, of which 10 are live. work stands for a check or a compaction.
type bloated struct {
	work       func(context.Context) error
	unverified bool
	compacted  atomic.Bool
}

func (m *bloated) VerifyInBackground(ctx context.Context) error { return m.work(ctx) }

func (m *bloated) Verified() bool { return !m.unverified }

func (m *bloated) Size() metadata.StateSize {
	if m.compacted.Load() {
		return metadata.StateSize{FileBytes: 10 * gib, LiveBytes: 10 * gib}
	}
	return metadata.StateSize{FileBytes: 100 * gib, LiveBytes: 10 * gib, CompactionDue: true}
}

func (m *bloated) Compact(ctx context.Context, checkRoom func() error) error {
	err := errors.Join(checkRoom(), m.work(ctx))
	m.compacted.Store(err == nil)
	return err
}

func newCompactor(t *testing.T, free uint64, work func(context.Context) error) *Compactor {
	space := func(string) (uint64, uint64, error) { return free, 1000 * gib, nil }
	return &Compactor{
		Room:    &Room{Machine: &bloated{work: work}, Dir: t.TempDir(), Space: space},
		Others:  func(context.Context) []*atoll.StateFileReport { return nil },
		CatchUp: func(context.Context) error { return nil },
	}
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestPausesBetweenChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		durations := []time.Duration{0, time.Second, time.Minute, time.Hour, 100 * time.Hour}
		var pauses []time.Duration
		ended := time.Now()
		check := func(ctx context.Context) error {
			pauses = append(pauses, time.Since(ended))
			if len(pauses) == 1 {
				return errors.New("the state was replaced")
			}
			err := loop.Sleep(ctx, durations[len(pauses)-1])
			ended = time.Now()
			return err
		}
		CheckRegularly(within(t, 48*time.Hour), &bloated{work: check, unverified: true}, zerolog.Nop())
		if want := []time.Duration{0, time.Second, time.Hour, 200 * time.Minute, 24 * time.Hour}; !slices.Equal(pauses, want) {
			t.Errorf("got %v, want %v", pauses, want)
		}
	})
}

func TestNodesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var busy atomic.Int32
		work := func(ctx context.Context) error {
			defer busy.Add(-1)
			if busy.Add(1) > 1 {
				t.Error("two nodes compact at once")
			}
			return loop.Sleep(ctx, time.Minute)
		}
		var nodes []*Compactor
		for range 5 {
			nodes = append(nodes, newCompactor(t, 20*gib, work))
		}
		ctx := within(t, 10*time.Minute)
		for _, node := range nodes {
			node.Others = func(ctx context.Context) []*atoll.StateFileReport {
				reports := []*atoll.StateFileReport{nil} // One is down.
				for _, other := range nodes {
					if other != node && loop.Sleep(ctx, 20*time.Millisecond) == nil {
						reports = append(reports, other.Report())
					}
				}
				return reports
			}
			go node.Run(ctx)
		}
		<-ctx.Done()
		for _, node := range nodes {
			if last := node.Report().Last; last.GetBeforeBytes() != 100*gib || last.GetAfterBytes() != 10*gib {
				t.Errorf("result: %v", last)
			}
		}
	})
}

func TestFullDiskIsCompactedOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newCompactor(t, gib/2, func(context.Context) error { return nil })
		node.Run(within(t, time.Minute))
		if last := node.Report().Last; last != nil {
			t.Errorf("it has tried by itself: %v", last)
		}
		node.Request()
		node.Run(within(t, time.Minute))
		if report := node.Report(); report.Requested || !strings.Contains(report.Last.GetError(), "no room") {
			t.Errorf("after a request: %v", report)
		}
	})
}

func TestCompactionThatWaitsForPushesSaysWhatItNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newCompactor(t, 205*gib, func(context.Context) error { return nil })
		node.Room.ReserveBytes = 200 * gib
		node.Run(within(t, time.Minute))
		if report := node.Report(); report.Last != nil || report.NeededBytes != (10+200+4)*gib {
			t.Errorf("the copy would take the last 5 GiB of pushes, and the report is %v", report)
		}
	})
}

func TestFailingCompactionsGetRarer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		node := newCompactor(t, 20*gib, func(context.Context) error {
			attempts++
			return errors.New("input/output error")
		})
		node.Run(within(t, time.Hour))
		if attempts != 6 {
			t.Errorf("%d attempts in an hour", attempts)
		}
	})
}

func TestCopyComesOutOfTheReserve(t *testing.T) {
	room := newCompactor(t, 110*gib, nil).Room
	path := Path(room.Dir)
	err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path+".new", make([]byte, 100), 0o600), room.checkCopy())
	if err != nil {
		t.Fatal(err)
	}
	if spare, err := room.SpareBytes(); spare != 8*gib+100 {
		t.Errorf("%d bytes are spare: %v", spare, err)
	}
}

func TestLogFitsTheReserve(t *testing.T) {
	room := newCompactor(t, 0, nil).Room
	for reserve, want := range map[uint64]uint64{0: 256 << 20, 32 << 20: 2 << 20, 500 * gib: 256 << 20} {
		room.ReserveBytes = reserve
		if got := room.LogBytes(); got != want {
			t.Errorf("reserve %d: got %d, want %d", reserve, got, want)
		}
	}
}

func TestTransferLeavesTheLeastMargin(t *testing.T) {
	for free, fits := range map[uint64]bool{minMarginBytes - 1: false, minMarginBytes: true} {
		if err := newCompactor(t, free, nil).Room.CheckTransfer(); (err == nil) != fits {
			t.Errorf("%d bytes are free: %v", free, err)
		}
	}
}

package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

const testTimeout = time.Minute

// testStorage opens storage without Raft, on an armed life.
func testStorage(t *testing.T, dir string, wrap func(Disk) Disk) (*Store, *life.Life) {
	t.Helper()
	cfg := Config{Dir: dir, WriteTimeout: testTimeout, Wrap: wrap}
	if wrap != nil { // A test has the disk hang. Others need patience on a busy machine.
		cfg.WriteTimeout = 200 * time.Millisecond
	}
	l := life.New(func(error) {})
	s, err := Open(cfg, 0, l)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Arm(func() {}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.disk.Close() })
	return s, l
}

// isolated runs f, which may end its goroutine.
func isolated(f func()) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	<-done
}

func entries(from, to, term uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: term, Type: raft.LogCommand, Data: fmt.Appendf(nil, "command %d", i), AppendedAt: time.Unix(1, 0)})
	}
	return logs
}

func TestLogKeepsWhatItIsGiven(t *testing.T) {
	s, _ := testStorage(t, t.TempDir(), nil)
	logs := entries(1, 3, 7)
	logs[1].Data, logs[2].Type, logs[2].Extensions = nil, raft.LogConfiguration, []byte("more")
	if err := s.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	if string(logs[0].Data) != "command 1" {
		t.Fatalf("the caller's entry was changed: %q", logs[0].Data)
	}
	for _, want := range logs {
		var got raft.Log
		if err := s.GetLog(want.Index, &got); err != nil {
			t.Fatal(err)
		}
		if got.Term != want.Term || got.Type != want.Type || !bytes.Equal(got.Data, want.Data) || !bytes.Equal(got.Extensions, want.Extensions) || !got.AppendedAt.Equal(want.AppendedAt) {
			t.Errorf("got %+v, want %+v", got, *want)
		}
	}
	for _, index := range []uint64{0, 4} {
		if err := s.GetLog(index, new(raft.Log)); err != raft.ErrLogNotFound {
			t.Errorf("log index %d: err %v", index, err)
		}
	}
	if !s.Cache.IsMonotonic() {
		t.Error("Raft would not drop the log after a snapshot")
	}
}

// emptied returns the log once its journal is empty.
func emptied(t *testing.T, s *Store) *journaledLog {
	log := s.disk.Disk.(*journaledLog)
	if err := log.empty(nil); err != nil {
		t.Fatal(err)
	}
	return log
}

func TestDamagedEntryIsFatal(t *testing.T) {
	damages := map[string]func(l *raft.Log){
		"a bit of the data":  func(l *raft.Log) { l.Data[3] ^= 4 },
		"a bit of the sum":   func(l *raft.Log) { l.Data[len(l.Data)-1] ^= 1 },
		"cut short":          func(l *raft.Log) { l.Data = l.Data[:2] },
		"the term":           func(l *raft.Log) { l.Term++ },
		"the type":           func(l *raft.Log) { l.Type = raft.LogNoop },
		"another log index":  func(l *raft.Log) { l.Index = 1; l.Data = l.Data[:len(l.Data)-1] },
		"something extended": func(l *raft.Log) { l.Extensions = []byte{1} },
	}
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			s, life := testStorage(t, t.TempDir(), nil)
			if err := s.StoreLogs(entries(1, 3, 1)); err != nil {
				t.Fatal(err)
			}
			var raw raft.Log
			if err := s.disk.GetLog(2, &raw); err != nil {
				t.Fatal(err)
			}
			raw.Data = slices.Clone(raw.Data)
			damage(&raw)
			if err := emptied(t, s).BoltStore.StoreLogs([]*raft.Log{&raw}); err != nil {
				t.Fatal(err)
			}
			isolated(func() {
				_ = s.GetLog(raw.Index, new(raft.Log))
				t.Error("a damaged entry was returned")
			})
			if err := life.Failure(); !errors.Is(err, ErrChecksum) {
				t.Errorf("err %v", err)
			}
		})
	}
}

func TestHoleInTheLogIsFatal(t *testing.T) {
	s, life := testStorage(t, t.TempDir(), nil)
	if err := s.StoreLogs(entries(1, 3, 1)); err != nil {
		t.Fatal(err)
	}
	if err := s.disk.DeleteRange(2, 2); err != nil {
		t.Fatal(err)
	}
	isolated(func() {
		_ = s.GetLog(2, new(raft.Log))
		t.Error("a missing entry passed for one that was cut off")
	})
	if err := life.Failure(); !errors.Is(err, ErrChecksum) {
		t.Errorf("err %v", err)
	}
}

// Cutting the log at either end while it is read is no hole.
func TestReadingWhileTheLogIsCut(t *testing.T) {
	s, life := testStorage(t, t.TempDir(), nil)
	if err := s.StoreLogs(entries(1, 500, 1)); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for i := uint64(1); i <= 200; i += 10 {
			_ = s.DeleteRange(i, i+9)
		}
	})
	running.Go(func() {
		for i := uint64(500); i > 300; i -= 10 {
			_ = s.DeleteRange(i-9, i)
		}
	})
	for range 20 {
		for i := uint64(1); i <= 500; i += 7 {
			isolated(func() { _ = s.GetLog(i, new(raft.Log)) })
		}
	}
	running.Wait()
	if err := life.Failure(); err != nil {
		t.Fatal(err)
	}
}

// After each piece of a deletion the log must be whole: a crash may follow.
func TestDeletionNeverLeavesAGap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		first := 1 + random.Uint64N(5000)
		last := first + random.Uint64N(5000)
		from, to := random.Uint64N(first+1), first+random.Uint64N(6000) // the front
		if random.IntN(2) == 0 {
			from, to = first+random.Uint64N(last-first+1), last+random.Uint64N(10) // the back
		}
		wantFirst, wantLast := first, last
		switch {
		case from <= first && to >= last:
			wantFirst, wantLast = 0, 0
		case from <= first:
			wantFirst = max(first, to+1)
		case to >= last:
			wantLast = from - 1
		default:
			continue // Raft never deletes in the middle
		}
		for pieces := 0; ; pieces++ {
			d, ok := nextDelete(first, last, from, to)
			if !ok {
				break
			}
			if d.to-d.from >= deleteChunk || pieces > 12 {
				t.Fatalf("piece [%d, %d], number %d", d.from, d.to, pieces)
			}
			switch {
			case d.from == first && d.to == last:
				first, last = 0, 0
			case d.from == first:
				first = d.to + 1
			case d.to == last:
				last = d.from - 1
			default:
				t.Fatalf("deleting [%d, %d] leaves a gap in [%d, %d]", d.from, d.to, first, last)
			}
		}
		if first != wantFirst || last != wantLast {
			t.Fatalf("left [%d, %d], want [%d, %d]", first, last, wantFirst, wantLast)
		}
	}
}

func TestFrontStaysWhileASnapshotIsSent(t *testing.T) {
	s, _ := testStorage(t, t.TempDir(), nil)
	if err := s.StoreLogs(entries(1, 100, 1)); err != nil {
		t.Fatal(err)
	}
	check := func(wantFirst, wantLast uint64) {
		t.Helper()
		first, _ := s.FirstIndex()
		last, _ := s.LastIndex()
		if first != wantFirst || last != wantLast {
			t.Fatalf("[%d, %d], want [%d, %d]", first, last, wantFirst, wantLast)
		}
	}
	s.Held.Add(1)
	_ = s.DeleteRange(1, 50)
	check(1, 100)
	_ = s.DeleteRange(91, 100) // entries that the new leader does not have must go
	check(1, 90)
	s.Held.Add(-1)
	_ = s.DeleteRange(1, 50)
	check(51, 90)
	_ = s.DeleteRange(0, 90)
	check(0, 0)
}

func TestStableStore(t *testing.T) {
	s, life := testStorage(t, t.TempDir(), nil)
	if _, err := s.Stable.GetUint64([]byte("n")); err == nil || err.Error() != "not found" {
		t.Fatalf("err %v: Raft compares the text", err)
	}
	_ = s.Stable.SetUint64([]byte("n"), 42)
	_ = s.Stable.Set([]byte("k"), nil)
	if n, err := s.Stable.GetUint64([]byte("n")); n != 42 || err != nil {
		t.Fatal(n, err)
	}
	if v, err := s.Stable.Get([]byte("k")); len(v) != 0 || err != nil {
		t.Fatal(v, err)
	}
	raw, _ := s.disk.Get([]byte("n"))
	if err := s.disk.Set([]byte("m"), raw); err != nil { // a right value under a wrong key
		t.Fatal(err)
	}
	isolated(func() {
		_, _ = s.Stable.GetUint64([]byte("m"))
		t.Error("a damaged value was returned")
	})
	if err := life.Failure(); !errors.Is(err, ErrChecksum) {
		t.Errorf("err %v", err)
	}
}

func TestFailedWriteNeverReturns(t *testing.T) {
	writes := map[string]func(s *Store){
		"append": func(s *Store) { _ = s.StoreLog(entries(2, 2, 1)[0]) },
		"delete": func(s *Store) { _ = s.DeleteRange(1, 1) },
		"set":    func(s *Store) { _ = s.Stable.SetUint64([]byte("n"), 1) },
	}
	eio := errors.New("input/output error")
	for name, write := range writes {
		for _, hangs := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s hangs=%v", name, hangs), func(t *testing.T) {
				faulty := &logtest.Faulty{}
				s, life := testStorage(t, t.TempDir(), func(d Disk) Disk { faulty.Disk = d; return faulty })
				_ = s.StoreLogs(entries(1, 1, 1))
				want, release := eio, make(chan struct{})
				if hangs {
					want = ErrLogWriteTimeout
					faulty.Hang.Store(&release)
				} else {
					faulty.Err.Store(&eio)
				}
				ended := make(chan struct{})
				go func() {
					defer close(ended)
					write(s)
					t.Error("the write returned")
				}()
				waittest.For(t, testTimeout, "the failure", func() bool { return life.Failure() != nil })
				close(release)
				<-ended
				if err := life.Failure(); !errors.Is(err, want) {
					t.Errorf("err %v, want %v", err, want)
				}
			})
		}
	}
}

func TestOpenRefusesALockedLog(t *testing.T) { nettest.Run(t, testOpenRefusesALockedLog) }

func testOpenRefusesALockedLog(t *testing.T) {
	dir := t.TempDir()
	testStorage(t, dir, nil)
	if _, err := openLog(dir); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Fatalf("err %v", err)
	}
}

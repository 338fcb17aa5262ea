package outside

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSilentFileHoldsUpOnlyItsFirstReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan struct{})
		var calls atomic.Int32
		read := func(string) (string, error) {
			calls.Add(1)
			<-answer
			return "content", nil
		}
		began := time.Now()
		for range 3 {
			if _, err := Read("/share/file", read); !errors.Is(err, ErrSilent) || !strings.Contains(err.Error(), "/share/file") {
				t.Errorf("reading a silent file: %v", err)
			}
		}
		if took := time.Since(began); took != Patience || calls.Load() != 1 {
			t.Errorf("three reads took %s and %d calls", took, calls.Load())
		}
		if err := Check("/other", func(string) error { return os.ErrNotExist }); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("checking another file: %v", err)
		}
		close(answer)
		synctest.Wait()
		if content, err := Read("/share/file", read); content != "content" || err != nil {
			t.Errorf("once it answers: %q, %v", content, err)
		}
	})
}

func TestLateKeepsTheFirstSuccess(t *testing.T) {
	calls := 0
	open := Late(func() (int, error) {
		if calls++; calls != 2 {
			return 0, os.ErrNotExist
		}
		return calls, nil
	})
	for i, want := range []int{0, 2, 2} {
		if got, err := open(); got != want || (err == nil) != (want != 0) {
			t.Errorf("call %d: %d, %v", i+1, got, err)
		}
	}
}

// stalledReader takes lines once it is resumed.
type stalledReader struct {
	stalled func()
	resumed chan struct{}
	lines   []string
}

func (r *stalledReader) Write(line []byte) (int, error) {
	r.stalled()
	<-r.resumed
	r.lines = append(r.lines, string(line))
	return len(line), nil
}

func TestLogDropsTheOldestLinesAndCountsThem(t *testing.T) {
	stalled := make(chan struct{})
	reader := &stalledReader{stalled: sync.OnceFunc(func() { close(stalled) }), resumed: make(chan struct{})}
	var log *Log
	log = NewLog(reader, func(lines uint64) { fmt.Fprint(log, "gap of ", lines) })
	fmt.Fprint(log, "first")
	<-stalled
	for i := range maxQueuedLines + 10 {
		fmt.Fprint(log, i)
	}
	log.began.Store(new(time.Now().Add(-2 * Patience)))
	if err := log.Fault(); !errors.Is(err, ErrSilent) || log.Dropped() != 10 {
		t.Errorf("it has dropped %d lines, with the fault %v", log.Dropped(), err)
	}
	close(reader.resumed)
	log.Flush()
	lines := reader.lines
	got := fmt.Sprint(len(lines), lines[:2], lines[len(lines)-2:], log.Fault())
	if want := fmt.Sprintf("%d [first 10] [%d gap of 10] <nil>", maxQueuedLines+2, maxQueuedLines+9); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

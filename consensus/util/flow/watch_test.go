package flow

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowIsNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() { // takes 1 MiB in about two minutes, and then nothing
			for range 32 {
				time.Sleep(4 * time.Second)
				_, _ = io.CopyN(io.Discard, far, 32<<10)
			}
		}()
		meter := NewMeter(near)
		meter.Arm(5 * time.Second)
		if _, err := meter.Write(make([]byte, 1<<20)); err != nil {
			t.Fatalf("a slow write fails: %v", err)
		}
		meter.Disarm()
		time.Sleep(time.Hour)
		began := time.Now()
		meter.Arm(5 * time.Second)
		_, err := meter.Write([]byte{0})
		if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took < 5*time.Second || took > 6*time.Second {
			t.Errorf("a write that stands still ends after %s with %v", took, err)
		}
	})
}

func TestOnlyReadsOfABodyCanStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		body := NewWatchdog(nil, func() { writer.CloseWithError(errStalled) }).WatchReads(reader, time.Minute)
		go func() { _, _ = writer.Write([]byte("ab")) }()
		for range 2 {
			if _, err := body.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
		}
		began := time.Now()
		if _, err := body.Read(make([]byte, 1)); !errors.Is(err, errStalled) || time.Since(began) != time.Minute {
			t.Errorf("after %s the error is %v", time.Since(began), err)
		}
	})
}

func TestStandstillLastsUntilProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watchdog := NewWatchdog(nil, func() {})
		for _, step := range []struct {
			do      func()
			pause   time.Duration
			stalled bool
		}{
			{watchdog.NoteProgress, 59 * time.Second, false},
			{watchdog.NoteProgress, 61 * time.Second, true},
			{watchdog.NoteProgress, 0, false},
			{watchdog.NoteProgress, time.Hour, true},
			{watchdog.Disarm, time.Hour, false},
		} {
			step.do()
			time.Sleep(step.pause)
			if watchdog.IsStalled() != step.stalled {
				t.Errorf("after %s, stalled is %t", step.pause, !step.stalled)
			}
		}
	})
}

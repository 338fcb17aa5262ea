package task

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	atoll "github.com/atollregistry/atoll/proto"
)

// run runs a node's tasks until the test is over.
func run(t *testing.T) *Tasks {
	t.Helper()
	s := New("n1", zerolog.Nop())
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(loop.Optional(ctx, func(*loop.Panic) {})) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

// ended waits until a task has ended.
func ended(t *testing.T, s *Tasks, id string) *atoll.Task {
	t.Helper()
	for deadline := time.After(10 * time.Second); ; {
		for _, record := range s.List() {
			if record.Id == id && record.EndedUnixMs != 0 {
				return record
			}
		}
		select {
		case <-deadline:
			t.Fatalf("task %s has not ended", id)
		case <-time.After(time.Millisecond):
		}
	}
}

func start(t *testing.T, s *Tasks, work Work) string {
	t.Helper()
	record, err := s.Start("test", "user:ann", work)
	if err != nil {
		t.Fatal(err)
	}
	if NodeOf(record.Id) != "n1" || record.By != "user:ann" || record.StartedUnixMs == 0 {
		t.Fatalf("the task is %v", record)
	}
	return record.Id
}

// untilEnded is work that goes on until somebody ends it.
func untilEnded(ctx context.Context, _ *Task) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestTasksEnd(t *testing.T) {
	s := run(t)
	for _, test := range []struct {
		name, err string
		work      Work
	}{
		{"done", "", func(context.Context, *Task) error { return nil }},
		{"failed", "disk on fire", func(context.Context, *Task) error { return errors.New("disk on fire") }},
		{"panicked", "a fault in atoll: oops", func(context.Context, *Task) error { panic("oops") }},
		{"panicked in a goroutine", "a fault in atoll: oops", func(ctx context.Context, _ *Task) error {
			loop.Start(ctx, func(context.Context) { panic("oops") })()
			return nil
		}},
	} {
		if record := ended(t, s, start(t, s, test.work)); record.Cancelled || !strings.HasPrefix(record.Error, test.err) || (record.Error == "") != (test.err == "") {
			t.Errorf("%s: %v", test.name, record)
		}
	}
	id := start(t, s, untilEnded)
	for range 2 { // the second time changes nothing
		if err := s.End(id); err != nil {
			t.Fatal(err)
		}
	}
	if record := ended(t, s, id); !record.Cancelled || record.Error != "" {
		t.Errorf("cancelled: %v", record)
	}
	if err := s.End("n1.nothing"); !errors.Is(err, ErrUnknown) {
		t.Errorf("a task that there is not: %v", err)
	}
}

// A node runs so many tasks at once, and remembers so many.
func TestTasksAreBounded(t *testing.T) {
	s := run(t)
	first := start(t, s, func(context.Context, *Task) error { return nil })
	ended(t, s, first)
	var running []string
	for range maxRunning {
		running = append(running, start(t, s, untilEnded))
	}
	if _, err := s.Start("test", "", untilEnded); !errors.Is(err, ErrTooMany) {
		t.Errorf("one more: %v", err)
	}
	if err := s.End(running[0]); err != nil {
		t.Fatal(err)
	}
	ended(t, s, running[0])
	for range maxEnded {
		ended(t, s, start(t, s, func(context.Context, *Task) error { return nil }))
	}
	all := s.List()
	if len(all) != maxEnded+maxRunning-1 {
		t.Errorf("there are %d tasks", len(all))
	}
	for _, record := range all {
		if record.Id == first || record.Id == running[0] {
			t.Errorf("an old task is still there: %v", record)
		}
	}
	s.mu.Lock()
	s.forget(time.Now().Add(keepEnded + time.Minute))
	left := len(s.all)
	s.mu.Unlock()
	if left != maxRunning-1 {
		t.Errorf("%d tasks are left after a week, of which %d run", left, maxRunning-1)
	}
}

func TestFaults(t *testing.T) {
	s := run(t)
	large := strings.Repeat("x", maxFaultBytes/3)
	id := start(t, s, func(_ context.Context, task *Task) error {
		task.Progress(1, 2, 3)
		for range 5 {
			task.Found(&atoll.TaskFault{Error: large})
		}
		return nil
	})
	if record := ended(t, s, id); record.Faults != 5 || record.Blobs != 1 || record.Manifests != 2 || record.Bytes != 3 {
		t.Errorf("the task is %v", record)
	}
	for _, test := range []struct {
		after, limit, want int
		more               bool
	}{{0, 1, 1, true}, {0, 2, 2, false}, {1, 10, 1, false}, {2, 10, 0, false}, {100, 10, 0, false}} { // two fit
		if faults, more, err := s.Faults(id, test.after, test.limit); err != nil || len(faults) != test.want || more != test.more {
			t.Errorf("%+v: %d faults, more %v, %v", test, len(faults), more, err)
		}
	}
	if _, _, err := s.Faults("n1.nothing", 0, 1); !errors.Is(err, ErrUnknown) {
		t.Errorf("of a task that there is not: %v", err)
	}
}

package life

import (
	"errors"
	"testing"
)

func TestLifeFailsOnce(t *testing.T) {
	var fatal []error
	l := New(func(err error) { fatal = append(fatal, err) })
	stopped := make(chan struct{})
	if err := l.Arm(func() { close(stopped) }); err != nil {
		t.Fatal(err)
	}
	first := errors.New("first")
	for _, err := range []error{first, errors.New("second")} {
		isolated(func() { l.Fail(err); t.Error("fail returned") })
	}
	<-stopped
	<-l.Over
	if len(fatal) != 1 || fatal[0] != first || l.Failure() != first || l.End() {
		t.Fatalf("fatal %v, failure %v", fatal, l.Failure())
	}
	// A store closed under a late reader is no failure of the process.
	l = New(func(err error) { t.Errorf("fatal after the end: %v", err) })
	_ = l.Arm(func() {})
	l.End()
	isolated(func() { l.Fail(first) })
	// Before the start is done, the failure is Open's error.
	l = New(func(err error) { t.Errorf("fatal before the start: %v", err) })
	isolated(func() { l.Fail(first) })
	if err := l.Arm(func() {}); err != first {
		t.Fatal(err)
	}
}

// isolated runs f, which may end its goroutine.
func isolated(f func()) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	<-done
}

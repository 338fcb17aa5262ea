// Package life ends a replica: when its owner closes it, or on an error after which it must not go on.
//
// The Raft library carries on after most errors of its stores, and not always safely: a follower whose log write failed after a
// truncation has a wrong idea of its log, and a failed apply would be acknowledged. So such errors never return to the library.
package life

import (
	"context"
	"fmt"
	"runtime"
	"sync"
)

// Life is that of one replica. Safe for concurrent use.
type Life struct {
	fatal func(error)
	// Over is closed when the replica is closed or has failed.
	Over <-chan struct{}
	// Context ends with Over. It is for calls to other nodes that Raft makes, since its shutdown waits for those.
	Context context.Context
	cancel  context.CancelFunc

	mu    sync.Mutex // guards what follows
	armed bool       // Open is done: from here on a failure is fatal
	ended bool
	err   error  // the first failure
	stop  func() // makes the replica mute; set when armed
}

// New returns a life that calls fatal with its first failure after Arm.
func New(fatal func(error)) *Life {
	l := &Life{fatal: fatal}
	l.Context, l.cancel = context.WithCancel(context.Background())
	l.Over = l.Context.Done()
	return l
}

// Fail ends the replica and, through Config.Fatal, the process. It never returns: if the process lives on, it ends the calling goroutine,
// after its deferred calls. Those of the Raft library all answer "no" or "don't know".
func (l *Life) Fail(err error) {
	l.mu.Lock()
	first := l.err == nil && !l.ended
	if l.err == nil {
		l.err = err
	}
	if first {
		l.ended = true
		l.cancel()
	}
	armed, stop := l.armed, l.stop
	l.mu.Unlock()
	// After an orderly end a late reader may still meet a closed store, which is no failure.
	if first && armed {
		go stop() // it may wait for a peer; nobody waits for it
		l.fatal(err)
	}
	runtime.Goexit()
}

// Arm makes every later failure fatal, and returns an earlier one. stop ends the replica's messages without waiting for its goroutines: with
// a hung disk, its heartbeats would keep the others from electing a leader.
func (l *Life) Arm(stop func()) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.armed, l.stop = true, stop
	return l.err
}

// End begins an orderly end. It returns false if the replica had ended before.
func (l *Life) End() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return false
	}
	l.ended = true
	l.cancel()
	return true
}

// Failure returns the error that ended the replica, if one did.
func (l *Life) Failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Try runs f on a goroutine of its own, which Fail may end. It returns that failure, the error of f, or its panic.
func (l *Life) Try(f func() error) (err error) {
	done := make(chan struct{})
	go func() { // waited for below
		defer close(done)
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panic: %v", p)
			}
		}()
		err = f()
	}()
	<-done
	if failure := l.Failure(); failure != nil {
		return failure
	}
	return err
}

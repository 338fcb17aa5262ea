// Package outside uses what may never answer, such as a file on a network share or a pipe that nobody reads. No context can interrupt
// such a system call, so it is left behind on a goroutine. node/DESIGN.md lists what a node uses that way.
package outside

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Patience is how long a call may take, unless its Resource says otherwise.
const Patience = 5 * time.Second

// ErrSilent says that a call has not returned in time. It may still take effect.
var ErrSilent = errors.New("does not answer")

// Resource is one thing that may hang. While a call to it is overdue, further ones fail at once. So it holds up callers only at first,
// and collects no goroutines. The zero value is ready. Safe for concurrent use.
type Resource struct {
	// Patience replaces the package's, unless it is 0.
	Patience time.Duration
	overdue  atomic.Int32
}

// IsSilent reports whether a call is overdue.
func (r *Resource) IsSilent() bool { return r.overdue.Load() > 0 }

// Do returns the error of call, or ErrSilent.
func (r *Resource) Do(call func() error) error {
	_, err := r.Get(func() (struct{}, error) { return struct{}{}, call() })
	return err
}

// Get is Do for a call with a result.
func (r *Resource) Get[T any](call func() (T, error)) (none T, _ error) {
	if r.IsSilent() {
		return none, ErrSilent
	}
	var result T
	var err error
	done := make(chan struct{})
	go func() { // ends with the answer
		defer close(done)
		result, err = call()
	}()
	// In two halves, so that a process that was paused gives the call a chance before it blames it.
	for range 2 {
		select {
		case <-done:
			return result, err
		case <-time.After(cmp.Or(r.Patience, Patience) / 2):
		}
	}
	r.overdue.Add(1)
	go func() { // ends with the answer, too
		<-done
		r.overdue.Add(-1)
	}()
	return none, ErrSilent
}

// files has a *Resource for each path. Paths come from settings, so there are few.
var files sync.Map

// Read is Get for a file or folder that a setting names. All uses of a path share one Resource.
func Read[T any](path string, read func(path string) (T, error)) (T, error) {
	file, _ := files.LoadOrStore(path, &Resource{})
	result, err := file.(*Resource).Get(func() (T, error) { return read(path) })
	if err == ErrSilent { //nolint:errorlint // A wrapped one names its path already.
		err = fmt.Errorf("%s %w: check its disk or file server", path, err)
	}
	return result, err
}

// Check is Read without a result.
func Check(path string, check func(path string) error) error {
	_, err := Read(path, func(path string) (struct{}, error) { return struct{}{}, check(path) })
	return err
}

// Late returns a function that calls open until that has succeeded once, and returns its result from then on. Concurrent calls may
// each call open, so the result must need no closing.
func Late[T any](open func() (T, error)) func() (T, error) {
	var opened atomic.Pointer[T]
	return func() (T, error) {
		if opened.Load() == nil {
			result, err := open()
			if err != nil {
				return result, err
			}
			opened.CompareAndSwap(nil, &result)
		}
		return *opened.Load(), nil
	}
}

// Package flow judges transfers by whether their bytes move (watch.go, meter.go), and shares a node's network link among them
// (pacer.go, lane.go, conn.go). DESIGN.md has the reasons.
package flow

import (
	"errors"
	"io"
	"sync"
	"time"
)

// looksPerLimit is how often a Watchdog reads the progress within its limit.
const looksPerLimit = 16

// ErrStandstill describes background work for which NoteProgress has not been called in time.
var ErrStandstill = errors.New("no byte has moved for a minute")

// Watchdog notices a step that makes no progress, however long the step takes in all. It is armed before each step, and disarmed
// after it. Safe for concurrent use.
type Watchdog struct {
	progress func() uint64
	stalled  func()

	mu    sync.Mutex // guards what follows
	timer *time.Timer
	// pause is the time between two looks; 0 while the watchdog is disarmed.
	pause time.Duration
	seen  uint64
	// idleLooks counts looks instead of time, so that a process that was suspended does not blame the other end.
	idleLooks int
}

// NewWatchdog returns a disarmed watchdog. Any change in the result of progress counts as progress; if it is nil, only the end of
// a step does. stalled is called at most once for each Arm, in a goroutine of its own.
func NewWatchdog(progress func() uint64, stalled func()) *Watchdog {
	if progress == nil {
		progress = func() uint64 { return 0 }
	}
	return &Watchdog{progress: progress, stalled: stalled}
}

// Arm begins a step that may go without progress for as long as limit.
func (w *Watchdog) Arm(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pause = max(limit/looksPerLimit, 1)
	w.idleLooks = 0
	if w.timer == nil {
		w.timer = time.AfterFunc(w.pause, w.look)
		return
	}
	w.timer.Reset(w.pause)
}

// NoteProgress gives background work, such as a backup, another minute. It does nothing if w is nil.
func (w *Watchdog) NoteProgress() {
	if w != nil {
		w.Arm(time.Minute)
	}
}

// IsStalled reports whether the step has stalled, and has not ended since.
func (w *Watchdog) IsStalled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.idleLooks == looksPerLimit
}

// Disarm ends the step.
func (w *Watchdog) Disarm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pause = 0
	w.idleLooks = 0
	if w.timer != nil {
		w.timer.Stop()
	}
}

// WatchReads returns a body of which each read is a step.
func (w *Watchdog) WatchReads(body io.ReadCloser, limit time.Duration) io.ReadCloser {
	return watchedBody{body, w, limit}
}

type watchedBody struct {
	io.ReadCloser
	watchdog *Watchdog
	limit    time.Duration
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.watchdog.Arm(b.limit)
	defer b.watchdog.Disarm()
	return b.ReadCloser.Read(p)
}

func (w *Watchdog) look() {
	if w.hasStalled() {
		w.stalled()
	}
}

func (w *Watchdog) hasStalled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pause == 0 {
		return false
	}
	w.idleLooks++
	if now := w.progress(); now != w.seen {
		w.seen = now
		w.idleLooks = 0
	}
	if w.idleLooks < looksPerLimit {
		w.timer.Reset(w.pause)
		return false
	}
	w.pause = 0
	return true
}

package outside

import (
	"bytes"
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// maxQueuedLines bounds the lines that wait for a log's reader.
const maxQueuedLines = 8192

// Log passes lines on to a writer that may hang, one in each call. If too many wait, it drops the oldest, so that those before an exit
// are kept. Safe for concurrent use.
type Log struct {
	to    io.Writer
	lines chan []byte
	// flushes takes channels, which are closed once no line waits.
	flushes chan chan struct{}
	dropped atomic.Uint64
	// began is when the write began that is under way, and fault the error of the last one. Both may be nil.
	began atomic.Pointer[time.Time]
	fault atomic.Pointer[error]
}

// NewLog returns a Log whose goroutine lives as long as the process. noteGap is called after lines were dropped, once there is room for
// a line that says so.
func NewLog(to io.Writer, noteGap func(lines uint64)) *Log {
	l := &Log{to: to, lines: make(chan []byte, maxQueuedLines), flushes: make(chan chan struct{})}
	go l.run(noteGap)
	return l
}

// Write implements io.Writer. It neither waits nor fails.
func (l *Log) Write(line []byte) (int, error) {
	own := bytes.Clone(line)
	for {
		select {
		case l.lines <- own:
			return len(line), nil
		default:
		}
		select {
		case <-l.lines:
			l.dropped.Add(1)
		default:
		}
	}
}

func (l *Log) run(noteGap func(lines uint64)) {
	var noted uint64
	for {
		var flushes chan chan struct{}
		if len(l.lines) == 0 {
			if dropped := l.Dropped(); dropped > noted {
				noteGap(dropped - noted)
				noted = dropped
				continue
			}
			flushes = l.flushes
		}
		select {
		case line := <-l.lines:
			l.pass(line)
		case flushed := <-flushes:
			for range len(l.lines) { // They came while this goroutine was about to wait.
				l.passNext()
			}
			close(flushed)
		}
	}
}

func (l *Log) passNext() {
	select {
	case line := <-l.lines:
		l.pass(line)
	default:
	}
}

func (l *Log) pass(line []byte) {
	l.began.Store(new(time.Now()))
	_, err := l.to.Write(line)
	l.fault.Store(&err)
	l.began.Store(nil)
}

// Flush waits until all lines so far are written. It gives up after Patience.
func (l *Log) Flush() {
	flushed, late := make(chan struct{}), time.After(Patience)
	select {
	case l.flushes <- flushed:
	case <-late:
		return
	}
	select {
	case <-flushed:
	case <-late:
	}
}

// Dropped counts the lines that were never written.
func (l *Log) Dropped() uint64 { return l.dropped.Load() }

// Fault says why lines don't arrive now; nil if they do.
func (l *Log) Fault() error {
	if began := l.began.Load(); began != nil && time.Since(*began) > Patience {
		return fmt.Errorf("its reader or disk %w", ErrSilent)
	}
	if fault := l.fault.Load(); fault != nil {
		return *fault
	}
	return nil
}

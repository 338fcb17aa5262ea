package blobstore

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// intakeBytes is how much of a stripe must have arrived, at most, before memory for the stripe is requested. It is
	// outside of the budget: a client that sends next to nothing holds only this.
	intakeBytes = 32 << 10
	// patience is how long a stripe may take to fill while others wait for memory.
	patience = 5 * time.Second
	// patiencePoll is how often to check whether others wait, once patience is over.
	patiencePoll = 500 * time.Millisecond
	// directShare is the part of the budget, one in so many bytes, that may be in reads straight into stripes. It can't
	// be given back before they return.
	directShare = 4
)

// intake reads a client's bytes into a little memory of its own, so that slow clients can wait there. For one
// goroutine.
type intake struct {
	source io.Reader
	// memory is the beginning of borrowed.
	memory   []byte
	borrowed *[intakeBytes]byte
	// from and to bound the bytes in memory that have not been taken yet.
	from, to int
	// ended is set when the source has no more bytes than that.
	ended bool
	// empty counts consecutive reads that returned neither bytes nor an error.
	empty int
	// results receives the result of the running read, if reading is set.
	results chan intakeResult
	reading bool
}

type intakeResult struct {
	bytes int
	err   error
}

var intakeMemory = sync.Pool{New: func() any { return new([intakeBytes]byte) }}

// newIntake returns an intake for a source. It has room for a cell at most, since that is all that a small stripe has.
func newIntake(source io.Reader, cellBytes int) *intake {
	borrowed := intakeMemory.Get().(*[intakeBytes]byte)
	return &intake{source: source, borrowed: borrowed, memory: borrowed[:min(intakeBytes, cellBytes)], results: make(chan intakeResult, 1)}
}

// exhausted reports whether the source has ended and all its bytes were taken.
func (i *intake) exhausted() bool { return i.ended && i.from == i.to }

// begin starts a read in a goroutine of its own, unless one is running.
func (i *intake) begin() {
	if i.reading {
		return
	}
	i.makeRoom()
	i.reading = true
	room := i.memory[i.to:]
	go func() { // close waits for it
		n, err := i.source.Read(room)
		i.results <- intakeResult{n, err}
	}()
}

// makeRoom must be called before memory after to is used.
func (i *intake) makeRoom() {
	if i.from == i.to {
		i.from, i.to = 0, 0
	}
}

// handleRead handles the result of a read.
func (i *intake) handleRead(read intakeResult) error {
	switch {
	case errors.Is(read.err, io.EOF):
		i.ended = true
	case read.err != nil:
		return fmt.Errorf("read source: %w", read.err)
	case read.bytes > 0:
		i.empty = 0
	default:
		if i.empty++; i.empty == maxEmptyReads {
			return fmt.Errorf("read source: %w", io.ErrNoProgress)
		}
	}
	return nil
}

// finishRead handles the result of a read started by begin.
func (i *intake) finishRead(read intakeResult) error {
	i.reading = false
	i.to += read.bytes
	return i.handleRead(read)
}

// gather reads until enough has arrived to be worth a stripe's memory, or the source has ended.
func (i *intake) gather() error {
	for !i.ended && (i.reading || i.to-i.from < len(i.memory)) {
		if i.reading {
			if err := i.finishRead(<-i.results); err != nil {
				return err
			}
			continue
		}
		i.makeRoom()
		if i.to == len(i.memory) {
			return nil // Earlier bytes have not been taken yet.
		}
		n, err := i.source.Read(i.memory[i.to:])
		i.to += n
		if err := i.handleRead(intakeResult{n, err}); err != nil {
			return err
		}
	}
	return nil
}

// take moves bytes to p and returns their number.
func (i *intake) take(p []byte) int {
	n := copy(p, i.memory[i.from:i.to])
	i.from += n
	return n
}

// close waits for the running read, since the source may not be used after that, and gives the memory back. Call it once.
func (i *intake) close() {
	if i.reading {
		<-i.results
		i.reading = false
	}
	intakeMemory.Put(i.borrowed)
}

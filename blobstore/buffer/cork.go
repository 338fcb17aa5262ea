package buffer

import (
	"io"
	"sync"
)

// corkBytes is how much a Cork holds back at most: 256 KiB of content, with room for what TLS and a message's head add.
const corkBytes = 264 << 10

var corkMemory = sync.Pool{New: func() any { return new([corkBytes]byte) }}

// Cork joins small writes to a connection into large ones. It lies below TLS, which writes each record of 16 KiB separately.
// Each of those writes is a system call and a packet, and may wake the other end.
//
// Unlike a bufio.Writer it has memory only between Hold and Release, and passes writes on at all other times.
type Cork struct {
	to io.Writer

	mu sync.Mutex // needed because TLS also writes while it reads, if the other end asks for new keys
	// memory begins with the held bytes. It is nil outside of Hold and Release.
	memory *[corkBytes]byte
	held   int
	// expected is how many of the announced bytes have yet to come.
	expected int
	// err is why held bytes were lost. It is final, since their writer was told that they were written.
	err error
}

// NewCork returns a writer that holds nothing back yet.
func NewCork(to io.Writer) *Cork { return &Cork{to: to} }

// Hold announces that at least this many bytes are about to be written. The caller must call Release before it waits for anything
// else, or calls Hold again.
//
// The write that completes them passes them on. Waiting for a stalled reader thus happens within a write of TLS, where closing the
// connection ends it at once. Outside of one, TLS would first spend seconds on saying goodbye.
func (c *Cork) Hold(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.memory, c.expected = corkMemory.Get().(*[corkBytes]byte), bytes
}

// Write implements io.Writer.
func (c *Cork) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held+len(p) > corkBytes {
		c.flush()
	}
	switch {
	case c.err != nil:
		return 0, c.err
	case c.memory == nil || len(p) > corkBytes:
		return c.to.Write(p)
	}
	c.held += copy(c.memory[c.held:], p)
	if c.expected -= len(p); c.expected <= 0 {
		c.flush()
	}
	return len(p), c.err
}

// Release writes what is still held back, if fewer bytes came than were announced.
func (c *Cork) Release() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flush()
	corkMemory.Put(c.memory)
	c.memory = nil
	return c.err
}

// flush writes the held bytes. c.mu is held.
func (c *Cork) flush() {
	if c.held > 0 {
		_, c.err = c.to.Write(c.memory[:c.held])
		c.held = 0
	}
}

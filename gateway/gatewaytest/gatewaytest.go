// Package gatewaytest has helpers for the tests of package gateway and its rooms.
package gatewaytest

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// Patience is how long a test waits for what must happen.
const Patience = 10 * time.Second

// Eventually waits until a condition holds.
func Eventually(t testing.TB, deadline time.Duration, condition func() bool) {
	t.Helper()
	waittest.For(t, deadline, "the condition holds", condition)
}

// Buffer is a log for concurrent writers.
type Buffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.String()
}

// Has reports whether the log has some words.
func (b *Buffer) Has(words string) bool { return strings.Contains(b.String(), words) }

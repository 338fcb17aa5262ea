package filetest

import (
	"bytes"
	"strings"
	"sync"
)

// Log collects what a process prints or a logger writes. It can be read meanwhile.
type Log struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// Has reports whether the log has some words.
func (l *Log) Has(words string) bool { return strings.Contains(l.String(), words) }

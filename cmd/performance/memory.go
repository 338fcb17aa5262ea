package main

import (
	"sync"
	"time"
)

// memoryInterval is the time between two looks at a node's memory.
const memoryInterval = 100 * time.Millisecond

// memoryWatch knows the most anonymous memory that one of some processes has had, also outside of turns.
type memoryWatch struct {
	mu   sync.Mutex
	most int64
}

// follow watches a process until it ends.
func (w *memoryWatch) follow(p *process) {
	for {
		if bytes, err := p.ownBytes(); err == nil { // A process that is ending has no memory.
			w.mu.Lock()
			w.most = max(w.most, bytes)
			w.mu.Unlock()
		}
		select {
		case <-p.ended:
			return
		case <-time.After(memoryInterval):
		}
	}
}

// largest is in bytes.
func (w *memoryWatch) largest() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.most
}

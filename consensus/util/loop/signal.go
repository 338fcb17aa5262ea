package loop

import "sync"

// Signal wakes all goroutines that wait for a change. The zero value is ready to use, and safe for concurrent use.
type Signal struct {
	mu sync.Mutex
	// next is nil while nobody waits, so that Raise allocates nothing.
	next chan struct{}
}

// Next returns a channel that the next Raise closes. Call it before reading what may change, so that no change is missed.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Raise closes the channels that Next has returned so far.
func (s *Signal) Raise() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}

// Nudge wakes the one loop that waits on a channel with room for one value. It never blocks: a wake-up that is pending is enough.
func Nudge(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

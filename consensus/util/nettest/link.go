package nettest

import (
	"context"
	"sync"
	"time"
)

// Speed describes a link. The zero value delivers at once.
type Speed struct {
	// Delay is how long a byte travels.
	Delay time.Duration
	// BytesPerSecond is shared by the link's connections, in the order of their writes. 0 means no limit.
	BytesPerSecond int
}

// link delivers the packets from one host to another, in order.
type link struct {
	from  string
	mu    *sync.Mutex // the network's; all methods but cross require it
	speed *Speed
	cut   bool
	queue []packet
	// busyUntil is when the last packet has left the sender.
	busyUntil time.Time
	// timer fires when the first packet arrives.
	timer *time.Timer
}

type packet struct {
	bytes   int
	arrival time.Time
	deliver func()
}

// send calls deliver, with the lock held, once a packet of this size has arrived.
func (l *link) send(bytes int, deliver func()) {
	if l.busyUntil.Before(time.Now()) {
		l.busyUntil = time.Now()
	}
	if l.speed.BytesPerSecond > 0 {
		l.busyUntil = l.busyUntil.Add(time.Duration(bytes) * time.Second / time.Duration(l.speed.BytesPerSecond))
	}
	l.queue = append(l.queue, packet{bytes: bytes, arrival: l.busyUntil.Add(l.speed.Delay), deliver: deliver})
	if len(l.queue) == 1 {
		l.deliverArrived()
	}
}

func (l *link) deliverArrived() {
	for !l.cut && len(l.queue) > 0 {
		first := l.queue[0]
		if first.arrival.After(time.Now()) {
			l.wakeAt(first.arrival)
			return
		}
		l.queue = l.queue[1:]
		first.deliver()
	}
}

func (l *link) wakeAt(arrival time.Time) {
	if l.timer != nil {
		l.timer.Stop()
	}
	l.timer = time.AfterFunc(time.Until(arrival), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.deliverArrived()
	})
}

func (l *link) heal() {
	if !l.cut {
		return
	}
	lost := l.queue
	l.cut = false
	l.queue = nil
	l.busyUntil = time.Time{}
	for _, p := range lost {
		l.send(p.bytes, p.deliver)
	}
}

// cross sends an empty packet and waits until it has arrived.
func (l *link) cross(ctx context.Context) error {
	arrived := make(chan struct{})
	l.mu.Lock()
	l.send(0, func() { close(arrived) })
	l.mu.Unlock()
	select {
	case <-arrived:
	case <-ctx.Done():
	}
	return ctx.Err()
}

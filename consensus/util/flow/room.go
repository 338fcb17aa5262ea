package flow

import (
	"math"
	"time"
)

const (
	// maxBackedUp is how many sockets of clients may hold more than their receivers have room for. That keeps a fast client's
	// connection busy, but the kernel sends such bytes without a turn as soon as there is room.
	maxBackedUp = 16
	// probeBytes wait in the socket of a receiver without room, so that TCP goes on asking for some.
	probeBytes = 1
	// lastRoomPoll is the longest pause between two looks at a receiver without room.
	lastRoomPoll = 250 * time.Millisecond
)

// awaitRoom returns how many bytes may go into the socket: what the receiver takes, and probeBytes. It returns at the write deadline
// or when the connection ends, which the write then reports. c.writing is held.
func (c *Conn) awaitRoom() int {
	if c.lane != c.lane.pacer.clients || c.lane.backedUp.Load() < maxBackedUp {
		return math.MaxInt
	}
	for pause := firstPoll; ; pause = min(2*pause, lastRoomPoll) {
		state, open := c.state()
		c.knowsRoom = c.knowsRoom || state.room > 0
		switch {
		case !open || !c.knowsRoom || c.isPastDeadline():
			return math.MaxInt
		case state.unacknowledged <= state.room:
			return state.room - state.unacknowledged + probeBytes
		}
		c.credit.Store(0)
		time.Sleep(pause)
	}
}

func (c *Conn) isPastDeadline() bool {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	return !c.deadline.IsZero() && time.Now().After(c.deadline)
}

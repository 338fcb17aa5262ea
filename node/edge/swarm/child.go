package swarm

import (
	"bytes"
	"cmp"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// waitingInterval is how often an edge tells its child that it is still waiting for the next bytes.
	waitingInterval = 500 * time.Millisecond
	// ticketInterval is how often the ticket of a running stream is checked again.
	ticketInterval = 10 * time.Second
)

// childStream is an edge's answer to a neighbour's Want.
type childStream struct {
	store   *Store
	w       http.ResponseWriter
	request *http.Request
	want    Want
	ticket  ticket
	// checked is when the ticket was last checked.
	checked time.Time
	// pauses is nil if the child would not know them.
	pauses <-chan struct{}
	buffer []byte
}

// run sends frames for as long as the ticket holds.
func (c *childStream) run() {
	if c.want.getsParts() {
		var stop func()
		c.pauses, stop = c.store.followPauses(c.ticket.Digest)
		defer stop()
	}
	c.checked = time.Now()
	c.buffer = make([]byte, c.ticket.frameSize(0))
	end := c.ticket.frames()
	if c.want.Probe > 0 {
		end = min(end, c.want.From+c.want.Probe)
	}
	for index := c.want.From; index < end; index++ {
		if c.sendFrame(index) != nil {
			return
		}
	}
}

// sendFrame passes a frame's parts on as they arrive, and sends the rest from the cache once that has it.
func (c *childStream) sendFrame(index uint64) error {
	frame := c.buffer[:c.ticket.frameSize(index)]
	alive := time.NewTimer(sampleInterval)
	defer alive.Stop()
	for missing := c.want.missingParts(index, len(frame)); missing > 0; {
		arriving, moved, err := c.store.expect(c.ticket.Blob, index)
		if err != nil {
			return err
		}
		if arriving == nil {
			return c.sendHeld(index, frame, missing)
		}
		var parts []part
		var grown <-chan struct{}
		if c.want.getsParts() {
			parts, grown = arriving.copyVerified(index, missing, frame)
		}
		if len(parts) > 0 {
			missing -= len(parts)
			err = c.sendParts(parts)
			alive.Reset(sampleInterval)
		} else {
			err = c.await(moved, grown, alive)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// await returns when there may be more to send, and shows the child meanwhile that this edge is alive.
func (c *childStream) await(moved, grown <-chan struct{}, alive *time.Timer) error {
	select {
	case <-moved:
	case <-grown:
	case <-alive.C:
		alive.Reset(waitingInterval)
		return send(c.w, []byte{markWaiting})
	case <-c.pauses:
		return send(c.w, []byte{markPause})
	}
	return nil
}

// sendHeld sends the first parts of a frame from the cache, or all of it to a child that knows no parts.
func (c *childStream) sendHeld(index uint64, frame []byte, missing int) error {
	length := uint64(len(frame))
	if missing < countParts(len(frame)) {
		length = uint64(missing) * partBytes
	}
	n, err := c.store.cache.CopyHeld(bytes.NewBuffer(frame[:0]), c.ticket.Digest, index*frameBytes, length)
	if n < length || err != nil {
		return cmp.Or(err, errNotHeld)
	}
	if !c.want.getsParts() {
		return c.sendContent(len(frame)-edgewire.SignatureBytes, []byte{markFrame}, frame)
	}
	parts, _ := cutFrame(frame, missing)
	return c.sendParts(parts)
}

func (c *childStream) sendParts(parts []part) error {
	var content int
	for _, p := range parts {
		content += len(p.content)
	}
	return c.sendContent(content, encodeParts(parts)...)
}

// sendContent sends a message with so many bytes of the blob, unless the ticket has ended.
func (c *childStream) sendContent(content int, message ...[]byte) error {
	var err error
	if time.Since(c.checked) >= ticketInterval {
		_, err = c.store.checkTicket(c.request, c.want.Right)
		c.checked = time.Now()
	}
	if err != nil || c.ticket.Epoch < c.store.epoch.Load() {
		return cmp.Or(send(c.w, []byte{markExpired}), errExpired)
	}
	c.store.toNeighbours.Add(uint64(content))
	return send(c.w, message...)
}

package swarm

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// suspectAfter is how long a parent may be silent before the cluster stands in for it.
const suspectAfter = 1250 * time.Millisecond

// readBytes is the size of a TLS record. A larger read would hide progress: net/http fills all of it from a chunk.
const readBytes = 16 << 10

var (
	errSilent     = errors.New("the sender has fallen silent")
	errStarved    = errors.New("the sender is alive, but brings no frame")
	errWrong      = errors.New("the cluster has not signed these bytes")
	errReassigned = errors.New("the edge has a new parent")
	errExpired    = errors.New("the ticket has expired")
	// errOtherEdge is usual after a neighbour has enrolled anew, since trackers still know it by its former ID.
	errOtherEdge = errors.New("another edge answers at its address")
)

// stream reads frames from one sender, in one request.
type stream struct {
	store *Store
	grant edgewire.Grant
	from  Assignment
	next  uint64
	// parts, heldParts and probe go into the Want.
	parts     bool
	heldParts int
	probe     uint64
	ctx       context.Context
	cut       context.CancelCauseFunc
	body      io.ReadCloser
	// toCluster is the request, unless that went to a neighbour.
	toCluster *http.Request
	// patience is how long the sender may be silent, and heard counts its signs of life.
	patience time.Duration
	heard    atomic.Uint64
	// quiet counts the samples since the last sign of life.
	quiet atomic.Int64
	// promised is set while the sender's last word is that it waits for the bytes itself.
	promised atomic.Bool
	// arrived counts the bytes since the last sample.
	arrived atomic.Int64
	// accepted is set once the sender has begun its answer, and sendsParts once that has had a part.
	accepted, sendsParts bool
	// unverified is how many bytes have arrived of the current part or whole frame.
	unverified int
}

// isHeldUp reports whether the sender is alive, and waits for the bytes itself.
func (s *stream) isHeldUp() bool {
	return s.promised.Load() && s.quiet.Load() < int64(2*waitingInterval/sampleInterval)
}

func (s *stream) isParentSilent() bool {
	return s.isFromNeighbour() && s.quiet.Load() >= int64(suspectAfter/sampleInterval)
}

func (s *stream) isFromNeighbour() bool { return s.from.Parent.ID != "" }

// hear records a sign of life. Any byte is one, so a slow link is not silent.
func (s *stream) hear() {
	s.heard.Add(1)
	s.quiet.Store(0)
}

// read completes the frame of an assembly. It cuts the stream if the sender is silent, or a neighbour takes too long.
func (s *stream) read(a *assembly) error {
	silence := flow.NewWatchdog(s.heard.Load, func() { s.cut(errSilent) })
	silence.Arm(s.patience)
	defer silence.Disarm()
	if s.isFromNeighbour() {
		starvation := flow.NewWatchdog(nil, func() { s.cut(errStarved) })
		starvation.Arm(starveTime)
		defer starvation.Disarm()
	}
	if err := s.receive(a); err != nil {
		s.store.detours.discarded.Add(int64(s.unverified))
		if errors.Is(err, errWrong) {
			s.store.wrong.Add(1)
			return fmt.Errorf("frame %d: %w", s.next, err)
		}
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("the sender has ended the stream before frame %d", s.next)
		}
		return cmp.Or(context.Cause(s.ctx), err)
	}
	fetched := &s.store.fromCluster
	if s.isFromNeighbour() {
		fetched = &s.store.fromNeighbours
	}
	fetched.Add(contentSize(uint64(len(a.frame))))
	s.next++
	return nil
}

func (s *stream) receive(a *assembly) error {
	if s.body == nil {
		if err := s.connect(); err != nil {
			return err
		}
	}
	for a.missing > 0 {
		mark, err := s.awaitBytes()
		if err != nil {
			return err
		}
		if mark == markFrame && !s.sendsParts {
			return s.receiveWhole(a)
		}
		if mark != markPart {
			return errWrong
		}
		s.sendsParts = true
		if err := s.receivePart(a); err != nil {
			return err
		}
	}
	return nil
}

func (s *stream) receivePart(a *assembly) error {
	length, err := s.readByte()
	if err != nil {
		return err
	}
	state := make([]byte, length)
	if _, err := io.ReadFull(s.body, state); err != nil {
		return err
	}
	if err := s.fill(a.nextPart().bytes); err != nil {
		return err
	}
	if !a.acceptPart(state) {
		return errWrong
	}
	s.unverified = 0
	return nil
}

// receiveWhole takes a frame in one piece, which replaces the parts that other senders have brought.
func (s *stream) receiveWhole(a *assembly) error {
	s.store.detours.discarded.Add(int64(a.held() * partBytes))
	a.begin(a.index)
	if err := s.fill(a.frame); err != nil {
		return err
	}
	if !a.acceptWhole() {
		return errWrong
	}
	s.unverified = 0
	return nil
}

// fill reads bytes of a frame, and counts them as they arrive.
func (s *stream) fill(bytes []byte) error {
	for s.unverified < len(bytes) {
		n, err := s.body.Read(bytes[s.unverified:min(len(bytes), s.unverified+readBytes)])
		s.unverified += n
		s.hear()
		s.arrived.Add(int64(n))
		s.store.received.Add(uint64(n))
		s.store.detours.arrived.Add(int64(n))
		if err != nil && s.unverified < len(bytes) {
			return err
		}
	}
	return nil
}

// awaitBytes reads marks up to one that announces bytes. A node's pauses count as silence, since another node may do better.
func (s *stream) awaitBytes() (mark byte, err error) {
	defer s.promised.Store(false)
	for {
		switch mark, err = s.readByte(); {
		case err != nil:
			return 0, err
		case mark == markPause:
			s.store.notePause(s.grant.Digest)
		case mark == markExpired && s.isFromNeighbour():
			return 0, errExpired
		case mark != markWaiting:
			return mark, nil
		}
		if s.isFromNeighbour() {
			s.promised.Store(true)
			s.hear()
		}
	}
}

func (s *stream) readByte() (byte, error) {
	var one [1]byte
	_, err := io.ReadFull(s.body, one[:])
	return one[0], err
}

func (s *stream) connect() error {
	answer, err := s.request()
	if err != nil {
		return err
	}
	s.body = answer.Body
	if s.isFromNeighbour() && edgewire.PeerID(answer.TLS) != s.from.Parent.ID {
		return errOtherEdge
	}
	if answer.StatusCode == http.StatusOK {
		s.accepted = true
		s.hear()
		return nil
	}
	said, _ := io.ReadAll(io.LimitReader(s.body, maxMessageBytes)) // The status is enough.
	if refused := api.ReadError(said); refused != nil && !s.isFromNeighbour() {
		return refused
	}
	return fmt.Errorf("the sender answers %s: %.200q", answer.Status, bytes.TrimSpace(said))
}

func (s *stream) request() (*http.Response, error) {
	const path = edgewire.Prefix + PathFrames
	want, err := json.Marshal(Want{
		Right: cmp.Or(s.from.Ticket, s.grant.Signed), From: s.next, Parts: s.parts, HeldParts: uint8(s.heldParts), Probe: s.probe,
	})
	if err != nil {
		return nil, err
	}
	if s.isFromNeighbour() {
		r, err := http.NewRequestWithContext(s.ctx, http.MethodPost, "https://"+s.from.Parent.Address+path, bytes.NewReader(want))
		if err != nil {
			return nil, err
		}
		return s.store.neighbours.RoundTrip(r)
	}
	r, err := s.store.cfg.Client.NewRequest(s.ctx, http.MethodPost, path, bytes.NewReader(want))
	if err != nil {
		return nil, err
	}
	s.toCluster = r
	return s.store.cfg.Client.Do(r)
}

// close ends the stream. If the cluster has sent its last frame, the connection is kept for the next blob.
func (s *stream) close() {
	if s.accepted && !s.isFromNeighbour() && s.next == blobOf(s.grant).frames() {
		giveUp := time.AfterFunc(sampleInterval, func() { s.cut(nil) })
		_, _ = io.Copy(io.Discard, s.body) // A failure costs only the connection.
		giveUp.Stop()
	}
	s.cut(nil)
	if s.body != nil {
		s.body.Close()
	}
}

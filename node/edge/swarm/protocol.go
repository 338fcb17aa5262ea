// Package swarm moves the bytes of blobs from the cluster to edges, and from edge to edge.
//
// An edge keeps blobs in a Store. Nodes run Seed, which cuts a blob into signed frames, and a Tracker, which tells each
// edge whom to read them from. DESIGN.md has the invariants and the failure cases.
package swarm

import (
	"fmt"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// The paths below edgewire.Prefix. Each takes a POST.
const (
	PathFrames = "/frames" // Want, answered by a stream. Edges serve it too.
	PathTrack  = "/track"  // Progress, answered by Assignment
)

const (
	purposeFrame  = "frame"
	purposeTicket = "ticket"
)

// A frame has contentBytes of a blob, or what is left of it, and then the cluster's signature.
const (
	frameBytes   = chain.FrameBytes
	contentBytes = frameBytes - edgewire.SignatureBytes
)

// A stream is a series of these marks.
const (
	markWaiting byte = iota // The sender is alive, but does not have the next bytes yet.
	markFrame               // The next frame follows as a whole.
	markExpired             // The ticket has expired or is of an earlier epoch, and the stream ends.
	markPause               // The node at the chain's start has spent pauseUnit waiting for its shards, which is no neighbour's fault.
	markPart                // The last missing part of the next frame follows: the length of its state, that state, and its bytes.
)

const pauseUnit = 100 * time.Millisecond

// sendTimeout is how long a receiver may take for one frame.
const sendTimeout = 2 * time.Minute

// Want asks for a blob's frames, from one of them to the last.
type Want struct {
	// Right is a grant for a node, and a ticket for an edge.
	Right string `json:"right"`
	From  uint64 `json:"from"`
	// Parts asks for markPart and markPause. Without it, the sender sends whole frames.
	Parts bool `json:"parts,omitempty"`
	// HeldParts is how many parts of the first frame have come from another sender.
	HeldParts uint8 `json:"held_parts,omitempty"`
	// Probe is set to a number of frames if only their speed matters. An edge sends no more, and a node sends
	// filler.
	Probe uint64 `json:"probe,omitempty"`
}

func (w Want) getsParts() bool { return w.Parts && canSendParts }

// missingParts returns how many parts of a frame the edge needs. That is at least one.
func (w Want) missingParts(index uint64, frameSize int) int {
	if index != w.From || !w.getsParts() {
		return countParts(frameSize)
	}
	return max(1, countParts(frameSize)-int(w.HeldParts))
}

// Progress is a report to the tracker about the blob of a grant.
type Progress struct {
	Grant string `json:"grant"`
	chain.Report
}

// Assignment tells an edge whom to read from, and when to report again.
type Assignment struct {
	Parent     chain.Parent `json:"parent,omitzero"`
	Ticket     string       `json:"ticket,omitempty"`
	IntervalMS int64        `json:"interval_ms"`
	chain.Position
}

// ticket allows one edge to read one blob from one other.
type ticket struct {
	Blob
	Parent string `json:"parent"`
	Child  string `json:"child"`
	Epoch  uint64 `json:"epoch"`
}

// Blob names a blob.
type Blob struct {
	Digest string `json:"digest"`
	Size   uint64 `json:"size"`
}

func blobOf(grant edgewire.Grant) Blob { return Blob{grant.Digest, grant.Size} }

func (b Blob) frames() uint64 { return (b.Size + contentBytes - 1) / contentBytes }

// framedSize returns the size of all frames, which is what the blob takes in an edge's cache.
func (b Blob) framedSize() uint64 { return b.Size + b.frames()*edgewire.SignatureBytes }

func (b Blob) frameSize(index uint64) uint64 { return min(frameBytes, b.framedSize()-index*frameBytes) }

// contentSize is the inverse of framedSize.
func contentSize(framed uint64) uint64 {
	return framed - (framed+frameBytes-1)/frameBytes*edgewire.SignatureBytes
}

func splitFrame(frame []byte) (content, signature []byte) {
	at := len(frame) - edgewire.SignatureBytes
	return frame[:at], frame[at:]
}

// statement returns what a frame's signature says: that the blob has content with this checksum in this place.
func (b Blob) statement(index uint64, content checksum) []byte {
	return fmt.Appendf(nil, "%s %d %x", b.Digest, index, content)
}

// send writes a message, which begins with a mark, and flushes it.
func send(w http.ResponseWriter, message ...[]byte) error {
	control := http.NewResponseController(w)
	if err := control.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	for _, bytes := range message {
		if _, err := w.Write(bytes); err != nil {
			return err
		}
	}
	return control.Flush()
}

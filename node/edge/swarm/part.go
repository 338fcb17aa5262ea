package swarm

import (
	"crypto/sha256"
	"slices"

	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	partBytes = chain.PartBytes
	maxParts  = frameBytes / partBytes
)

// checksum is the SHA-256 of a frame's content, or of its first parts.
type checksum [sha256.Size]byte

// part is a run of a frame's bytes that an edge can verify once it has the parts after it.
type part struct {
	// state is that of SHA-256 after the parts before it, and empty for the first. It is compressed, since most of it is zeros.
	state []byte
	// bytes is what the frame has there: its content, and in the last part also the signature.
	bytes, content []byte
}

// countParts returns how many parts a frame has.
func countParts(frameSize int) int {
	return (frameSize - edgewire.SignatureBytes + partBytes - 1) / partBytes
}

// partOf returns a part without its state. It shares the frame's memory.
func partOf(frame []byte, number int) part {
	rest := frame[number*partBytes:]
	if number < countParts(len(frame))-1 {
		return part{bytes: rest[:partBytes], content: rest[:partBytes]}
	}
	content, _ := splitFrame(rest)
	return part{bytes: rest, content: content}
}

// cutFrame returns the first count parts of a frame, and the checksum of their content.
func cutFrame(frame []byte, count int) ([]part, checksum) {
	parts := make([]part, count)
	running := sha256.New()
	for number := range parts {
		state, _ := stateOf(running, number*partBytes) // Without canSendParts, only the checksum is used.
		parts[number] = partOf(frame, number)
		parts[number].state = state.pack()
		running.Write(parts[number].content)
	}
	return parts, checksum(running.Sum(nil))
}

// encodeParts returns what a stream has for some parts: for each, from the last to the first, its mark, state and bytes.
func encodeParts(parts []part) (message [][]byte) {
	for _, p := range slices.Backward(parts) {
		message = append(message, []byte{markPart, byte(len(p.state))}, p.state, p.bytes)
	}
	return message
}

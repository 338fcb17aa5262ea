package swarm

import (
	"crypto/sha256"
	"sync"
)

// assembly is the frame that a feed is receiving. Its verified parts outlast a change of the sender, and children can
// have them before the frame is complete. Only the feed's goroutine changes it, so that reads it without the lock.
type assembly struct {
	blob   Blob
	buffer []byte
	// isSigned reports whether the cluster has signed a statement.
	isSigned func(statement, signature []byte) bool
	// proven is the checksum of the missing parts, once the last part has been verified.
	proven checksum

	mu    sync.Mutex // guards what follows
	index uint64
	frame []byte
	// missing counts the parts at the frame's start that are not verified yet. states has those of the others.
	missing int
	states  [maxParts][]byte
	// grown is closed and replaced when a part has been verified.
	grown chan struct{}
}

func newAssembly(b Blob, isSigned func(statement, signature []byte) bool) *assembly {
	a := &assembly{blob: b, buffer: make([]byte, b.frameSize(0)), isSigned: isSigned, grown: make(chan struct{})}
	a.begin(0)
	return a
}

// begin makes room for a frame, and forgets all parts.
func (a *assembly) begin(index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.index = index
	a.frame = a.buffer[:a.blob.frameSize(index)]
	a.missing = countParts(len(a.frame))
}

// held returns how many parts have been verified.
func (a *assembly) held() int { return countParts(len(a.frame)) - a.missing }

// nextPart returns the place of the part that must arrive next.
func (a *assembly) nextPart() part { return partOf(a.frame, a.missing-1) }

// acceptWhole verifies a frame that has arrived in one piece.
func (a *assembly) acceptWhole() bool {
	content, signature := splitFrame(a.frame)
	return a.isSigned(a.blob.statement(a.index, sha256.Sum256(content)), signature)
}

// acceptPart verifies the bytes in nextPart, and keeps them if they are right. Hashing them from their state must give
// the checksum that the signature or the part after them has proven. That proves the state too, and so the next checksum.
func (a *assembly) acceptPart(packed []byte) bool {
	state, isState := unpackState(packed, (a.missing-1)*partBytes)
	if !isState {
		return false
	}
	after := state.sum(a.nextPart().content)
	isRight := after == a.proven
	if a.held() == 0 {
		_, signature := splitFrame(a.frame)
		isRight = a.isSigned(a.blob.statement(a.index, after), signature)
	}
	if isRight {
		a.proven = state.sum(nil)
		a.publish(state.pack())
	}
	return isRight
}

func (a *assembly) publish(state []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing--
	a.states[a.missing] = state
	close(a.grown)
	a.grown = make(chan struct{})
}

// copyVerified returns the verified parts among the first count of a frame, with their bytes copied into a buffer of
// the frame's size. The channel is closed when there may be more.
func (a *assembly) copyVerified(index uint64, count int, buffer []byte) (parts []part, grown <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for number := a.missing; a.index == index && number < count; number++ {
		p := partOf(buffer, number)
		p.state = a.states[number]
		copy(p.bytes, partOf(a.frame, number).bytes)
		parts = append(parts, p)
	}
	return parts, a.grown
}

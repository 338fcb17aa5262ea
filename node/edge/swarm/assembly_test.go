package swarm

import (
	"bytes"
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// signedFrame returns a frame with random content, and an assembly that takes only its signature.
func signedFrame(size int) ([]byte, *assembly) {
	b := Blob{Digest: "sha256:0", Size: uint64(size)}
	frame := make([]byte, size+edgewire.SignatureBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(frame) // It never fails.
	content, rightSignature := splitFrame(frame)
	rightStatement := b.statement(0, sha256.Sum256(content))
	return frame, newAssembly(b, func(statement, signature []byte) bool {
		return bytes.Equal(statement, rightStatement) && bytes.Equal(signature, rightSignature)
	})
}

func (a *assembly) offer(p part) bool {
	copy(a.nextPart().bytes, p.bytes)
	return a.acceptPart(p.state)
}

func TestPartsMakeUpTheirFrame(t *testing.T) {
	for _, size := range []int{1, partBytes - 1, partBytes, partBytes + 1, 3*partBytes - edgewire.SignatureBytes/2, contentBytes} {
		frame, a := signedFrame(size)
		parts, _ := cutFrame(frame, countParts(len(frame)))
		for number, p := range slices.Backward(parts) {
			if !a.offer(p) {
				t.Fatalf("part %d of %d bytes is refused", number, size)
			}
		}
		if a.missing != 0 || !bytes.Equal(a.frame, frame) {
			t.Errorf("the frame of %d bytes differs, and lacks %d parts", size, a.missing)
		}
	}
}

func TestAWrongPartIsRefusedAtOnce(t *testing.T) {
	frame, a := signedFrame(contentBytes)
	parts, _ := cutFrame(frame, maxParts)
	changed := slices.Clone(frame)
	for at := range maxParts {
		changed[at*partBytes]++
	}
	forged, _ := cutFrame(changed, maxParts)
	for number, p := range slices.Backward(parts) {
		lastChanged := slices.Clone(p.bytes)
		lastChanged[partBytes-1]++
		wrong := map[string]part{
			"a changed first byte":     {state: p.state, bytes: forged[number].bytes},
			"a changed last byte":      {state: p.state, bytes: lastChanged},
			"a part of another frame":  forged[number],
			"another part of the same": parts[(number+1)%maxParts],
		}
		if number > 0 {
			wrong["no state"] = part{bytes: p.bytes}
			wrong["the state of another frame"] = part{state: forged[number].state, bytes: p.bytes}
		}
		for name, other := range wrong {
			if a.offer(other) {
				t.Fatalf("%s is accepted as part %d", name, number)
			}
		}
		if !a.offer(p) {
			t.Fatalf("part %d is refused after the wrong ones", number)
		}
	}
}

// Whatever a neighbour sends as a state, it proves no other bytes.
func FuzzPartState(f *testing.F) {
	frame, _ := signedFrame(3 * partBytes)
	parts, _ := cutFrame(frame, 3)
	for _, p := range parts {
		f.Add(p.state)
	}
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, state []byte) {
		_, a := signedFrame(3 * partBytes)
		if !a.offer(parts[2]) || a.offer(part{state: state, bytes: parts[0].bytes}) {
			t.Errorf("with the state %x, %d parts are missing", state, a.missing)
		}
	})
}

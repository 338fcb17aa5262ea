package swarm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"testing"

	"github.com/klauspost/compress/s2"
)

// S2 may compress the same bytes in several ways, so the test compares what they expand to.
func TestStatesAreThoseOfRelease040(t *testing.T) {
	parts, sum := cutFrame(bytes.Repeat([]byte("atoll"), 20000), 4)
	if hex.EncodeToString(sum[:]) != "ba0bdbf35df76970b2d98caeab90fd51b2701307313893a002b9929124b3c2c3" {
		t.Errorf("the checksum is %x", sum)
	}
	var hashed []byte
	for before, text := range []string{
		"6c90736861030e4b2fe4293c67799f247e35f499771fb276e5da5c4f8f685ed5321c57a2dfa8001101150035048000",
		"6c9073686103b1413b9c24f10d9d78e58fdd25c93123eaf79a76cf4d5cba4b552f741e2e53cb00110115003408010000",
		"6c9073686103ccb81ac9c7fd0e3d43cc6a1482786e26857aab6c8ec4a43f0584a8242689d2d700110115003408018000",
	} {
		released, _ := hex.DecodeString(text)
		want, _ := s2.Decode(nil, released)
		if got, err := s2.Decode(nil, parts[before+1].state); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the state after part %d is written as %x, want %x: %v", before, got, want, err)
		}
		hashed = append(hashed, parts[before].content...)
		if got, ok := unpackState(released, len(hashed)); !ok || got.sum(nil) != sha256.Sum256(hashed) {
			t.Errorf("the state after part %d is read as %x", before, got)
		}
	}
}

func TestMalformedStatesAreRefused(t *testing.T) {
	state := hashState{words: initialState.words, hashed: partBytes}
	changedAt := func(at int) []byte {
		encoded := state.encode()
		encoded[at]++
		return compress(encoded)
	}
	for name, packed := range map[string][]byte{
		"nothing":        nil,
		"a cut block":    state.pack()[:20],
		"a further byte": compress(append(state.encode(), 0)),
		"another magic":  changedAt(3),
		"buffered bytes": changedAt(stateBytes - 9),
		"another length": changedAt(stateBytes - 1),
	} {
		if _, ok := unpackState(packed, partBytes); ok {
			t.Errorf("a state with %s is accepted", name)
		}
	}
	if _, ok := unpackState(state.pack(), 0); ok {
		t.Error("a state is accepted for the first part")
	}
}

func TestAGoWithAnotherLayoutSendsWholeFrames(t *testing.T) {
	if !canSendParts {
		t.Fatal("this Go saves hashes in a new layout: let stateOf read it")
	}
	defer func() { canSendParts = true }()
	canSendParts = false
	if want := (Want{Parts: true, HeldParts: 3}); want.getsParts() || want.missingParts(0, frameBytes) != maxParts {
		t.Error("an edge would get parts")
	}
}

package buffer

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"testing/iotest"
)

// burst is what has arrived on a connection, and the error that comes with its last byte.
type burst struct {
	data []byte
	err  error
}

// connection returns its bursts, no more than one in a read.
type connection struct {
	bursts []burst
	reads  int
}

func (c *connection) Read(p []byte) (n int, err error) {
	if c.reads++; len(c.bursts) == 0 {
		return 0, io.EOF
	}
	first := &c.bursts[0]
	n = copy(p, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		err, c.bursts = first.err, c.bursts[1:]
	}
	return n, err
}

// Whatever the sizes of bursts and reads, bytes and errors arrive once and in their order, and no read waits for a
// second burst.
func TestReadAheadKeepsTheStream(t *testing.T) {
	t.Parallel()
	const timeout = "<time-out>"
	sizes := []int{0, 1, 5, 4096, aheadBytes - 1, aheadBytes, aheadBytes + 1, 2 * aheadBytes}
	for seed := range uint8(30) {
		content := rand.NewChaCha8([32]byte{seed})
		random, source := rand.New(content), &connection{}
		var want, got []byte
		for range 8 {
			b := burst{data: make([]byte, sizes[random.IntN(len(sizes))])}
			_, _ = content.Read(b.data)
			if want = append(want, b.data...); random.IntN(3) == 0 {
				b.err, want = os.ErrDeadlineExceeded, append(want, timeout...)
			}
			source.bursts = append(source.bursts, b)
		}
		r, room := NewReadAhead(source), make([]byte, 2*aheadBytes)
		for err := error(nil); !errors.Is(err, io.EOF); {
			n, before := 0, source.reads
			n, err = r.Read(room[:sizes[random.IntN(len(sizes))]])
			if got = append(got, room[:n]...); errors.Is(err, os.ErrDeadlineExceeded) {
				got = append(got, timeout...)
			}
			if source.reads > before+1 {
				t.Fatalf("seed %d: a read has read the source %d times", seed, source.reads-before)
			}
		}
		if !bytes.Equal(got, want) {
			t.Errorf("seed %d: got %d bytes that differ from the %d that were sent", seed, len(got), len(want))
		}
	}
}

func TestReadAheadJoinsReadsOfAStream(t *testing.T) {
	t.Parallel()
	source := &connection{bursts: []burst{{data: make([]byte, 4*aheadBytes)}}}
	r, record := NewReadAhead(source), make([]byte, 16<<10)
	for range 4 * aheadBytes / len(record) {
		if _, err := io.ReadFull(r, record); err != nil {
			t.Fatal(err)
		}
	}
	if source.reads != 5 || r.memory != nil {
		t.Errorf("%d reads of the source, want 5; memory is held: %t", source.reads, r.memory != nil)
	}
}

// watcher calls a function in each read.
type watcher func(p []byte) (int, error)

func (w watcher) Read(p []byte) (int, error) { return w(p) }

// Between two small requests a connection waits in a read, for minutes.
func TestReadAheadWaitsWithoutMemory(t *testing.T) {
	t.Parallel()
	var r *ReadAhead
	r = NewReadAhead(watcher(func(p []byte) (int, error) {
		if r.memory != nil {
			t.Error("it has borrowed memory")
		}
		return copy(p, "GET /v2/ HTTP/1.1\r\n\r\n"), nil
	}))
	for range 3 {
		if _, err := r.Read(make([]byte, 4096)); err != nil {
			t.Fatal(err)
		}
	}
}

// Not parallel: it takes all places of the process.
func TestReadAheadIsBounded(t *testing.T) {
	stall := func() *ReadAhead {
		r := NewReadAhead(bytes.NewReader([]byte("three")))
		t.Cleanup(r.Release)
		if n, err := io.CopyN(io.Discard, iotest.OneByteReader(r), 2); err != nil {
			t.Fatal(n, err)
		}
		return r
	}
	var last *ReadAhead
	for range maxAhead {
		last = stall()
	}
	if last.memory == nil || stall().memory != nil {
		t.Fatalf("not exactly %d hold memory", maxAhead)
	}
	last.Release()
	if rest, err := io.ReadAll(last); string(rest) != "ree" || err != nil {
		t.Errorf("after the release it reads %q (%v)", rest, err)
	}
	if stall().memory == nil || stall().memory != nil {
		t.Error("a release has not freed exactly one place")
	}
}

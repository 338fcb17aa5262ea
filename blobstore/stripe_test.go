package blobstore

import (
	"bytes"
	"testing"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// TestStripeEncode encodes stripes, full and not, in memory that was used before.
func TestStripeEncode(t *testing.T) {
	var code layout.Erasure
	pool := buffer.NewPool(1 << 20)
	for _, l := range []layout.Layout{{Data: 1, Cell: 4096}, {Data: 1, Parity: 2, Cell: 4096}, {Data: 3, Parity: 2, Cell: 4096}} {
		for _, filled := range []int{1, 2, 3, 4, 4096, l.StripeBytes() - 1, l.StripeBytes()} {
			st := newStripe(pool.Overdraw(stripeMemory(l)), make(chan struct{}, 1))
			for i := range st.buf.Data {
				st.buf.Data[i] = 0xff
			}
			content := filetest.Noise(filled, 1)
			st.filled = copy(st.buf.Data, content)
			got, err := st.encode(l, &code)
			if err != nil {
				t.Fatal(err)
			}
			size := (filled + l.Data - 1) / l.Data
			padded := make([]byte, l.Data*size)
			copy(padded, content)
			want := make([][]byte, l.Shards())
			for number := range want {
				want[number] = make([]byte, size)
				if number < l.Data {
					copy(want[number], padded[number*size:])
				}
			}
			if err := code.Encode(l, want); err != nil {
				t.Fatal(err)
			}
			for number := range want {
				if !bytes.Equal(got[number], want[number]) {
					t.Errorf("%d+%d, %d bytes: cell %d is wrong", l.Data, l.Parity, filled, number)
				}
			}
		}
	}
}

// TestStripeGoesBack sees that a stripe's memory and budget come back once, when
// the last one lets go, and that memory which a call that hangs may still read is not used again.
func TestStripeGoesBack(t *testing.T) {
	for _, abandoned := range []bool{false, true} {
		pool := buffer.NewPool(1 << 20)
		buf := pool.TryAcquire(1 << 20)
		room := make(chan struct{}, 1)
		room <- struct{}{}
		st := newStripe(buf, room)
		one, two := st.newCell(buf.Data[:10]), st.newCell(buf.Data[10:2000])
		st.release()
		one.release()
		one.release()
		if abandoned {
			two.abandon()
		} else {
			if pool.TryAcquire(1) != nil {
				t.Error("the budget is back too early")
			}
			two.release()
		}
		if len(room) != 0 {
			t.Error("the room is not back")
		}
		again := pool.TryAcquire(1 << 20)
		if again == nil {
			t.Fatal("the budget is not back")
		}
		if abandoned {
			two.release() // Late, and without effect.
			if pool.TryAcquire(1) != nil {
				t.Error("the budget came back twice")
			}
		}
		again.Release()
	}
}

package refill

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

func TestOnlyTheRightCopyIsReadToItsEnd(t *testing.T) {
	const right = "the bytes of a layer"
	blob := &proto.Blob{Digest: digest.FromString(right).String(), Size: uint64(len(right))}
	for content, says := range map[string]string{
		right:                    "",
		right + " and much more": "",
		right[:5]:                "lacks the last 15 bytes",
		"":                       "lacks the last 20 bytes",
		strings.ToUpper(right):   "its bytes have the digest",
	} {
		checked, err := newCheckedReader(blob, iotest.OneByteReader(strings.NewReader(content)))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(checked)
		if says == "" && (err != nil || string(got) != right) || says != "" && (err == nil || !strings.Contains(err.Error(), says) || len(got) >= len(right)) {
			t.Errorf("of %q, %q was read: %v", content, got, err)
		}
	}
}

func TestSilentSourceIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := io.Pipe()
		go func() { _, _ = to.Write([]byte("x")) }()
		reader := watchPipe(from, to)
		<-time.After(10 * stallTimeout) // The reader's own pauses don't count.
		began := time.Now()
		if got, err := io.ReadAll(reader); string(got) != "x" || !errors.Is(err, errStalled) || time.Since(began) != stallTimeout {
			t.Errorf("%q was read in %s: %v", got, time.Since(began), err)
		}
	})
}

func TestCallEndsWithItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, stop := whileTrue(context.Background(), func() bool { return time.Since(began) < time.Hour })
		defer stop()
		if <-ctx.Done(); time.Since(began) != time.Hour {
			t.Errorf("it has ended after %s", time.Since(began))
		}
	})
}

func TestPanicOfASourceIsItsFailure(t *testing.T) {
	panics := 0
	r := &Refiller{OnPanic: func(*loop.Panic) { panics++ }}
	r.Add(Source{Name: Upstreams, Copy: func(context.Context, *proto.Blob, io.Writer) error { panic("an odd header") }})
	err := r.sources[0].Copy(t.Context(), &proto.Blob{}, io.Discard)
	if _, isPanic := errors.AsType[*loop.Panic](err); !isPanic || panics != 1 {
		t.Errorf("after %d panics, the source fails with %v", panics, err)
	}
}

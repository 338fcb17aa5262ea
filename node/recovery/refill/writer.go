package refill

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/push"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/recovery/verify"
	"github.com/atollregistry/atoll/proto"
)

// uploadRepository has the uploads of refills. No client can name it.
const uploadRepository = "_refill"

// writer stores blobs by the path of pushes.
type writer struct {
	Config
	turns   *limit.Limiter
	buffers sync.Pool
}

func newWriter(cfg Config) *writer {
	w := &writer{Config: cfg, turns: limit.New(2*workers+maxReceived, time.Minute, errBusy, limit.Metrics{})}
	w.buffers.New = func() any { return new(make([]byte, 256<<10)) }
	return w
}

// store gives a lost blob new shards, if the content matches its digest.
func (w *writer) store(ctx context.Context, source string, blob *proto.Blob, content io.Reader) error {
	checked, err := newCheckedReader(blob, content)
	if err != nil {
		return err
	}
	checked.watchdog = flow.NewWatchdog(nil, func() {
		stalled := &proto.TriedSource{Source: source, Node: w.Name, Failure: flow.ErrStandstill.Error()}
		_ = w.Store.NoteFailedRefill(ctx, blob.GetDigest(), []*proto.TriedSource{stalled}, false) // The attempt's end is noted too.
	})
	checked.watchdog.NoteProgress()
	defer checked.watchdog.Disarm()
	buffered := bufio.NewReader(checked)
	if _, err := buffered.Peek(1); err != nil { // Most sources fail at once, before any node has to open a file.
		return err
	}
	release, err := w.Blobs.Book(blob.GetSize())
	if err != nil {
		return fmt.Errorf("it has a copy, but %s: %w", metadata.NotStored, err)
	}
	defer release()
	receiver := push.NewReceiver(w.Store.AsRefill(source), unaskedBlobs{w.Blobs}, w.turns, &w.buffers, w.Log)
	if err := receiver.StoreBlob(ctx, uploadRepository, blob.GetDigest(), buffered); err != nil {
		return cmp.Or(checked.failure, fmt.Errorf("it has a copy, but %s: %w", metadata.NotStored, err))
	}
	w.Log.Info().Str("blob", blob.GetDigest()).Str("source", source).Msg("a lost blob was stored again")
	return w.Store.CatchUp(ctx)
}

type unaskedBlobs struct{ *blobstore.Store }

func (b unaskedBlobs) Append(ctx context.Context, from blobstore.Progress, r io.Reader, record func(context.Context, blobstore.Recorded) error) (
	blobstore.Progress, []*proto.Extent, uint64, error,
) {
	return b.AppendRefill(ctx, from, r, record)
}

// checkedReader reads no more than a blob's size, and its last bytes only if all match the digest. Shards of a wrong copy with the right
// size would be kept for the blob, one set for each attempt.
type checkedReader struct {
	content  io.Reader
	left     uint64
	digester *verify.Digester
	failure  error
	// watchdog may be nil.
	watchdog *flow.Watchdog
}

func newCheckedReader(blob *proto.Blob, content io.Reader) (*checkedReader, error) {
	digester, err := verify.NewDigester(blob.GetDigest())
	return &checkedReader{content: content, left: blob.GetSize(), digester: digester}, err
}

func (c *checkedReader) Read(p []byte) (int, error) {
	if c.failure != nil || c.left == 0 {
		return 0, cmp.Or(c.failure, io.EOF)
	}
	n, err := c.content.Read(p[:min(uint64(len(p)), c.left)])
	c.watchdog.NoteProgress()
	c.digester.Write(p[:n])
	c.left -= uint64(n)
	switch {
	case c.left == 0:
		c.failure = c.digester.Check()
	case errors.Is(err, io.EOF):
		c.failure = fmt.Errorf("its copy lacks the last %d bytes", c.left)
	default:
		c.failure = err
	}
	if c.failure != nil {
		return 0, c.failure
	}
	return n, nil
}

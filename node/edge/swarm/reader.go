package swarm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// maxBypasses bounds the readers that bypass the cache. Each has one frame in memory, and further ones wait.
	maxBypasses = 32
	// A range of up to shortBytes, such as the footer that a lazy pull reads first, waits only shortWait for the bytes
	// before it.
	shortBytes, shortWait = 1 << 20, 2 * time.Second
)

var errAhead = errors.New("a short range is far ahead of the download")

// Open returns a reader of a blob's bytes, which fetches what is missing. If the grant is not signed, it reads only from
// the disk. The reader must be closed, and is for one goroutine.
func (s *Store) Open(ctx context.Context, grant edgewire.Grant, offset, length uint64) (io.ReadCloser, error) {
	if offset > grant.Size || length > grant.Size-offset {
		return nil, fmt.Errorf("read %s: it has %d bytes, not %d from byte %d on", grant.Digest, grant.Size, length, offset)
	}
	s.offer(grant)
	return &reader{store: s, ctx: ctx, grant: grant, position: offset, end: offset + length, short: length <= shortBytes && offset >= shortBytes}, nil
}

// reader gives a client the content of frames.
type reader struct {
	store         *Store
	ctx           context.Context
	grant         edgewire.Grant
	position, end uint64
	short         bool
	// bypass brings frames from the cluster after the cache could not. unread is what is left of the last one's content.
	bypass *feed
	unread []byte
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if r.position == r.end {
		return 0, io.EOF
	}
	into := bytes.NewBuffer(p[:0])
	err := r.copySome(into, uint64(len(p)))
	return into.Len(), err
}

// WriteTo implements io.WriterTo.
func (r *reader) WriteTo(w io.Writer) (written int64, err error) {
	start := r.position
	for r.position < r.end && err == nil {
		err = r.copySome(w, contentBytes)
	}
	return int64(r.position - start), err
}

// copySome writes the next bytes, at most so many and from one frame.
func (r *reader) copySome(w io.Writer, most uint64) error {
	index, within := r.position/contentBytes, r.position%contentBytes
	if most = min(most, contentBytes-within, r.end-r.position); most == 0 {
		return nil
	}
	for tries := 0; r.bypass == nil; tries++ {
		err := errEvicted
		if tries < maxBegins {
			err = r.await(index)
		}
		if err == nil {
			n, err := r.copyHeld(w, index*frameBytes+within, most)
			if r.position += n; n > 0 || err != nil {
				return err
			}
		} else if err := r.beginBypass(err); err != nil {
			return fmt.Errorf("read %s: %w", r.grant.Digest, err)
		}
	}
	if len(r.unread) == 0 {
		frame, err := r.bypass.read(r.ctx, index)
		if err != nil {
			return fmt.Errorf("read %s: %w", r.grant.Digest, err)
		}
		r.unread, _ = splitFrame(frame[within:])
	}
	n, err := w.Write(r.unread[:most])
	r.position, r.unread = r.position+uint64(n), r.unread[n:]
	return err
}

// copyHeld copies from the disk. If that hangs, a reader that may fetch the blob begins to bypass it, and the others wait.
func (r *reader) copyHeld(w io.Writer, offset, most uint64) (uint64, error) {
	if r.grant.Signed == "" {
		return r.store.cache.CopyHeld(w, r.grant.Digest, offset, most)
	}
	n, err := r.store.copyOrGiveUp(w, r.grant.Digest, offset, most)
	if errors.Is(err, errHangs) {
		err = r.beginBypass(err)
	}
	return n, err
}

func (r *reader) await(index uint64) error {
	if !r.short {
		return r.store.await(r.ctx, r.grant, index)
	}
	ctx, cancel := context.WithTimeoutCause(r.ctx, shortWait, errAhead)
	defer cancel()
	return r.store.await(ctx, r.grant, index)
}

// beginBypass makes the reader go on without the cache. It returns why the cache has failed if that would not help.
func (r *reader) beginBypass(why error) error {
	if r.grant.Signed == "" || r.ctx.Err() != nil || errors.Is(why, errDropped) || errors.Is(why, errNoCluster) {
		return why
	}
	select {
	case r.store.bypasses <- struct{}{}:
	case <-r.ctx.Done():
		return context.Cause(r.ctx)
	}
	if !errors.Is(why, errAhead) {
		r.store.cfg.Log.Warn().Err(why).Str("blob", r.grant.Digest).Msg("passing a blob on from the cluster without keeping it")
	}
	r.bypass = r.store.newFeed(r.grant, false)
	return nil
}

// Close implements io.Closer. It may be called again.
func (r *reader) Close() error {
	if r.bypass != nil {
		r.bypass.close()
		r.bypass = nil
		<-r.store.bypasses
	}
	return nil
}

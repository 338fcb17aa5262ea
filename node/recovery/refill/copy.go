package refill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// This file takes a blob from one source, which may hang like a network mount.

const (
	// stallTimeout is how long a source may be silent.
	stallTimeout = 2 * time.Minute
	// maxCopies bounds the calls of one source's Copy on a node, including those that were given up and have not returned.
	maxCopies = 4 * workers
)

var errStalled = fmt.Errorf("%w, and it was given up after another", flow.ErrStandstill)

// refill stores a blob from a source as this node reaches it.
func (r *Refiller) refill(ctx context.Context, source Source, digest string) error {
	blob, err := r.Store.StoredBlob(ctx, digest)
	if err != nil {
		return err
	}
	if r.countCopy(source.Name, 1) > maxCopies {
		r.countCopy(source.Name, -1)
		return errStalled
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	from, to := io.Pipe()
	context.AfterFunc(ctx, func() { to.CloseWithError(ctx.Err()) })
	go func() { // ends with the source's answer
		defer r.countCopy(source.Name, -1)
		to.CloseWithError(source.Copy(ctx, blob, to))
	}()
	return r.writer.store(ctx, source.Name, blob, watchPipe(from, to))
}

func (r *Refiller) countCopy(source string, more int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copying[source] += more
	return r.copying[source]
}

// watchPipe returns a reader that breaks the pipe if a Read takes too long.
func watchPipe(from *io.PipeReader, to *io.PipeWriter) io.Reader {
	watchdog := flow.NewWatchdog(nil, func() { to.CloseWithError(errStalled) })
	return watchdog.WatchReads(from, stallTimeout)
}

// whileTrue returns a context that ends within a second once a condition does not hold.
func whileTrue(ctx context.Context, holds func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	stopWatching := loop.Start(ctx, func(ctx context.Context) {
		for holds() && loop.Sleep(ctx, time.Second) == nil {
			continue
		}
		cancel()
	})
	return ctx, stopWatching
}

// Opener opens a blob somewhere.
type Opener func(ctx context.Context, digest string) (io.ReadCloser, error)

// Copy is a Source's Copy.
func (open Opener) Copy(ctx context.Context, blob *proto.Blob, to io.Writer) error {
	content, err := open(ctx, blob.GetDigest())
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(to, content)
	return err
}

const (
	// maxRepositories bounds the repositories of a blob that are looked at, and maxAsked those for which another registry is asked.
	maxRepositories = 1000
	maxAsked        = 5
)

// ByRepository returns an Opener that tries the blob's repositories. open fails with errors.ErrUnsupported for those that have no origin.
func (r *Refiller) ByRepository(open func(ctx context.Context, repository, digest string) (io.ReadCloser, error)) Opener {
	return func(ctx context.Context, digest string) (io.ReadCloser, error) {
		repositories, _, err := r.Store.BlobRepositories(ctx, digest, "", maxRepositories)
		if err != nil {
			return nil, err
		}
		failure, asked := errors.ErrUnsupported, 0
		for _, repository := range repositories {
			content, err := open(ctx, repository, digest)
			if errors.Is(err, errors.ErrUnsupported) {
				continue
			}
			if err == nil {
				return content, nil
			}
			failure = err
			asked++
			if asked == maxAsked {
				break
			}
		}
		return nil, failure
	}
}

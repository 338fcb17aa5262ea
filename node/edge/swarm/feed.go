package swarm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// A feed leaves its swarm for the cluster if it has spent maxStreams or starveTime on one frame.
	maxStreams = 32
	starveTime = 2 * time.Minute
	// clusterAttempts is how often the cluster is asked for one frame.
	clusterAttempts = 8
)

var (
	// A sender may be silent for so long. Each time that one was, the feed becomes more patient: the cause may be the network.
	neighbourPatience = loop.Backoff{First: 2 * time.Second, Max: 8 * time.Second}
	clusterPatience   = loop.Backoff{First: 10 * time.Second, Max: 40 * time.Second}

	retryPause = loop.Backoff{First: 100 * time.Millisecond, Max: 2 * time.Second}
)

var errNoCluster = errors.New("the cluster does not send the blob")

// feed gets a blob's frames from one sender after the other. It is for one goroutine.
type feed struct {
	store *Store
	grant edgewire.Grant
	// guide is nil if the feed reads only from the cluster.
	guide    *guide
	stream   *stream
	assembly *assembly
	silences int
}

// newFeed returns a feed, which may take part in the blob's swarm if shared is set.
func (s *Store) newFeed(grant edgewire.Grant, shared bool) *feed {
	f := &feed{store: s, grant: grant, assembly: newAssembly(blobOf(grant), s.isSigned)}
	if shared && s.shares(grant) {
		f.guide = &guide{store: s, grant: grant, urgent: make(chan struct{}, 1), reporting: make(chan struct{}, 1)}
	}
	return f
}

// isSigned reports whether the cluster has signed a statement about a frame.
func (s *Store) isSigned(statement, signature []byte) bool {
	return s.cfg.Client.IsSigned(purposeFrame, statement, signature)
}

// read returns a verified frame, which is valid until the next call. All calls must have the same context.
func (f *feed) read(ctx context.Context, index uint64) ([]byte, error) {
	f.assembly.begin(index)
	if f.guide != nil {
		f.guide.advance(ctx, index)
		defer f.guide.awaited.Store(nil)
	}
	began := time.Now()
	for streams, attempts := 1, 0; ; streams++ {
		if f.stream == nil || f.stream.next != index {
			f.open(ctx)
		}
		parent := f.stream.from.Parent
		err := f.readStream()
		if err == nil {
			return f.assembly.frame, nil
		}
		f.closeStream()
		if errors.Is(err, errSilent) {
			f.silences++
		}
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case isRefusal(err):
			return nil, err
		case f.guide != nil && (streams >= maxStreams || time.Since(began) >= starveTime):
			f.store.cfg.Log.Warn().Err(err).Str("blob", f.grant.Digest).Msg("no neighbour delivers; fetching the rest from the cluster")
			f.close()
		case errors.Is(err, errReassigned), errors.Is(err, errDetour):
		case errors.Is(err, errExpired):
			f.guide.await(f.guide.ask(parent, ""))
		case parent.ID != "":
			f.guide.await(f.guide.replace(parent, err))
		default:
			if attempts++; attempts == clusterAttempts {
				return nil, fmt.Errorf("%w: %w", errNoCluster, err)
			}
			_ = loop.Sleep(ctx, retryPause.After(attempts)) // The next attempt notices if ctx has ended.
		}
	}
}

// readStream reads the next frame, and records what that shows about the sender.
func (f *feed) readStream() error {
	s := f.stream
	if f.guide != nil {
		f.guide.awaited.Store(s)
		f.guide.cutIfOutdated(s)
	}
	err := s.read(f.assembly)
	switch {
	case errors.Is(err, errReassigned):
	case !s.isFromNeighbour():
		if err != nil && s.accepted && !errors.Is(err, context.Canceled) {
			f.store.cfg.Client.MoveOn(s.toCluster)
		}
	case err == nil:
		f.guide.answering.Store(s.from.Parent)
	default:
		f.guide.answering.Store(chain.Parent{})
		if !s.accepted {
			f.store.noteUnreachable(s.from.Parent)
		}
	}
	return err
}

// isRefusal reports whether the cluster has said that this edge may not have the blob.
func isRefusal(err error) bool {
	refused, ok := errors.AsType[*api.Error](err)
	return ok && slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, refused.Status)
}

// open replaces the stream by one from the current parent, which goes on with the parts that are missing.
func (f *feed) open(ctx context.Context) {
	f.closeStream()
	f.stream = &stream{store: f.store, grant: f.grant, next: f.assembly.index, heldParts: f.assembly.held()}
	f.stream.ctx, f.stream.cut = context.WithCancelCause(ctx)
	if f.guide != nil {
		f.stream.from = f.guide.sender()
		f.stream.parts = true
	}
	patience := clusterPatience
	if f.stream.isFromNeighbour() {
		patience = neighbourPatience
	}
	f.stream.patience = patience.After(f.silences + 1)
}

func (f *feed) closeStream() {
	if f.stream != nil {
		f.stream.close()
		f.stream = nil
	}
}

// close ends the stream and leaves the swarm. A later read goes to the cluster.
func (f *feed) close() {
	f.closeStream()
	if f.guide != nil {
		f.guide.close()
		f.guide = nil
	}
}

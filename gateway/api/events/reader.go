package events

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// changesAtOnce is how many changes a reader has in memory.
	changesAtOnce = 500
	// lookPause is the least time between two looks for changes. On a busy cluster a reader gets several at once.
	lookPause = 100 * time.Millisecond
	// beat is the time after which a silent reader is told how far it has come. Proxies cut connections on which nothing
	// has come for 30 s or more.
	beat = 15 * time.Second
)

// reader is somebody who reads the feed. Between two looks it holds nothing of the state, so it may be slow.
//
// A node that is cut off from the others sees no new changes, and must not let a reader believe that there are none. So
// with each beat it asks the cluster whether it has everything: a cursor that comes without an event says that all that was
// acknowledged until the beat has been sent. If the node can't know that, the stream ends.
type reader struct {
	*Events
	repositories policy.Repositories
	// feed goes further back than the shared one if they are of one project, and another has flooded the record.
	feed    metadata.Feed
	actions WithActions
	follow  bool
	// at is the place up to which the reader has everything.
	at metadata.ChangePlace
}

// run sends events until the reader has all, or, if it follows, until it goes, its login ends, or the node stops.
func (r *reader) run(ctx context.Context, out *stream) {
	if r.follow {
		out.mark(r.cursor()) // It may be cut off before the first event.
		defer context.AfterFunc(r.ending, out.hurry)()
	}
	beats := time.NewTicker(r.beat)
	defer beats.Stop()
	for {
		more := r.store.MoreChanges()
		if !r.tell(ctx, out, r.sendAll(ctx, out)) {
			return
		}
		if !r.follow || r.ending.Err() != nil {
			break
		}
		if loop.Sleep(ctx, lookPause) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-more:
		case <-r.ending.Done():
		case <-beats.C:
			if !r.tell(ctx, out, r.confirm(ctx, out)) {
				return
			}
		}
	}
	out.mark(r.cursor())
	_ = out.flush() // nothing follows
}

func (r *reader) cursor() string { return formatCursor(r.store.ClusterID(), r.at) }

// sendAll sends what this node has applied. Rights count as they are now, which is not before any of these changes.
func (r *reader) sendAll(ctx context.Context, out *stream) error {
	for more := true; more; {
		var changes []*told
		var err error
		from := r.at
		if changes, r.at, more, err = r.changesAfter(r.feed, from); err != nil {
			return err
		}
		if from.Before(r.promotion()) { // Checked after the read, which may have passed one.
			return metadata.ErrChangesDropped
		}
		wanted := slices.DeleteFunc(slices.Clone(changes), func(change *told) bool {
			return !r.actions.wants(change.RecordedChange) || !r.repositories.HasAll(metadata.ChangeScope(change.Change))
		})
		if len(wanted) > 0 {
			if ctx, err = api.Renew(ctx); err != nil {
				return err
			}
		}
		sees := r.api.ChangeFilter(ctx)
		for _, change := range wanted {
			if !sees(change.RecordedChange) {
				continue
			}
			r.write(change)
			if r.hidesPlaces(ctx, change.RecordedChange) { // Other readers share the line.
				change = &told{cursor: change.cursor, line: encode(r.eventFor(ctx, change.RecordedChange))}
			}
			out.event(change)
		}
		if err := out.flush(); err != nil {
			return err
		}
		if r.follow && r.ending.Err() != nil {
			break // The rest is for another node.
		}
	}
	return nil
}

// confirm tells the reader that it has everything that was acknowledged so far.
func (r *reader) confirm(ctx context.Context, out *stream) error {
	ctx, err := api.Renew(ctx)
	if err != nil {
		return err
	}
	if err := r.store.CatchUp(metadata.WithBarrier(ctx)); err != nil { // not that of the request, which is long past
		return err
	}
	if err := r.sendAll(ctx, out); err != nil {
		return err
	}
	out.mark(r.cursor())
	return out.flush()
}

// tell ends the stream with an error, if there is one, and reports whether it goes on.
func (r *reader) tell(ctx context.Context, out *stream, err error) (goesOn bool) {
	if err == nil {
		return true
	}
	if out.err != nil || ctx.Err() != nil {
		return false // it has gone
	}
	refused := api.ErrorOf(r.explain(err))
	if refused == nil {
		refused = &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "this node can't go on, but others may: " + err.Error()}
	}
	out.fail(refused)
	_ = out.flush() // nothing follows
	return false
}

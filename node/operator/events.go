package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// EventQuery says which events somebody wants.
type EventQuery struct {
	// After is a cursor, or now; empty for all events on record.
	After string
	// Repository is a name or a pattern; empty for all.
	Repository string
	// Actions are those of events.Event; none for all.
	Actions []string
	// Follow goes on with events as they come.
	Follow bool
}

// silence is how long a feed can be silent before its node counts as gone: three of its beats.
const silence = 45 * time.Second

var errSilent = fmt.Errorf("nothing has come for %s", silence)

// ReadEvents calls tell for each line of a feed, and keeps the cursor in query.After. A line without an action only has the
// cursor. ReadEvents returns nil when the feed has ended in order, which it may do at any time if it is followed. An
// *api.Error says why it can't go on there.
func ReadEvents(ctx context.Context, where string, query *EventQuery, tell func(event events.Event, line []byte) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silent := time.AfterFunc(silence, func() { cancel(errSilent) })
	defer silent.Stop()
	feed, err := openEvents(ctx, where, query)
	if err != nil {
		return err
	}
	defer feed.Close()
	for line, err := range events.Lines(feed) {
		if err != nil {
			return fmt.Errorf("read events of %s: %w", where, errors.Join(err, context.Cause(ctx)))
		}
		silent.Reset(silence)
		if err := tell(line.Event, line.JSON); err != nil {
			return err
		}
		query.After = line.Cursor
	}
	return nil
}

func openEvents(ctx context.Context, where string, query *EventQuery) (io.ReadCloser, error) {
	in := events.ReadEventsInput{
		After: query.After, Repository: query.Repository, Follow: query.Follow,
		Action: query.Actions,
	}
	path := events.ReadEvents.Request(in).Target()
	if remote.IsServer(where) {
		return remote.Open(ctx, where, path)
	}
	return socket.Open(ctx, where, http.MethodGet, api.Prefix+path, nil)
}

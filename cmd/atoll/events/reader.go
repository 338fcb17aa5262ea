package events

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/node/operator"
)

// Pauses between two attempts to go on after a break.
const (
	minPause = 100 * time.Millisecond
	maxPause = 5 * time.Second
)

// reader reads the feed, and goes on after breaks.
type reader struct {
	data       string
	query      *operator.EventQuery
	out, notes io.Writer
	show       func(w io.Writer, event events.Event, line []byte) error

	// connected is set once anything has come since the last break.
	connected bool
	// failed is why an event could not be shown.
	failed error
}

func (r *reader) run(ctx context.Context) error {
	hasBegun, told := false, false
	retries := loop.Backoff{First: minPause, Max: maxPause}
	for pause := minPause; ; pause = retries.Next(pause) {
		r.connected = false
		_, err := cli.Ask(r.data, func(where string) (struct{}, error) {
			return struct{}{}, operator.ReadEvents(ctx, where, r.query, r.tell)
		})
		hasBegun = hasBegun || r.connected
		switch {
		case r.failed != nil:
			return r.failed
		case ctx.Err() != nil && r.query.Follow, err == nil && !r.query.Follow:
			return nil
		case err != nil && (!hasBegun || isFinal(err) || !r.query.Follow && pause == maxPause):
			return err
		case r.connected:
			pause, told = minPause, false
		}
		if err != nil && !told {
			told = true
			fmt.Fprintf(r.notes, "atoll: %v; trying again\n", err)
		}
		if loop.Sleep(ctx, pause) != nil {
			if r.query.Follow {
				return nil
			}
			return err
		}
	}
}

func (r *reader) tell(event events.Event, line []byte) error {
	r.connected = true
	if event.Action == "" {
		return nil
	}
	r.failed = r.show(r.out, event, line)
	return r.failed
}

// isFinal reports whether every other attempt would fail in the same way.
func isFinal(err error) bool {
	return api.StatusOf(err) < http.StatusInternalServerError
}

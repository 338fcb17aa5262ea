package events

import (
	"context"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// fromNow is the cursor of who wants nothing that is over.
const fromNow = "now"

// ReadEventsInput says which events somebody wants.
type ReadEventsInput struct {
	After string `query:"after" doc:"The cursor of the last event that you have, or now. Without it, the feed begins with the oldest stored event."`
	// LastEventID is what browsers send when they come back.
	LastEventID string `header:"Last-Event-ID" doc:"Counts instead of after."`
	Repository  string `query:"repository" doc:"Only events of this repository, or of those that match a pattern like team/**."`
	WithActions
	Follow bool `query:"follow" doc:"Keep sending new events as they happen."`
}

func (e *Events) readFeed(ctx context.Context, in *ReadEventsInput) (*huma.StreamResponse, error) {
	r := &reader{Events: e, actions: in.WithActions, follow: in.Follow}
	var err error
	if r.repositories, err = policy.ParseRepositories(in.Repository); err != nil {
		return nil, api.Invalid("%v", err)
	}
	leave, err := e.places.enter(ctx)
	if err != nil {
		return nil, err
	}
	if in.LastEventID != "" {
		in.After = in.LastEventID
	}
	if r.at, err = e.begin(ctx, in.After); err != nil {
		leave()
		return nil, err
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		defer leave()
		request, w := humago.Unwrap(c)
		r.run(ctx, newStream(w, request))
	}}, nil
}

// begin returns the place where a cursor goes on, once this node has everything that was acknowledged before.
func (e *Events) begin(ctx context.Context, cursor string) (at metadata.ChangePlace, err error) {
	if err := e.store.CatchUp(ctx); err != nil {
		return at, err
	}
	switch cursor {
	case "":
		at, err = e.store.OldestPlace()
	case fromNow:
		at = e.store.NewestPlace()
	default:
		place, own, ok := parseCursor(e.store.ClusterID(), cursor)
		if !ok {
			return at, api.Invalid("after is not a cursor: give the cursor of an event, or now")
		}
		if !own {
			return at, e.explain(metadata.ErrChangesDropped)
		}
		at = place
	}
	if err == nil {
		_, _, _, err = e.store.ChangesAfter(at, 1)
	}
	return at, e.explain(err)
}

// explain says what the API's frame does not know of errors.
func (e *Events) explain(err error) error {
	if !errors.Is(err, metadata.ErrChangesDropped) {
		return err
	}
	oldest, err := e.store.OldestPlace()
	if err != nil {
		return err
	}
	cursor := formatCursor(e.store.ClusterID(), oldest)
	return &api.Error{
		Status: http.StatusGone, Code: "cursor_gone", Oldest: cursor,
		Message: "events after this cursor are gone, or it is of another cluster: look at what there is now, and go on with the oldest cursor, " + cursor,
	}
}

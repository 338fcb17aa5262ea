package events

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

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
	if r.repositories, err = policy.ParseRepositories(e.api.WithProject(ctx, e.store, in.Repository)); err != nil {
		return nil, api.Invalid("%v", err)
	}
	project := policy.ProjectName(in.Repository)
	if strings.Contains(project, "*") {
		project = ""
	}
	r.feed = e.store.FeedFor(project)
	place, err := e.places.AcquireWithin(ctx, 1, 0)
	if err != nil {
		return nil, errTooManyReaders
	}
	in.After = cmp.Or(in.LastEventID, in.After)
	if r.at, err = r.begin(ctx, in.After); err != nil {
		place.Release()
		return nil, err
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		defer place.Release()
		request, w := humago.Unwrap(c)
		r.run(ctx, newStream(w, request))
	}}, nil
}

// begin returns the place where a cursor goes on, once this node has everything that was acknowledged before.
func (r *reader) begin(ctx context.Context, cursor string) (at metadata.ChangePlace, err error) {
	if err := r.store.CatchUp(ctx); err != nil {
		return at, err
	}
	switch cursor {
	case "":
		at, err = r.oldest()
	case fromNow:
		at = r.store.NewestPlace()
	default:
		place, own, ok := parseCursor(r.store.ClusterID(), cursor)
		if !ok {
			return at, api.Invalid("after is not a cursor: give the cursor of an event, or now")
		}
		if !own || place.Before(r.promotion()) {
			return at, r.explain(metadata.ErrChangesDropped)
		}
		at = place
	}
	if err == nil {
		_, _, _, err = r.feed.ChangesAfter(at, 1)
	}
	return at, r.explain(err)
}

// promotion returns the place at which this site last became the primary. The feed lacks what the other site did before that.
func (r *reader) promotion() metadata.ChangePlace {
	return metadata.ChangePlace{LogIndex: r.store.LocalSite().GetPromotion().GetLogIndex()}
}

// oldest returns the place after which the feed has no gap.
func (r *reader) oldest() (metadata.ChangePlace, error) {
	bounds, err := r.feed.Bounds()
	if promotion := r.promotion(); bounds.Dropped.Before(promotion) {
		return promotion, err
	}
	return bounds.Dropped, err
}

// explain says what the API's frame does not know of errors.
func (r *reader) explain(err error) error {
	if !errors.Is(err, metadata.ErrChangesDropped) {
		return err
	}
	oldest, err := r.oldest()
	if err != nil {
		return err
	}
	cursor := formatCursor(r.store.ClusterID(), oldest)
	return &api.Error{
		Status: http.StatusGone, Code: "cursor_gone", Oldest: cursor,
		Message: "events after this cursor are gone or happened at another site, or it is of another cluster: " +
			"look at what there is now, and go on with the oldest cursor, " + cursor,
	}
}

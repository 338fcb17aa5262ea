package mirror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// notAtoll stands for the cluster of a source that has no feed.
	notAtoll = "none"
	noEvents = "the source has no events, which only atoll has: let its proxy pass /api/v1/events, or turn on-change off"

	tagMoved, manifestPushed = "tag_moved", "manifest_pushed"
)

var (
	errNoFeed     = errors.New("the answer is no feed of events")
	errCursorGone = errors.New("the source no longer has the events that are next")
)

// feed is where a source has its events, if it is atoll.
type feed struct {
	url string
	do  func(*http.Request) (*http.Response, error)
}

// now tells the source's cluster from others, and returns the cursor of this moment; none if the source is notAtoll.
func (f feed) now(ctx context.Context) (cluster, cursor string, err error) {
	err = f.read(ctx, url.Values{"after": {"now"}}, func(event events.Event) bool {
		cursor = event.Cursor
		return false
	})
	switch {
	case err != nil && !errors.Is(err, errNoFeed) && !errors.Is(err, errCursorGone):
		return "", "", fmt.Errorf("ask the source which cluster it is: %w", err)
	case cursor == "":
		return notAtoll, "", nil
	}
	return events.ClusterOf(cursor), cursor, nil
}

// follow is read for the pushes after a cursor, as they come.
func (f feed) follow(ctx context.Context, cursor string, tell func(events.Event) bool) error {
	return f.read(ctx, url.Values{"after": {cursor}, "follow": {"true"}, "action": {tagMoved, manifestPushed}}, tell)
}

// read calls tell for each line, until that returns false or the feed ends. A line may have a cursor alone.
func (f feed) read(ctx context.Context, query url.Values, tell func(events.Event) bool) error {
	source := client.Client{Name: "the source", Base: f.url + api.Prefix, Transport: f.send, Explain: explainFeed}
	answer, err := source.Open(ctx, http.MethodGet, "/events?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.Header.Get("Content-Type") != "application/x-ndjson" {
		return errNoFeed
	}
	for line, err := range events.Lines(answer.Body) {
		switch said, isSaid := errors.AsType[*api.Error](err); {
		case isSaid:
			return feedError(said.Status)
		case err != nil && line.JSON == nil:
			return errors.New(outbound.Explain(err))
		case err != nil, events.ClusterOf(line.Cursor) == "":
			return errors.New("the feed has a line that is no event")
		case !tell(line.Event):
			return nil
		}
	}
	return nil
}

func (f feed) send(request *http.Request) (*http.Response, error) {
	answer, err := f.do(request)
	if status := outbound.Status(err); status != 0 {
		return nil, feedError(status)
	}
	if err != nil {
		return nil, errors.New(outbound.Explain(err))
	}
	return answer, nil
}

func explainFeed(f client.Failure) error {
	if said := f.Said; said != nil && said.Status == f.StatusCode && (said.Code == "unauthenticated" || said.Code == "denied") {
		return errors.New(said.Message) // It is atoll, and must not pass for another registry.
	}
	return feedError(f.StatusCode)
}

func feedError(status int) error {
	switch {
	case status == http.StatusGone:
		return errCursorGone
	case status == http.StatusTooManyRequests || status >= http.StatusInternalServerError:
		return fmt.Errorf("%d %s", status, http.StatusText(status))
	}
	return fmt.Errorf("%w: %d %s", errNoFeed, status, http.StatusText(status))
}

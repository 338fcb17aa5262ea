package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
)

// eventsOf is where a page hears of changes in a repository, or in all, from now on. Ask before the page is made, so that it misses none.
// It is empty while nobody writes changes down.
func (p *Pages) eventsOf(r *http.Request, repository string) string {
	var now events.Event
	if err := p.call(r, events.ReadEvents, events.ReadEventsInput{After: "now"}, &now); err != nil {
		return ""
	}
	in := events.ReadEventsInput{
		Follow: true, After: now.Cursor, Repository: repository,
		Action: []string{"repository_deleted", "tag_deleted", "tag_moved"},
	}
	return ".." + api.Prefix + events.ReadEvents.Request(in).Target()
}

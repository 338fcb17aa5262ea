package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
)

// eventsOf is where a page hears of changes in a repository, or in all, from now on. Ask before the page is made, so that it misses none.
// It is empty while nobody writes changes down.
func (p *Pages) eventsOf(r *http.Request, repository string) string {
	var now struct {
		Cursor string `json:"cursor"`
	}
	if err := p.ask(r, http.MethodGet, "/events?after=now", nil, &now); err != nil {
		return ""
	}
	return ".." + api.Prefix + query("/events", "follow", "true", "after", now.Cursor, "repository", repository,
		"action", "repository_deleted", "action", "tag_deleted", "action", "tag_moved")
}

package web

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// change is one entry of the cluster's record of changes.
type change struct {
	Time       time.Time `json:"time"`
	Action     string    `json:"action"`
	Repository string    `json:"repository"`
	Tag        string    `json:"tag"`
	OldDigest  string    `json:"old_digest"`
	NewDigest  string    `json:"new_digest"`
	Account    string    `json:"account"`
	Cause      string    `json:"cause"`
}

// Did says what was done, in a word.
func (c change) Did() string {
	switch c.Cause {
	case "restore":
		return "restored"
	case "retention":
		return "expired"
	}
	return verbs[c.Action]
}

const (
	didPush   = "pushed"
	didDelete = "deleted"
)

// verbs are what changes mean to people. Others come with one of these, or are the cluster's own.
var verbs = map[string]string{"tag_moved": didPush, "tag_deleted": didDelete, "repository_deleted": didDelete}

// changesLike is a question about changes, with the actions that mean something to people.
func changesLike(path string, pairs ...string) string {
	for _, action := range slices.Sorted(maps.Keys(verbs)) {
		pairs = append(pairs, "action", action)
	}
	return query(path, pairs...)
}

// eventsOf is where a page hears of changes in a repository, or in all, from now on. Ask before the page is made, so that it misses none.
// It is empty while nobody writes changes down.
func (p *Pages) eventsOf(r *http.Request, repository string) string {
	var now struct {
		Cursor string `json:"cursor"`
	}
	if err := p.ask(r, http.MethodGet, "/events?after=now", nil, &now); err != nil {
		return ""
	}
	return ".." + api.Prefix + changesLike("/events", "follow", "true", "after", now.Cursor, "repository", repository)
}

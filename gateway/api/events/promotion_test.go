package events

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/proto"
)

func TestNoCursorPassesAPromotion(t *testing.T) {
	r := open(t)
	become := func(role proto.SiteRole) {
		site := &proto.Site{Revision: r.store.LocalSite().GetRevision(), Role: role}
		r.must(r.store.PutSite(t.Context(), &proto.PutSite{Site: site}))
	}
	r.push("team/app", "before", "1")
	s := r.serve(root)
	following := s.follow("action", "tag_moved")
	following.expect("tag_moved team/app:before")
	before := following.cursor

	become(proto.SiteRole_SITE_ROLE_STANDBY)
	var between Event
	r.must(json.Unmarshal(r.ask(root, "/events", "after", before).Body.Bytes(), &between))
	become(proto.SiteRole_SITE_ROLE_PRIMARY)
	r.push("team/app", "after", "2")

	following.expect("cursor_gone")
	for _, cursor := range []string{before, between.Cursor} {
		answer := r.ask(root, "/events", "after", cursor)
		if answer.Code != http.StatusGone {
			t.Fatalf("after %q: %d %s", cursor, answer.Code, answer.Body)
		}
		var gone api.Error
		r.must(json.Unmarshal(answer.Body.Bytes(), &gone))
		s.follow("action", "tag_moved", "after", gone.Oldest).expect("tag_moved team/app:after")
	}
	s.follow("action", "tag_moved").expect("tag_moved team/app:after")
}

package backup

import (
	"strings"
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestOwnProjectIsCompared(t *testing.T) {
	type members = []struct{ Subject, Role string }
	theirs := &atoll.Project{
		Name: "pay", CreatedUnixMs: 5, Visibility: atoll.Visibility_VISIBILITY_INTERNAL,
		Members: []*atoll.Member{{Subject: "user:lea", Role: atoll.Role_ROLE_DEVELOPER}},
	}
	lea := members{{"user:lea", "developer"}}
	for name, c := range map[string]struct {
		own                ownProject
		theirs             *atoll.Project
		warning, objection string
	}{
		"equal":               {own: ownProject{Visibility: "internal", Members: lea}, theirs: theirs},
		"resumed and changed": {own: ownProject{Visibility: "public", SelfService: true, Created: time.UnixMilli(5)}, theirs: theirs},
		"narrower":            {own: ownProject{Visibility: "private", Members: lea}, theirs: theirs, warning: "differ"},
		"other rules":         {own: ownProject{Visibility: "internal", Members: lea, Rules: "{}"}, theirs: theirs, warning: "differ"},
		"a higher role":       {own: ownProject{Visibility: "internal", Members: members{{"user:lea", "owner"}}}, theirs: theirs, objection: "user:lea as owner"},
		"over loose images":   {own: ownProject{Visibility: "public"}, warning: "which is public"},
		"a user's":            {own: ownProject{Visibility: "private", SelfService: true}, objection: "a user"},
	} {
		has := func(text, part string) bool { return (text == "") == (part == "") && strings.Contains(text, part) }
		if warning, objection := c.own.compare(c.theirs); !has(warning, c.warning) || !has(objection, c.objection) {
			t.Errorf("%s: warning %q, objection %q", name, warning, objection)
		}
	}
}

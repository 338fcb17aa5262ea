package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/permissions"
)

// accessView is the page about who has access to a repository or a project.
type accessView struct {
	Asked  string
	Access *permissions.Access
}

// ownPermissions is the part of the page about oneself that says what one may do.
type ownPermissions struct {
	permissions.OwnPermissions
	// Asked is a repository that was asked about, and Check the answer.
	Asked string
	Check *access.PolicyCheck
}

func (p *Pages) showGroups(w http.ResponseWriter, r *http.Request) {
	var groups api.List[permissions.Group]
	err := p.call(r, permissions.ListGroups, api.Page{After: r.URL.Query().Get("after")}, &groups)
	p.showUnless(w, r, err, "groups", view{Title: "Groups", Section: "access", Page: groups}, nil)
}

func (p *Pages) showAccess(w http.ResponseWriter, r *http.Request) {
	shown := accessView{Asked: r.URL.Query().Get("repository")}
	v := view{Title: "Who has access", Section: "home"}
	var fault error
	if shown.Asked != "" {
		in := permissions.GetAccessInput{Repository: shown.Asked, After: r.URL.Query().Get("after")}
		shown.Access, fault = p.fetch(r, permissions.GetAccess, in)
	}
	if shown.Access != nil {
		v.Title += " to " + shown.Access.Repositories
	}
	v.Page = shown
	p.showAfter(w, r, "access-to", v, fault)
}

// checkOwn answers the question in the page's address, if it has one.
func (p *Pages) checkOwn(r *http.Request, own *ownPermissions) (err error) {
	if own.Asked = r.URL.Query().Get("repository"); own.Asked == "" {
		return nil
	}
	own.Check, err = p.fetch(r, access.CheckOwnPermissions, access.CheckOwnPermissionsInput{Repository: own.Asked})
	return err
}

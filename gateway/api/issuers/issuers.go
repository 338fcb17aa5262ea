// Package issuers is the part of the API about the Kubernetes clusters and CI services whose workloads log in with their own tokens.
package issuers

import (
	"context"
	"net/http"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Keeper keeps the issuers' keys up to date.
type Keeper interface {
	// Check says what is wrong with an issuer at this node, and Doubts what may be. Neither connects to it.
	Check(*proto.Issuer) error
	Doubts(*proto.Issuer) []string
	// Fetch returns the keys at an issuer's URL.
	Fetch(context.Context, *proto.Issuer) ([]*proto.IssuerKey, error)
	// Problem says why an issuer's keys are not up to date, or don't count; empty if they are.
	Problem(name string) string
}

// Issuer is a Kubernetes cluster or a CI service.
type Issuer struct {
	Name      string   `json:"name" doc:"With a colon, it precedes the names of its workloads and their groups."`
	Kind      string   `json:"kind" enum:"kubernetes,github,gitlab"`
	Audience  string   `json:"audience"`
	Require   []string `json:"require,omitempty"`
	LoginLife string   `json:"login_life,omitempty"`
	URL       string   `json:"url,omitempty" doc:"Where its keys are fetched. Absent for fixed keys."`
	KeyIDs    []string `json:"key_ids" doc:"The keys that count now."`
	Group     string   `json:"group" doc:"How to name a team of its workloads, like group:prod:NAMESPACE."`
	Problem   string   `json:"problem,omitempty" doc:"What is wrong with it, as the answering node sees it."`
	Warnings  []string `json:"warnings,omitempty"`
}

// NamedIssuer has a request name an issuer.
type NamedIssuer struct {
	Name string `path:"name" maxLength:"64"`
}

// NewIssuer is an issuer to add.
type NewIssuer struct {
	Name string `json:"name" maxLength:"64" doc:"What rules and members call it, like prod."`
	IssuerSettings
}

// ChangeIssuerInput is the input of ChangeIssuer.
type ChangeIssuerInput struct {
	Name string `path:"name" maxLength:"64"`
	Body IssuerSettings
}

// The routes about issuers.
var (
	ListIssuers = api.Op[api.Page, api.List[Issuer]]{ID: "listIssuers", Method: "GET", Path: "/issuers", Needs: api.NeedsOperate,
		Summary: "The issuers of workloads' tokens, by name."}
	GetIssuer = api.Op[NamedIssuer, Issuer]{ID: "getIssuer", Method: "GET", Path: "/issuers/{name}", Needs: api.NeedsOperate,
		Summary: "One issuer."}
	AddIssuer = api.Op[api.Body[NewIssuer], Issuer]{ID: "addIssuer", Method: "POST", Path: "/issuers", Needs: api.NeedsOperate,
		Audit: "issuer add", Summary: "Add an issuer. With a URL, its keys are fetched first."}
	ChangeIssuer = api.Op[ChangeIssuerInput, Issuer]{ID: "changeIssuer", Method: "PATCH", Path: "/issuers/{name}", Needs: api.NeedsOperate,
		Audit: "issuer change", Summary: "Replace the given parts of an issuer. If nothing differs, fetch its keys."}
	RemoveIssuer = api.Op[NamedIssuer, Issuer]{ID: "removeIssuer", Method: "DELETE", Path: "/issuers/{name}", Needs: api.NeedsOperate,
		Audit: "issuer remove", Summary: "Remove an issuer. The logins of its workloads end at once."}
)

type routes struct {
	store  *metadata.Store
	keeper Keeper
	api    *api.API
}

// Register adds the routes to the API.
func Register(g api.Group, store *metadata.Store, keeper Keeper) {
	r := routes{store, keeper, g.API}
	ListIssuers.Handle(g, r.list)
	GetIssuer.Handle(g, r.get)
	AddIssuer.Handle(g, r.add)
	ChangeIssuer.Handle(g, r.change)
	RemoveIssuer.Handle(g, r.remove)
}

func (r routes) list(ctx context.Context, page *api.Page) (api.List[Issuer], error) {
	if err := r.store.CatchUpForContent(ctx); err != nil {
		return api.List[Issuer]{}, err
	}
	return api.PageOf(*page, r.store.LocalIssuers(), (*proto.Issuer).GetName, func(record *proto.Issuer) (Issuer, error) { return r.show(record), nil })
}

func (r routes) get(ctx context.Context, in *NamedIssuer) (Issuer, error) {
	record, err := r.find(ctx, in.Name)
	return r.show(record), err
}

func (r routes) find(ctx context.Context, name string) (*proto.Issuer, error) {
	if err := r.store.CatchUp(ctx); err != nil {
		return nil, err
	}
	record := r.store.LocalIssuer(name)
	if record == nil {
		return nil, &api.Error{Status: http.StatusNotFound, Code: "issuer_unknown", Message: "there is no issuer " + name + ": see the list of issuers"}
	}
	return record, nil
}

var teamNames = map[string]string{login.Kubernetes: "NAMESPACE", login.GitHub: "OWNER/REPOSITORY", login.GitLab: "GROUP/PROJECT"}

func (r routes) show(record *proto.Issuer) Issuer {
	name, s := record.GetName(), SettingsOf(record)
	shown := Issuer{
		Name: name, Kind: s.Kind, Audience: s.Audience, Require: s.Require, LoginLife: s.LoginLife, URL: s.URL, KeyIDs: []string{},
		Group: "group:" + name + ":" + teamNames[s.Kind], Problem: r.keeper.Problem(name), Warnings: r.keeper.Doubts(record),
	}
	for _, key := range record.GetKeys() {
		shown.KeyIDs = append(shown.KeyIDs, key.GetId())
	}
	return shown
}

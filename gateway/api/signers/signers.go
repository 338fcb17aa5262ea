// Package signers is the part of the API about those whose signatures the cluster verifies.
//
// Only operators change signers: a signer's word counts for the operator's gates, which a project must not be able to lift. Everybody
// who has logged in sees those that count where they may pull, so that a project's owners can name them in their own gates.
package signers

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail api.Trail

// Describe returns a line about a signer's key, trusted root or CA, or says what is wrong with the signer.
type Describe func(*proto.Signer) (string, error)

// Config is what the routes need.
type Config struct {
	Store    *metadata.Store
	Describe Describe
	Trail    Trail
	// Previewer may be nil.
	Previewer gates.Previewer
}

type routes struct {
	api       *api.API
	store     *metadata.Store
	describe  Describe
	previewer gates.Previewer
}

// The kinds of signers.
const (
	KindKey      = "key"
	KindKeyless  = "keyless"
	KindNotation = "notation"
)

// Signer is somebody whose signatures the cluster verifies.
type Signer struct {
	Name         string    `json:"name"`
	Kind         string    `json:"kind" enum:"key,keyless,notation"`
	Revision     string    `json:"revision" doc:"It changes whenever the signer does."`
	Repositories []string  `json:"repositories" doc:"Where its signatures count; ** for everywhere. Only operators see the patterns in which they may not pull."`
	Issuer       string    `json:"issuer,omitempty"`
	Identity     string    `json:"identity,omitempty"`
	Summary      string    `json:"summary,omitempty" doc:"A line about its key, trusted root or CA, for people."`
	Problem      string    `json:"problem,omitempty" doc:"Why it verifies nothing."`
	Key          string    `json:"key,omitempty" doc:"Its public key, in PEM. Like the next two, it is not in lists."`
	Root         string    `json:"root,omitempty" doc:"Its trusted root, in JSON."`
	CA           string    `json:"ca,omitempty" doc:"The certificates of its CA, in PEM."`
	Changed      time.Time `json:"changed"`
	ChangedBy    string    `json:"changed_by,omitempty" doc:"Only operators see it."`
	Warnings     []string  `json:"warnings,omitempty" doc:"In the answer to a change, the images that it stops or opens."`
}

// NamedSigner has a request name a signer.
type NamedSigner struct {
	Name string `path:"name" maxLength:"64"`
}

// The routes about signers.
var (
	ListSigners = api.Op[api.Page, api.List[Signer]]{ID: "listSigners", Method: "GET", Path: "/signers", Needs: api.NeedsLogin,
		On: api.Filtered(""), Summary: "The signers that count where you may pull, by name."}
	GetSigner = api.Op[NamedSigner, Signer]{ID: "getSigner", Method: "GET", Path: "/signers/{name}", Needs: api.NeedsLogin,
		Summary: "One signer, with its key, trusted root or CA."}
	AddSigner = api.Op[api.Body[NewSigner], Signer]{ID: "addSigner", Method: "POST", Path: "/signers", Needs: api.NeedsOperate,
		On: api.Unrestricted("repositories"), Audit: "signer add", Summary: "Add a signer. What it has signed earlier counts, too."}
	ChangeSigner = api.Op[ChangeSignerInput, Signer]{ID: "changeSigner", Method: "PATCH", Path: "/signers/{name}", Needs: api.NeedsOperate,
		On: api.Unrestricted("repositories"), Audit: "signer change",
		Summary: "Replace the given parts of a signer. Its signatures are verified anew."}
	RemoveSigner = api.Op[NamedSigner, Signer]{ID: "removeSigner", Method: "DELETE", Path: "/signers/{name}", Needs: api.NeedsOperate,
		Audit: "signer remove", Summary: "Remove a signer. Its signatures stop counting at once, also for gates."}
	// PreviewSignerRemoval is a route of its own, since an older node would ignore a parameter and remove the signer.
	PreviewSignerRemoval = api.Op[NamedSigner, Signer]{ID: "previewSignerRemoval", Method: "GET", Path: "/signers/{name}/removal",
		Needs: api.NeedsOperate, Summary: "Which images the removal of a signer would stop or open."}
)

// Register adds the routes to the API.
func (cfg Config) Register(a *api.API) {
	r := &routes{a, cfg.Store, cfg.Describe, cfg.Previewer}
	g := api.Group{API: a, Trail: cfg.Trail}
	ListSigners.Handle(g, r.list)
	GetSigner.Handle(g, r.get)
	AddSigner.Handle(g, r.add)
	ChangeSigner.Handle(g, r.change)
	RemoveSigner.Handle(g, r.remover(false))
	PreviewSignerRemoval.Handle(g, r.remover(true))
}

func (r *routes) list(ctx context.Context, page *api.Page) (api.List[Signer], error) {
	if err := r.store.CatchUpForContent(ctx); err != nil {
		return api.List[Signer]{}, err
	}
	seen := slices.DeleteFunc(slices.Clone(r.store.LocalSigners()), func(s *proto.Signer) bool { return len(r.repositoriesOf(ctx, s)) == 0 })
	return api.PageOf(*page, seen, (*proto.Signer).GetName, func(s *proto.Signer) (Signer, error) { return r.show(ctx, s), nil })
}

func (r *routes) get(ctx context.Context, in *NamedSigner) (Signer, error) {
	record, err := r.find(ctx, in.Name)
	if err != nil {
		return Signer{}, err
	}
	shown := r.show(ctx, record)
	shown.Key, shown.Root, shown.CA = record.GetKey(), record.GetTrustedRoot(), record.GetAuthorities()
	return shown, nil
}

// find returns a signer that the caller may see. It must not be changed.
func (r *routes) find(ctx context.Context, name string) (*proto.Signer, error) {
	if err := r.store.CatchUp(ctx); err != nil {
		return nil, err
	}
	record := r.store.LocalSigner(name)
	if record == nil || len(r.repositoriesOf(ctx, record)) == 0 {
		return nil, &api.Error{Status: http.StatusNotFound, Code: "signer_unknown", Message: "there is no signer " + name + ": see the list of signers"}
	}
	return record, nil
}

// repositoriesOf returns the patterns of a signer that the caller may see: those in which they may pull, and those that name no project.
func (r *routes) repositoriesOf(ctx context.Context, record *proto.Signer) []string {
	if len(record.GetRepositories()) == 0 {
		return []string{everywhere}
	}
	operates := r.api.Operates(ctx)
	return slices.DeleteFunc(slices.Clone(record.GetRepositories()), func(pattern string) bool {
		return !operates && strings.Trim(policy.ProjectName(pattern), "*") != "" && !r.api.PullsAll(ctx, pattern)
	})
}

func (r *routes) show(ctx context.Context, record *proto.Signer) Signer {
	shown := Signer{
		Name: record.GetName(), Kind: kindOf(record), Revision: fmt.Sprintf("%016x", record.GetRevision()), Repositories: r.repositoriesOf(ctx, record),
		Issuer: record.GetIssuer(), Identity: record.GetIdentity(), Changed: time.UnixMilli(record.GetChangedUnixMs()).UTC(),
	}
	if r.api.Operates(ctx) {
		shown.ChangedBy = record.GetChangedBy()
	}
	var err error
	if shown.Summary, err = r.describe(record); err != nil {
		shown.Problem = err.Error()
	}
	return shown
}

func kindOf(record *proto.Signer) string {
	switch {
	case record.GetTrustedRoot() != "":
		return KindKeyless
	case record.GetAuthorities() != "":
		return KindNotation
	}
	return KindKey
}

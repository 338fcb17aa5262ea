// Package upstreams is the part of the API by which operators manage upstreams.
package upstreams

import (
	"context"
	"fmt"
	"net/http"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail api.Trail

type routes struct {
	*upstream.Upstreams
	api *api.API
}

// Named has a request name an upstream.
type Named struct {
	Name string `path:"name" maxLength:"64"`
}

// Upstream is another registry that is cached here.
type Upstream struct {
	Name         string         `json:"name" doc:"The prefix of its repositories."`
	URL          string         `json:"url"`
	User         string         `json:"user,omitempty"`
	OwnCA        bool           `json:"own_ca"`
	TTL          string         `json:"ttl"`
	KeepRunning  bool           `json:"keep_running,omitempty"`
	Repositories []string       `json:"repositories"`
	Default      bool           `json:"default"`
	State        string         `json:"state" doc:"unused, ok, denied (every request so far), failing or removing. Like the limit and the error, it is what running nodes have seen since the last change."`
	Bytes        uint64         `json:"bytes" doc:"What is cached."`
	Limit        *UpstreamLimit `json:"limit,omitempty"`
	LastError    string         `json:"last_error,omitempty"`
	LastErrorAt  time.Time      `json:"last_error_at,omitzero"`

	NodePasswordFile string `json:"node_password_file,omitempty" doc:"The file in each node's password-folder that has the password."`
	PublicOnly       bool   `json:"public_only,omitempty" doc:"The login fetches only what anonymous clients can pull too."`
	NoWatch          bool   `json:"no_watch,omitempty"`
	BandwidthLimit   string `json:"bandwidth_limit,omitempty" doc:"Bytes of blobs a second."`
	AgeSettings

	Warnings []string `json:"warnings,omitempty" doc:"After a change, consequences that you may have overlooked."`
}

// UpstreamLimit is an upstream's rate limit, as it has last told it.
type UpstreamLimit struct {
	Pulls         int64     `json:"pulls"`
	Remaining     int64     `json:"remaining"`
	WindowSeconds int64     `json:"window_seconds"`
	Seen          time.Time `json:"seen"`
}

// RemovedUpstream says what has gone with an upstream.
type RemovedUpstream struct {
	Repositories int `json:"repositories"`
}

// The routes about upstreams.
var (
	ListUpstreams = api.Op[api.Page, api.List[Upstream]]{ID: "listUpstreams", Method: "GET", Path: "/upstreams", Needs: api.NeedsOperate,
		Summary: "The upstreams by name, with their limits and last errors."}
	AddUpstream = api.Op[api.Body[NewUpstream], Upstream]{ID: "addUpstream", Method: "POST", Path: "/upstreams", Needs: api.NeedsOperate,
		On: api.Unrestricted("repositories"), Audit: "upstream add",
		Summary: "Add an upstream."}
	ChangeUpstream = api.Op[ChangeUpstreamInput, Upstream]{ID: "changeUpstream", Method: "PATCH", Path: "/upstreams/{name}",
		Needs: api.NeedsOperate, On: api.Unrestricted("repositories"), Audit: "upstream change",
		Summary: "Change the given settings of an upstream. What is cached stays."}
	CheckUpstream = api.Op[CheckUpstreamInput, diagnosis.Diagnosis]{ID: "checkUpstream", Method: "POST", Path: "/upstreams/{name}/check",
		Needs: api.NeedsOperate, Audit: api.NoAudit, Summary: "Try each step of a pull at the upstream, and cache nothing."}
	RemoveUpstream = api.Op[Named, RemovedUpstream]{ID: "removeUpstream", Method: "DELETE", Path: "/upstreams/{name}",
		Needs: api.NeedsOperate, Audit: "upstream remove", Summary: "Remove an upstream, and delete its repositories."}
)

// ChangeUpstreamInput is the input of ChangeUpstream.
type ChangeUpstreamInput struct {
	Named
	Body UpstreamSettings
}

// Register adds the routes to the API.
func Register(a *api.API, upstreams *upstream.Upstreams, trail Trail) {
	r := &routes{upstreams, a}
	g := api.Group{API: a, Trail: trail}
	ListUpstreams.Handle(g, r.list)
	AddUpstream.HandlePointer(g, r.add)
	ChangeUpstream.HandlePointer(g, r.change)
	CheckUpstream.HandlePointer(g, r.check)
	RemoveUpstream.Handle(g, r.remove)
	ListWaiting.Handle(g, r.listWaiting)
	ListWithdrawn.Handle(g, r.listWithdrawn)
}

func (r *routes) list(ctx context.Context, page *api.Page) (api.List[Upstream], error) {
	if err := r.Store.CatchUpForContent(ctx); err != nil {
		return api.List[Upstream]{}, err
	}
	show := func(report upstream.Report) (Upstream, error) { return r.describe(report), nil }
	return api.PageOf(*page, r.Reports(ctx), upstream.Report.GetName, show)
}

func (r *routes) describe(u upstream.Report) Upstream {
	used, _ := r.Store.LocalUsage(u.GetName() + "/**") // There is none while an upgrade counts.
	h := u.Health
	shown := Upstream{
		Name: u.GetName(), URL: u.GetUrl(), User: u.GetUser(), OwnCA: u.GetCa() != "", TTL: policy.FormatAge(time.Duration(u.GetTtlMs()) * time.Millisecond),
		Repositories: u.GetRepositories(), Default: u.GetDefault(), State: u.State(), Bytes: used.GetBytes() - used.GetHistoryBytes(),
		NodePasswordFile: u.GetPasswordFile(), KeepRunning: u.GetKeepRunning(), AgeSettings: AgeOf(u.GetMinAge()),
		PublicOnly: u.GetPublicOnly(), NoWatch: u.GetNoWatch(), BandwidthLimit: FormatLimit(u.GetBytesPerSecond()),
	}
	if h.GetError() != "" {
		shown.LastError, shown.LastErrorAt = h.GetError(), time.UnixMilli(h.GetErrorUnixMs()).UTC()
	}
	if h.GetLimitUnixMs() > 0 {
		shown.Limit = &UpstreamLimit{h.GetLimit(), h.GetRemaining(), h.GetWindowSeconds(), time.UnixMilli(h.GetLimitUnixMs()).UTC()}
	}
	return shown
}

// find returns a copy of an upstream.
func (r *routes) find(ctx context.Context, name string) (*proto.Upstream, error) {
	if err := r.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	found := r.Store.LocalUpstream(name)
	if found == nil {
		return nil, &api.Error{Status: http.StatusNotFound, Code: "upstream_unknown", Message: "there is no upstream " + name + ": see the list of upstreams"}
	}
	return pb.CloneOf(found), nil
}

// CheckUpstreamInput is the input of CheckUpstream.
type CheckUpstreamInput struct {
	Name  string `path:"name" maxLength:"64"`
	Image string `query:"image" required:"true" maxLength:"512" doc:"An image that the upstream has, like library/alpine:3."`
}

func (r *routes) check(ctx context.Context, in *CheckUpstreamInput) (*diagnosis.Diagnosis, error) {
	u, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, diagnosis.Timeout)
	defer cancel()
	found, err := r.Diagnose(ctx, u, in.Image)
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	return found, nil
}

func (r *routes) remove(ctx context.Context, in *Named) (removed RemovedUpstream, err error) {
	found, err := r.find(ctx, in.Name)
	if err != nil {
		return removed, err
	}
	removed.Repositories, err = r.Store.RemoveUpstream(ctx, found)
	api.Record(ctx, in.Name, fmt.Sprint(removed.Repositories, " repositories"), err)
	return removed, err
}

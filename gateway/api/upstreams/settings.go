package upstreams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/internal/merge"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// NewUpstream is an upstream to add.
type NewUpstream struct {
	Name string `json:"name" doc:"The prefix of its repositories, like docker.io."`
	UpstreamSettings
}

// UpstreamSettings say how an upstream is used. What is left out has its default in a new one, and stays in a change.
type UpstreamSettings struct {
	URL              string   `json:"url,omitempty"`
	User             string   `json:"user,omitempty"`
	Password         string   `json:"password,omitempty" doc:"The password. It is never shown again."`
	NodePasswordFile string   `json:"node_password_file,omitempty" maxLength:"128" doc:"Instead of a password, the name of a file in each node's password-folder, which is read at each login."`
	NoLogin          bool     `json:"no_login,omitempty" doc:"Forget user and password."`
	CA               string   `json:"ca,omitempty" doc:"A CA to trust in addition to those of the system, in PEM."`
	NoCA             bool     `json:"no_ca,omitempty" doc:"Forget the CA."`
	TTL              string   `json:"ttl,omitempty" doc:"How long a tag is served without a check, like 10m or 1d. By default 10s."`
	Repositories     []string `json:"repositories,omitempty" doc:"The names at the upstream that may be fetched, or patterns like acme/*, with the private ones that the login can read. By default all public ones."`
	PublicOnly       *bool    `json:"public_only,omitempty" doc:"The login fetches only what anonymous clients can pull too. By default it does, unless repositories are given."`
	Default          *bool    `json:"default,omitempty" doc:"Use this upstream for names that no repository here has, as docker's registry-mirrors requires. By default, docker.io is used."`
	KeepRunning      *bool    `json:"keep_running,omitempty" doc:"Fetch its images that sites report as running, with all their platforms."`
	NoWatch          *bool    `json:"no_watch,omitempty" doc:"Check its tags only when clients ask, so that withdrawals may go unnoticed."`
	BandwidthLimit   string   `json:"bandwidth_limit,omitempty" doc:"The most bytes of blobs a second for the whole cluster, like 50MiB. By default 0, for no limit."`
	AgeSettings
}

// Merge sets what is given in a record, and the defaults of what it still lacks. The API and apply both call it. The error has a line
// for each fault. Since 0 is a valid TTL, a new record must come with metadata.DefaultTTL.
func (s UpstreamSettings) Merge(u *proto.Upstream) error {
	isNewUse := u.GetUser() == "" || len(u.GetRepositories()) == 0
	staysUndecided := !isNewUse && u.PublicOnly == nil && slices.Equal(s.Repositories, u.GetRepositories())
	u.Repositories = merge.List(s.Repositories, u.GetRepositories(), "**")
	u.Default = *cmp.Or(s.Default, &u.Default)
	u.KeepRunning = *cmp.Or(s.KeepRunning, &u.KeepRunning)
	u.NoWatch = *cmp.Or(s.NoWatch, &u.NoWatch)
	registry := merge.Registry{
		URL: s.URL, User: s.User, Password: s.Password, PasswordFile: s.NodePasswordFile, NoLogin: s.NoLogin, CA: s.CA, NoCA: s.NoCA,
	}
	err := registry.Into(&u.Url, &u.User, &u.Password, &u.PasswordFile, &u.Ca)
	switch {
	case u.GetUser() == "":
		u.PublicOnly = nil
	case s.PublicOnly != nil:
		u.PublicOnly = s.PublicOnly
	case len(s.Repositories) > 0 && !staysUndecided:
		u.PublicOnly = new(false)
	case isNewUse:
		u.PublicOnly = new(slices.Contains(u.GetRepositories(), "**"))
	}
	return errors.Join(err, merge.Age("ttl", s.TTL, &u.TtlMs), s.MergeAge(&u.MinAge), merge.Limit(s.BandwidthLimit, &u.BytesPerSecond))
}

// FormatLimit returns a bandwidth as the settings have it; empty for no limit.
func FormatLimit(bytesPerSecond uint64) string {
	if bytesPerSecond == 0 {
		return ""
	}
	return policy.ExactBytes(bytesPerSecond)
}

func (r *routes) add(ctx context.Context, in *struct{ Body NewUpstream }) (*Upstream, error) {
	if err := r.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	name := in.Body.Name
	if r.Store.LocalUpstream(name) != nil {
		return nil, &api.Error{Status: http.StatusConflict, Code: "name_taken", Message: "there is an upstream " + name + " already: change it, or choose another name"}
	}
	added := &proto.Upstream{Name: name, TtlMs: metadata.DefaultTTL.Milliseconds(), Default: name == upstream.Hub && !r.Names().HasDefault()}
	return r.put(ctx, added, in.Body.UpstreamSettings)
}

func (r *routes) change(ctx context.Context, in *ChangeUpstreamInput) (*Upstream, error) {
	found, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	return r.put(ctx, found, in.Body)
}

func (r *routes) put(ctx context.Context, u *proto.Upstream, settings UpstreamSettings) (*Upstream, error) {
	wasPublicOnly, hadLogin := u.GetPublicOnly(), u.GetUser() != ""
	if err := cmp.Or(settings.Merge(u), upstream.Check(u, r.Guard), r.Passwords.Check(settings.NodePasswordFile)); err != nil {
		return nil, api.Invalid("%v", err)
	}
	if u.GetPublicOnly() && !wasPublicOnly && r.HasNothingPublic(ctx, u) {
		return nil, api.Invalid("%s has nothing public, so name the private repositories that whoever may pull %s/** is to get: "+
			"give --repositories, like 'team/*', or '**' for all", u.GetUrl(), u.GetName())
	}
	err := r.Store.PutUpstream(ctx, u)
	api.Record(ctx, u.GetName(), fmt.Sprintf("%s from %s as %s", strings.Join(u.GetRepositories(), ", "), u.GetUrl(), cmp.Or(u.GetUser(), "anonymous")), err)
	err = metadata.ReasonOnly(err)
	shown := r.describe(upstream.Report{Upstream: u})
	if err == nil && u.GetDefault() {
		shown.Warnings = upstream.NameNotes(r.Store)
	}
	if hadLogin && !wasPublicOnly && u.GetPublicOnly() && shown.Bytes > 0 {
		shown.Warnings = append(shown.Warnings, "what is cached stays: run 'atoll repository delete' for the private ones in "+u.GetName()+"/**")
	}
	for _, pattern := range settings.MinAgeExempt {
		if strings.HasPrefix(pattern, u.GetName()+"/") {
			shown.Warnings = append(shown.Warnings, fmt.Sprintf("%s exempts %s/%[1]s: give names as the upstream has them, without the prefix", pattern, u.GetName()))
		}
	}
	return &shown, err
}

package upstreams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/internal/merge"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// DefaultTTL is how long a tag is served without a check, unless the settings say otherwise.
const DefaultTTL = time.Hour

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
	TTL              string   `json:"ttl,omitempty" doc:"How long a tag is served without a check, like 10m or 1d. By default 1h."`
	Repositories     []string `json:"repositories,omitempty" doc:"The names at the upstream that may be fetched, or patterns like library/*. By default all."`
	Default          *bool    `json:"default,omitempty" doc:"Use this upstream for names that no repository here has, as docker's registry-mirrors requires. By default, docker.io is used."`
	KeepRunning      *bool    `json:"keep_running,omitempty" doc:"Fetch its images that sites report as running, with all their platforms."`
	NoWatch          *bool    `json:"no_watch,omitempty" doc:"Check its tags only when clients ask, so that withdrawals may go unnoticed."`
	BandwidthLimit   string   `json:"bandwidth_limit,omitempty" doc:"The most bytes of blobs a second for the whole cluster, like 50MiB. By default 0, for no limit."`
	AgeSettings
}

// Merge sets what is given in a record, and the defaults of what it still lacks. The API and apply both call it. The error has a line
// for each fault. Since 0 is a valid TTL, a new record must come with DefaultTTL.
func (s UpstreamSettings) Merge(u *proto.Upstream) error {
	u.Repositories = merge.List(s.Repositories, u.GetRepositories(), "**")
	u.Default = *cmp.Or(s.Default, &u.Default)
	u.KeepRunning = *cmp.Or(s.KeepRunning, &u.KeepRunning)
	u.NoWatch = *cmp.Or(s.NoWatch, &u.NoWatch)
	registry := merge.Registry{
		URL: s.URL, User: s.User, Password: s.Password, PasswordFile: s.NodePasswordFile, NoLogin: s.NoLogin, CA: s.CA, NoCA: s.NoCA,
	}
	err := registry.Into(&u.Url, &u.User, &u.Password, &u.PasswordFile, &u.Ca)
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
	added := &proto.Upstream{Name: name, TtlMs: DefaultTTL.Milliseconds(), Default: name == upstream.Hub && !r.Names().HasDefault()}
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
	if err := cmp.Or(settings.Merge(u), upstream.Check(u, r.Guard), r.Passwords.Check(settings.NodePasswordFile)); err != nil {
		return nil, api.Invalid("%v", err)
	}
	former := r.Names().Default()
	err := r.Store.PutUpstream(ctx, u)
	api.Record(ctx, u.GetName(), fmt.Sprintf("%s from %s as %s", strings.Join(u.GetRepositories(), ", "), u.GetUrl(), cmp.Or(u.GetUser(), "anonymous")), err)
	err = metadata.ReasonOnly(err)
	shown := r.describe(upstream.Report{Upstream: u})
	if err == nil && u.GetDefault() && (former.GetName() != u.GetName() || former.GetUrl() != u.GetUrl()) {
		shown.Warnings = r.uncheckedProjects(u.GetName())
	}
	for _, pattern := range settings.MinAgeExempt {
		if strings.HasPrefix(pattern, u.GetName()+"/") {
			shown.Warnings = append(shown.Warnings, fmt.Sprintf("%s exempts %s/%[1]s: give names as the upstream has them, without the prefix", pattern, u.GetName()))
		}
	}
	return &shown, err
}

// maxNamedProjects bounds the projects that a warning names.
const maxNamedProjects = 50

// uncheckedProjects warns of the users' projects whose images may have names of a new default upstream.
func (r *routes) uncheckedProjects(name string) []string {
	var affected []string
	for _, project := range r.Store.LocalPolicy().Projects().Sorted() {
		if !project.SelfService {
			continue
		}
		if used, err := r.Store.LocalHasImagesIn(project.Name); used || err != nil {
			affected = append(affected, project.Name)
		}
	}
	if len(affected) == 0 {
		return nil
	}
	affected = brief.List(affected, maxNamedProjects, "and %d more")
	return []string{fmt.Sprintf("these projects of users have images: %s. The next pull or push of each repository asks %s whether it has that name too, "+
		"and is refused if it has, or does not answer. 'atoll project change NAME --adopt' lets a project keep its names", strings.Join(affected, ", "), name)}
}

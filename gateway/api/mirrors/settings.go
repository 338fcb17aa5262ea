package mirrors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/internal/merge"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/proto"
)

const defaultEvery = 10 * time.Minute

// NewMirror is a mirror to add.
type NewMirror struct {
	Name string `json:"name"`
	MirrorSettings
}

// MirrorSettings say what a mirror copies, and when. What is left out has its default in a new one, and stays in a change.
type MirrorSettings struct {
	From             string   `json:"from,omitempty" maxLength:"1024" doc:"The URL of the registry to copy from."`
	To               string   `json:"to,omitempty" maxLength:"1024" doc:"The URL of the registry to copy to. Give exactly one of the two URLs."`
	User             *string  `json:"user,omitempty" maxLength:"255" doc:"The login there; empty for none."`
	Password         string   `json:"password,omitempty" maxLength:"8192" doc:"The password. It is never shown again."`
	NodePasswordFile string   `json:"node_password_file,omitempty" maxLength:"128" doc:"Instead of a password, the name of a file in each node's password-folder, which is read at each login."`
	Platforms        []string `json:"platforms,omitempty" doc:"Of an index, copy only platforms like linux/amd64. By default, or with the value all, every platform is copied."`
	CA               string   `json:"ca,omitempty" maxLength:"65536" doc:"CAs to trust in addition to those of the system, in PEM."`
	NoCA             bool     `json:"no_ca,omitempty" doc:"Forget the CA."`
	Repositories     []string `json:"repositories,omitempty" doc:"Names at the source, or patterns like team/**."`
	Tags             []string `json:"tags,omitempty" doc:"Names, or patterns like v*. By default all."`
	Prefix           *string  `json:"prefix,omitempty" doc:"What precedes the names of repositories at the target, like west/."`
	Strip            *string  `json:"strip,omitempty" doc:"How many leading elements names lose before they get the prefix: a number, or all for all but the last."`
	Every            string   `json:"every,omitempty" doc:"The pause between runs, like 10m, the default, or 1d."`
	Delete           *bool    `json:"delete,omitempty" doc:"Delete the tags that match and that the source lacks."`
	OnChange         *bool    `json:"on_change,omitempty" doc:"Also copy each push at once. The source must be atoll."`
	PublishPrivate   *bool    `json:"publish_private,omitempty" doc:"Also copy a private project to a place that is not private."`
	BandwidthLimit   string   `json:"bandwidth_limit,omitempty" doc:"The most bytes of blobs a second for the whole cluster, like 50MiB. By default 0, for no limit."`
	upstreams.AgeSettings
}

// Merge sets what is given in a record, and the defaults of what it still lacks. The API and apply both call it. The error has a line
// for each fault.
func (s MirrorSettings) Merge(m *proto.Mirror) (err error) {
	switch {
	case s.From == "" && s.To == "" && m.GetUrl() == "", s.From != "" && s.To != "":
		err = errors.New("a mirror copies from another registry or to one: give exactly one of from and to")
	case m.GetUrl() == "":
		m.Pushes, m.PublishesPrivate = s.To != "", new(false)
	case s.From != "" && m.GetPushes() || s.To != "" && !m.GetPushes():
		err = errors.New("a mirror keeps its direction: remove it, and add another")
	}
	m.Repositories = merge.List(s.Repositories, m.GetRepositories())
	m.Tags = merge.List(s.Tags, m.GetTags(), "*")
	m.EveryMs = cmp.Or(m.GetEveryMs(), defaultEvery.Milliseconds())
	m.Deletes = *cmp.Or(s.Delete, &m.Deletes)
	m.OnChange = *cmp.Or(s.OnChange, &m.OnChange)
	m.PublishesPrivate = cmp.Or(s.PublishPrivate, m.PublishesPrivate)
	if s.Prefix != nil {
		m.Prefix = strings.TrimPrefix(strings.TrimSuffix(*s.Prefix, "/")+"/", "/")
	}
	if s.Strip != nil {
		strip, stripErr := mirror.ParseStrip(*s.Strip)
		m.Strip = strip
		err = errors.Join(err, stripErr)
	}
	platforms, platformsErr := transfer.ParsePlatforms(merge.List(s.Platforms, m.GetPlatforms()))
	if platformsErr != nil {
		err = errors.Join(err, fmt.Errorf("platforms: %w", platformsErr))
	}
	m.Platforms = platforms
	err = errors.Join(err, s.MergeAge(&m.MinAge), merge.Limit(s.BandwidthLimit, &m.BytesPerSecond))
	user := *cmp.Or(s.User, &m.User)
	registry := merge.Registry{
		URL: cmp.Or(s.From, s.To), User: user, Password: s.Password, PasswordFile: s.NodePasswordFile, NoLogin: user == "", CA: s.CA, NoCA: s.NoCA,
	}
	return errors.Join(err, merge.Age("every", s.Every, &m.EveryMs), registry.Into(&m.Url, &m.User, &m.Password, &m.PasswordFile, &m.Ca))
}

func (r *routes) add(ctx context.Context, in *struct{ Body NewMirror }) (*Mirror, error) {
	switch old, err := r.Store.Mirror(ctx, in.Body.Name); {
	case err != nil:
		return nil, err
	case old != nil:
		return nil, &api.Error{Status: http.StatusConflict, Code: "name_taken", Message: "there is a mirror " + old.GetName() + " already: change it, or choose another name"}
	}
	return r.putWith(ctx, "add", &proto.Mirror{Name: in.Body.Name}, in.Body.MirrorSettings)
}

func (r *routes) change(ctx context.Context, in *ChangeMirrorInput) (*Mirror, error) {
	m, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	return r.putWith(ctx, "change", m, in.Body)
}

// putWith saves a mirror with settings, if they are valid.
func (r *routes) putWith(ctx context.Context, verb string, m *proto.Mirror, settings MirrorSettings) (*Mirror, error) {
	err := settings.Merge(m)
	if err == nil {
		err = cmp.Or(r.Check(m), r.Passwords.Check(settings.NodePasswordFile))
	}
	if err == nil && !m.GetPushes() && r.Store.LocalPolicy().Cached(m.GetPrefix()+"any") {
		err = fmt.Errorf("the prefix %s belongs to an upstream: choose another", m.GetPrefix())
	}
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	return r.put(ctx, verb, m, mirrorOf(m, nil).Rule())
}

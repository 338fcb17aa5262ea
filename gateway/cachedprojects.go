package gateway

import (
	"context"
	"errors"
	"strings"

	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// An operator's project has its names alone: they are never short for an upstream's. A project whose name a user has chosen gives way to
// upstreams: it answers no client that asks for another registry's image, and for no name that the default upstream has.

// projectOf returns the project that a name is in; nil if there is none, or if this registry can have no upstreams.
func (g *gateway) projectOf(name string) *policy.Project {
	if g.cfg.Upstreams == nil {
		return nil
	}
	return g.cfg.Upstreams.Store.LocalPolicy().Project(name)
}

// neverShort reports whether a name is in an operator's project, and has no upstream's prefix.
func (g *gateway) neverShort(name string) bool {
	project := g.projectOf(name)
	return project != nil && !project.SelfService && g.cfg.Upstreams.Names().Prefixed(name) == ""
}

// keepsName reports whether the request's name is not to be taken for a short one.
func (g *gateway) keepsName(ctx context.Context, x *exchange) (bool, error) {
	exists, err := g.cfg.Upstreams.Store.HasRepository(ctx, x.repository) // This brings the node up to date.
	switch project := g.projectOf(x.repository); {
	case err != nil || project == nil:
		return exists, err
	case !project.SelfService:
		return true, nil
	case x.asksForAnother():
		return false, nil
	}
	use, err := g.cfg.Upstreams.Store.LocalNameUse(x.repository)
	return use.HasImages, err
}

// asksForAnother reports whether the client says that it takes this registry for the mirror of another.
func (x *exchange) asksForAnother() bool {
	ns := x.query.Get("ns")
	plain := func(host string) string { return strings.TrimSuffix(strings.ToLower(host), ":443") }
	return ns != "" && plain(ns) != plain(x.origin.Host)
}

// givingWay makes a user's project give way to upstreams in a handler of pulls. It says that there is no repository where an upstream is
// to answer.
func (g *gateway) givingWay(own handler) handler {
	return func(ctx context.Context, x *exchange) error {
		switch project := g.projectOf(x.repository); {
		case project == nil || !project.SelfService || x.operation == opBlob && redirect.IsSigned(x.query):
			return own(ctx, x)
		case x.asksForAnother():
			return metadata.ErrRepositoryUnknown
		case x.query.Get("ns") != "" || x.copies() || !g.cfg.Upstreams.Guards(x.repository): // The client can mean no upstream.
			return own(ctx, x)
		}
		return g.pullGuarded(ctx, x, own)
	}
}

// pullGuarded answers a client that may mean the default upstream's repository. Blobs alone don't take a name from that upstream.
func (g *gateway) pullGuarded(ctx context.Context, x *exchange, own handler) error {
	use, err := g.cfg.Upstreams.Store.LocalNameUse(x.repository)
	switch {
	case err != nil:
		return err
	case x.operation == opBlob: // Its digest says what it is, and a push relies on those that it has brought.
		if err = own(ctx, x); !use.HasImages && errors.Is(err, metadata.ErrBlobUnknown) {
			return metadata.ErrRepositoryUnknown
		}
		return err
	case use.HasImages:
		return g.unlessTaken(own)(ctx, x)
	case x.operation == opReferrers: // A 404 would say that there is no such API.
		return own(ctx, x)
	}
	return metadata.ErrRepositoryUnknown
}

// unlessTaken refuses a request to a user's project if the default upstream has the name. A push learns that before its bytes come.
func (g *gateway) unlessTaken(next handler) handler {
	return func(ctx context.Context, x *exchange) error {
		if err := g.checkName(ctx, x); err != nil {
			return err
		}
		return next(ctx, x)
	}
}

func (g *gateway) checkName(ctx context.Context, x *exchange) error {
	if x.restores {
		return nil
	}
	return g.cfg.Upstreams.CheckName(ctx, x.repository)
}

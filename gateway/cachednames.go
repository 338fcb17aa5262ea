package gateway

import (
	"context"
	"strings"

	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// A name never changes hands by itself. A request that names an upstream gets that upstream's image or none. Any other request gets the
// cluster's if the cluster has claimed the name, and the default upstream's otherwise.

// projectOf returns the project that a name is in; nil if there is none, or if this registry can have no upstreams.
func (g *gateway) projectOf(name string) *policy.Project {
	if g.cfg.Upstreams == nil {
		return nil
	}
	return g.cfg.Upstreams.Store.LocalPolicy().Project(name)
}

// inOperatorsProject reports whether a name is in a project that an operator has created.
func (g *gateway) inOperatorsProject(name string) bool {
	project := g.projectOf(name)
	return project != nil && !project.SelfService
}

// keepsName reports whether the request's name is not to be taken for a short one.
func (g *gateway) keepsName(ctx context.Context, x *exchange) (bool, error) {
	if g.namesUpstream(x) {
		return false, nil
	}
	claim, err := g.cfg.Upstreams.Store.NameClaim(ctx, x.repository)
	if err != nil || claim != metadata.Unclaimed {
		return true, err
	}
	use, err := g.cfg.Upstreams.Store.LocalNameUse(x.repository) // An earlier release has left a few names to nobody.
	return use.HasImages, err
}

// asksForAnother reports whether the client says that it takes this registry for the mirror of another.
func (x *exchange) asksForAnother() bool {
	ns := x.query.Get("ns")
	plain := func(host string) string { return strings.TrimSuffix(strings.ToLower(host), ":443") }
	return ns != "" && plain(ns) != plain(x.origin.Host)
}

// namesUpstream reports whether that other registry is an upstream.
func (g *gateway) namesUpstream(x *exchange) bool {
	return x.asksForAnother() && g.cfg.Upstreams.Names().Named(x.query.Get("ns")) != nil
}

// givingWay makes a handler of pulls say that there is no repository where the client means another registry. Only operators can fill
// the cluster with the images of one that is no upstream, so a user's project answers for none.
func (g *gateway) givingWay(own handler) handler {
	return func(ctx context.Context, x *exchange) error {
		project := g.projectOf(x.repository)
		isUsers := project != nil && project.SelfService
		switch {
		case x.operation == opBlob && redirect.IsSigned(x.query):
			return own(ctx, x)
		case g.namesUpstream(x), isUsers && x.asksForAnother():
			return metadata.ErrRepositoryUnknown
		case !isUsers || x.operation == opBlob || x.query.Has("ns") || x.copies():
			return own(ctx, x)
		}
		if use, err := g.cfg.Upstreams.Store.LocalNameUse(x.repository); err != nil || !use.HasImages {
			return own(ctx, x)
		}
		return g.unlessTaken(own)(ctx, x)
	}
}

// unlessTaken refuses a request if its name belongs to the default upstream. A push learns that before its bytes come.
func (g *gateway) unlessTaken(next handler) handler {
	return func(ctx context.Context, x *exchange) error {
		if x.restores {
			return next(ctx, x)
		}
		if err := g.cfg.Upstreams.CheckName(ctx, x.repository); err != nil {
			return err
		}
		return next(ctx, x)
	}
}

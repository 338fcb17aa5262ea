package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A cached repository has a prefixed name, docker.io/library/nginx, and for clients that take this registry for a mirror a short
// one, library/nginx. Rights go by the first, and a token's scope by the one that the client uses.

// cachedPull is set in the exchange once its repository is a cached one.
type cachedPull struct {
	// asked is the name in the path.
	asked string
	short bool
	// denial is what the client would be told if an own repository had the short name.
	denial error
}

// orCached returns a handler for both kinds of repositories. A pull of an own one looks nothing else up, unless it has ns.
func (g *gateway) orCached(plain, cached handler) handler {
	own := g.givingWay(plain)
	return func(ctx context.Context, x *exchange) error {
		if g.cfg.Upstreams == nil || x.restores {
			return plain(ctx, x)
		}
		if x.operation == opBlob && redirect.IsSigned(x.query) {
			// own checks the signature before it looks for the blob. ollama has a signed URL while the blob is still arriving.
			err := own(ctx, x)
			if !isMissing(err) || g.cfg.Upstreams.Names().Prefixed(x.repository) != x.repository {
				return err
			}
			x.cached = &cachedPull{asked: x.repository}
			return cached(ctx, x)
		}
		// Referrers of an unknown repository are no error.
		early := x.query.Has("ns") || x.operation == opReferrers
		if g.auth == nil && (early || g.cfg.Upstreams.Names().HasDefault()) {
			ctx = metadata.WithBarrier(ctx) // With logins there is one.
		}
		if found := x.cached != nil || g.takePrefixed(x) || early && g.takeShort(ctx, x); !found {
			// This also brings a node up to date that has not heard of the upstream yet.
			if err := own(ctx, x); !errors.Is(err, metadata.ErrRepositoryUnknown) || !g.takePrefixed(x) && !g.takeShort(ctx, x) {
				return err
			}
		}
		if doubt := g.doubtShort(x); doubt != nil {
			return g.awaitName(ctx, x, own, doubt)
		}
		if x.mayBeProbing() {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, probeTimeout)
			defer cancel()
		}
		return g.explainShort(ctx, x, cached(ctx, x))
	}
}

// doubtShort fails for a short name that a restore or the primary may yet bring. At the default upstream a stranger may have it.
func (g *gateway) doubtShort(x *exchange) error {
	if !x.cached.short || g.namesUpstream(x) || !g.cfg.Upstreams.Names().IsDefault(x.repository) {
		return nil
	}
	if g.cfg.Upstreams.Store.UnfinishedRestore() != nil {
		return refusal.ErrRestoring
	}
	why, err := g.cfg.Upstreams.Store.LocalShortNameDoubt(x.repository)
	if err != nil || why == "" {
		return err
	}
	message := why + ", and the primary may have a repository of this name: pull from the primary, or put the upstream's name in front"
	return refusal.New(refusal.ErrBehind, message, nil)
}

// awaitName answers for a name that is in doubt.
func (g *gateway) awaitName(ctx context.Context, x *exchange, own handler, doubt error) error {
	if x.operation == opReferrers && x.mayBeProbing() && x.cached.denial == nil { // A 404 would say that there is no such API.
		x.repository, x.cached = x.cached.asked, nil
		return own(ctx, x)
	}
	return g.explainShort(ctx, x, doubt)
}

// takePrefixed turns to the cached repository if the name has an upstream's prefix.
func (g *gateway) takePrefixed(x *exchange) bool {
	name := g.cfg.Upstreams.Names().Prefixed(x.repository)
	if name == "" || name != x.repository && (!reference.ValidRepository(name) || g.checkCachedRights(x, name) != nil) {
		return false
	}
	x.cached, x.repository = &cachedPull{asked: x.repository}, name
	return true
}

// takeShort turns to the cached repository if the name is short for one that the client may pull, and no own one or project keeps it.
func (g *gateway) takeShort(ctx context.Context, x *exchange) bool {
	name := g.cfg.Upstreams.Names().Short(x.repository, x.query.Get("ns"))
	if name == "" || x.copies() || x.mayBePushing() || g.checkCachedRights(x, name) != nil {
		return false
	}
	if own, err := g.keepsName(ctx, x); err != nil || own {
		return false
	}
	x.cached, x.repository = &cachedPull{asked: x.repository, short: true}, name
	return true
}

// copies reports whether the client must not take what an upstream has for this registry's content.
func (x *exchange) copies() bool { return isOwnWork(x.r) || upstream.IsCopy(x.r.UserAgent()) }

// mayBePushing reports whether the client may be asking what its first push to a repository can leave out.
func (x *exchange) mayBePushing() bool {
	return x.who.Claims != nil && claimedRights(x.who.Claims, x.repository).Has(policy.Push) ||
		x.r.Method == http.MethodHead && x.byDigest() && !x.query.Has("ns")
}

// probeTimeout bounds how long an upstream can hold up a first push. Pulls try GET after that.
const probeTimeout = 3 * time.Second

// mayBeProbing reports whether a request by a short name is one that pulls and first pushes both make.
func (x *exchange) mayBeProbing() bool {
	return x.cached.short && !x.query.Has("ns") && (x.r.Method == http.MethodHead || x.operation == opReferrers)
}

// checkCachedRights fails unless the client may pull a cached repository by the name in the request.
func (g *gateway) checkCachedRights(x *exchange, name string) error {
	if g.auth == nil || isOperator(x.r) || x.edgeOpens(name) {
		return nil
	}
	who := x.who
	if who.Claims != nil && claimedRights(who.Claims, x.repository).Has(policy.Pull) {
		who.Claims = nil
	}
	return g.checkRights(who, name, policy.Pull)
}

// permitRepository is checkRights for the request's repository, or for the cached one that its name stands for.
func (g *gateway) permitRepository(ctx context.Context, x *exchange, needed policy.Rights) error {
	if name := g.cfg.Upstreams.Names().Prefixed(x.repository); name != "" && needed == policy.Pull {
		return g.checkCachedRights(x, name)
	}
	if needed == policy.Pull && x.edgeOpens(x.repository) {
		return nil
	}
	err := g.checkRights(x.who, x.repository, needed)
	if err != nil && needed == policy.Pull && g.takeShort(ctx, x) {
		x.cached.denial, err = err, nil
	}
	return err
}

// explainShort answers for a short name of which nothing is cached as if there were no upstream, where the difference does harm: it
// would reveal which own repositories exist, or fail the first push to one.
func (g *gateway) explainShort(ctx context.Context, x *exchange, err error) error {
	if err == nil || !x.cached.short || x.w.started() {
		return err
	}
	if x.mayBeProbing() && x.cached.denial == nil {
		return fmt.Errorf("%w (%s)", metadata.ErrRepositoryUnknown, err.Error())
	}
	if known, _ := g.cfg.Upstreams.Store.HasRepository(ctx, x.repository); known || x.cached.denial == nil {
		return err
	}
	x.repository, err = x.cached.asked, fmt.Errorf("%w (%s)", x.cached.denial, err.Error())
	if reason := challengeReason(err); reason != nil {
		return x.challenge(g.auth, reason, err)
	}
	return err
}

// pullsCached reports whether a name may stand for a cached repository that the subject may pull.
func (g *gateway) pullsCached(subject policy.Subject, name string) bool {
	return slices.ContainsFunc(g.cfg.Upstreams.Names().Meanings(name), func(cached string) bool {
		return g.auth.Accounts.LocalPolicy().Rights(subject, cached).Has(policy.Pull)
	})
}

// forgiveLogin takes a client for anonymous whose login has failed, if it only wants what everybody may pull from the default
// upstream: docker sends its mirrors the user's login at Docker Hub. The failure is throttled and recorded like any other.
func (g *gateway) forgiveLogin(x *exchange, scopes []scope, err error) bool {
	if len(scopes) != 1 || !slices.Equal(scopes[0].actions, []string{actionPull}) || !errors.Is(err, login.ErrWrongLogin) && !errors.Is(err, login.ErrThrottled) {
		return false
	}
	names := g.cfg.Upstreams.Names()
	cached := names.Short(scopes[0].name, "")
	if cached == "" || names.Prefixed(scopes[0].name) != "" || g.inOperatorsProject(scopes[0].name) ||
		!g.auth.Accounts.LocalPolicy().Rights(policy.Subject{}, cached).Has(policy.Pull) {
		return false
	}
	g.audit(x, errcode.Find(err).Status, err)
	x.who = login.Identity{Method: login.MethodNone}
	return true
}

// unlessCached refuses a push to a cached repository before its bytes come. The state machine has the last word.
func (g *gateway) unlessCached(push handler) handler {
	return func(ctx context.Context, x *exchange) error {
		if g.cfg.Upstreams.Names().Prefixed(x.repository) == "" || x.restores {
			return push(ctx, x)
		}
		if err := g.cfg.Upstreams.Store.CatchUp(ctx); err != nil {
			return err
		}
		if g.cfg.Upstreams.Names().Prefixed(x.repository) == "" { // The upstream was removed just now.
			return push(ctx, x)
		}
		return refusal.New(metadata.ErrCached, x.repository+" is filled from an upstream and takes no pushes: choose a name with another prefix", nil)
	}
}

func (g *gateway) cachedManifest(ctx context.Context, x *exchange) (*proto.Manifest, error) {
	manifest, warning, err := g.cfg.Upstreams.Manifest(ctx, x.repository, x.reference)
	x.warnOfUpstream(warning)
	return manifest, err
}

func (x *exchange) warnOfUpstream(warning string) {
	if warning != "" {
		headers.Warn(x.w.Header(), warning)
	}
}

func (g *gateway) getCachedBlob(ctx context.Context, x *exchange) error {
	watched, stale := metadata.WatchStale(ctx)
	blob, err := g.cfg.Upstreams.BlobRanges(watched, x.repository, x.reference, x.wantedRange(), x.r.Method == http.MethodHead)
	if err != nil {
		return fmt.Errorf("look up blob %s: %w", x.reference, err)
	}
	defer blob.Close()
	if blob.Once {
		x.r.Header.Del("Range")
	}
	return upstream.Told(g.sendBlob(ctx, x, blob.Blob, stale, blob.Read), x.repository)
}

// withoutCached keeps cached repositories from the patterns of copies, which would fetch all their platforms.
func (g *gateway) withoutCached(x *exchange, repositories []string) []string {
	if !x.copies() || x.restores {
		return repositories
	}
	return slices.DeleteFunc(repositories, func(name string) bool { return g.cfg.Upstreams.Names().Prefixed(name) != "" })
}

// listCachedTags lists the upstream's tags. Copies and mirrors, which would fetch them all, get those that are here.
func (g *gateway) listCachedTags(ctx context.Context, x *exchange) error {
	p, err := parsePage(x.query)
	if err != nil || x.copies() {
		return g.listTags(ctx, x)
	}
	tags, warning, err := g.cfg.Upstreams.Tags(ctx, x.repository)
	tags = slices.DeleteFunc(tags, func(tag string) bool { return tag <= p.after })
	more := len(tags) > p.limit()
	if x.warnOfUpstream(warning); warning != "" {
		tags, more, err = g.metadata.Tags(ctx, x.repository, p.after, p.limit())
	}
	if err != nil {
		return fmt.Errorf("list tags: %w", err)
	}
	if tags, more = p.cut(tags[:min(len(tags), p.limit())], more); more {
		x.linkNext("/v2/"+x.cached.asked+"/tags/list", url.Values{"n": {strconv.Itoa(p.entries)}, "last": {tags[len(tags)-1]}, "ns": x.query["ns"]})
	}
	return x.replyJSON(http.StatusOK, "application/json", map[string]any{"name": x.cached.asked, "tags": tags})
}

// listCachedReferrers lists the upstream's referrers or, if it names none, those that are here. Clients filter by type themselves.
func (g *gateway) listCachedReferrers(ctx context.Context, x *exchange) error {
	referrers, warning, err := g.cfg.Upstreams.Referrers(ctx, x.repository, x.reference)
	x.warnOfUpstream(warning)
	switch {
	case len(referrers) > 0:
		return x.replyJSON(http.StatusOK, manifests.OCIIndexType, v1.Index{SchemaVersion: 2, MediaType: manifests.OCIIndexType, Manifests: referrers})
	case x.cached.denial != nil:
		if known, _ := g.cfg.Upstreams.Store.HasRepository(ctx, x.repository); !known {
			return metadata.ErrRepositoryUnknown
		}
	case err != nil && !x.mayBeProbing() && !errors.Is(err, metadata.ErrRepositoryUnknown):
		return fmt.Errorf("list referrers of %s: %w", x.reference, err)
	}
	return g.listReferrers(ctx, x)
}

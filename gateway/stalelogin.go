package gateway

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/policy"
)

// With auth.stale-as-anonymous, a client whose login fails may pull what everybody may. For anything else it gets the login's error.

// permitStale returns the failure of a request's login, unless the request may go on as anonymous.
func (g *gateway) permitStale(ctx context.Context, x *exchange, needed policy.Rights, failure error) error {
	if needed != policy.Pull || !g.auth.StaleLogins.Covers(&x.login, failure) {
		return failure
	}
	x.who = login.Identity{Method: login.MethodNone}
	if g.permitRepository(ctx, x, needed) != nil {
		return failure
	}
	if x.cached != nil {
		x.cached.denial = failure
	}
	g.takeForAnonymous(x, x.repository, failure)
	return nil
}

// forgiveStale reports whether a request for a token goes on as anonymous. 'docker login' asks for no scope, so it still fails.
func (g *gateway) forgiveStale(x *exchange, scopes []scope, failure error) bool {
	if !g.auth.StaleLogins.Covers(&x.login, failure) || slices.ContainsFunc(scopes, scope.writes) {
		return false
	}
	at := slices.IndexFunc(scopes, g.isPublicPull)
	if at < 0 {
		return false
	}
	g.takeForAnonymous(x, scopes[at].name, failure)
	return true
}

func (s scope) writes() bool { return s.wants(actionPush) || s.wants(actionDelete) }

// isPublicPull reports whether an anonymous token is of use for a scope. The clients of edges get their tokens here, too.
func (g *gateway) isPublicPull(asked scope) bool {
	if asked.kind != scopeRepository || !asked.wants(actionPull) || !reference.ValidRepository(asked.name) {
		return false
	}
	return len(g.grant(policy.Subject{}, []scope{asked})) > 0 || g.auth.StaleLogins.OpenAtEdge(asked.name)
}

// takeForAnonymous records the failed login like any other, and that the client relies on the setting.
func (g *gateway) takeForAnonymous(x *exchange, repository string, failure error) {
	row := errcode.Find(failure)
	reason := x.entries(row, failure)[0].Message
	x.who = login.Identity{Method: login.MethodNone, Remark: "your login has failed: " + reason}
	g.audit(x, row.Status, refusal.New(failure, "taken for anonymous to pull "+repository+": "+reason, nil))
	g.metrics.logins.WithLabelValues("unknown", audit.ResultDenied).Inc()
	g.metrics.staleLogins.Inc()
	g.auth.StaleLogins.Add(&x.login, repository, g.now())
}

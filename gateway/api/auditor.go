package api

import (
	"context"
	"net/http"
)

// An auditor gets the answers of an operator from routes that only read, and has no standing on any other. So no handler has to know of
// auditors, unless it shows a secret to operators or says what the caller may do.

type readsOnlyKey struct{}

// within marks the context of a request with the kind of its route. A nested request gets a mark of its own.
func (r Route) within(ctx context.Context) context.Context {
	return context.WithValue(ctx, readsOnlyKey{}, r.Method == http.MethodGet)
}

// Audits reports whether the caller is answered as an auditor: the route only reads, and they may audit but not operate the cluster.
func (a *API) Audits(ctx context.Context) bool {
	return ctx.Value(readsOnlyKey{}) == true && !a.cfg.Open && a.cfg.Policy().Audits(CallerOf(ctx).Subject) && !a.isOperator(ctx)
}

// ForChanges returns a context in which the API judges the caller as a route does that changes something.
func ForChanges(ctx context.Context) context.Context { return Route{}.within(ctx) }

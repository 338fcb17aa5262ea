package api

import (
	"context"
	"net/http"
	"runtime"
	"time"

	"github.com/atollregistry/atoll/gateway/limit"
)

// searchWait is how long a search waits for its turn, and maxWaitingSearches how many may.
const (
	searchWait         = 20 * time.Second
	maxWaitingSearches = 1024
)

// newSearchLimit leaves half of the processors to pushes and pulls.
func newSearchLimit() *limit.Limiter {
	busy := &Error{Status: http.StatusServiceUnavailable, Code: "busy",
		Message: "this node is at its limit of searches at once: send fewer at a time, or ask an operator for more processors or nodes"}
	searches := limit.NewNamed("searches", int64(max(1, runtime.GOMAXPROCS(0)/2)), searchWait, busy, limit.Metrics{})
	searches.MaxWaiting = maxWaitingSearches
	return searches
}

// Searching wraps a handler that may go through many records, so that callers take turns.
func (g Group) Searching[In, Out any](handle func(context.Context, *In) (Out, error)) func(context.Context, *In) (Out, error) {
	return func(ctx context.Context, in *In) (none Out, _ error) {
		if err := g.Store.CatchUpForNames(ctx); err != nil { // No turn is spent on waiting for the leader.
			return none, err
		}
		release, err := g.API.searches.Acquire(ctx, 1)
		if err != nil {
			return none, err
		}
		defer release()
		return handle(ctx, in)
	}
}

package api

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/consensus/util/brief"
)

// maxLaggards bounds the nodes or edges that one warning names.
const maxLaggards = 10

// Laggards find those who may serve without knowing of a change that was just made. Each function returns their names, and may be nil.
type Laggards struct {
	Nodes, Edges func(context.Context) []string
}

// Unconfirmed names the nodes and edges that have not confirmed a revocation or a ban. Others than operators learn only their number.
func (a *API) Unconfirmed(ctx context.Context) (warnings []string) {
	warn := func(what string, find func(context.Context) []string) {
		if find == nil {
			return
		}
		names := find(ctx)
		which := fmt.Sprint(len(names), " in all")
		if a.Operates(ctx) {
			which = brief.Join(names, maxLaggards, ", ")
		}
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s have not confirmed this (%s): "+
				"one that runs but is cut off serves pulls as before, until it is back or stopped", what, which))
		}
	}
	warn("nodes", a.Laggards.Nodes)
	warn("edges", a.Laggards.Edges)
	return warnings
}

package api

import (
	"context"

	"github.com/danielgtaylor/huma/v2"
)

func noPrecheck(huma.Context) error { return nil }

// Add adds a route whose handler checks permissions on repositories and writes the audit log itself.
//
// Deprecated: declare an Op, and use HandleResponse.
func Add[In, Out any](a *API, route Route, handle func(ctx context.Context, in *In) (*Out, error)) {
	a.add(route, noPrecheck, handle)
}

// AddAnswer is Add for a route whose answer has a body and nothing else.
//
// Deprecated: declare an Op, and use Op.Handle.
func AddAnswer[In, Out any](a *API, route Route, handle func(ctx context.Context, in *In) (Out, error)) {
	a.addAnswer(route, noPrecheck, handle)
}

package cli

import (
	"context"
	"net/url"

	"github.com/atollregistry/atoll/gateway/api"
)

// Call asks the API by a path that comes after api.Prefix.
//
// Deprecated: use Do.
func Call[T any](ctx context.Context, data, method, path string, query url.Values) (*T, error) {
	return Send[T](ctx, data, method, path, query, nil)
}

// Send is Call with a body, which is sent as JSON.
//
// Deprecated: use Do.
func Send[T any](ctx context.Context, data, method, path string, query url.Values, body any) (*T, error) {
	return send[T](ctx, data, api.Request{Method: method, Path: path, Query: query, Body: body})
}

// EachPage visits a list of the API, page by page.
//
// Deprecated: use Pages.
func EachPage[T any](ctx context.Context, data, path string, query url.Values, visit func(items []T) error) error {
	return eachPage(ctx, data, path, query, visit)
}

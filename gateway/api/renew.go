package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/atollregistry/atoll/gateway/access/login"
)

var errLoginOver = &Error{Status: http.StatusUnauthorized, Code: "unauthenticated", Message: "your login has ended: log in again"}

type renewalKey struct{}

// WithRenewal returns a context for requests of somebody that can last longer than their login: who finds out anew who
// asks.
func WithRenewal(ctx context.Context, who func(context.Context) (login.Identity, error)) context.Context {
	return context.WithValue(ctx, renewalKey{}, who)
}

// Renew returns the context of a request that lasts with the caller as they are now, with the groups that they have now. It
// fails once a new request with the same login would.
func Renew(ctx context.Context) (context.Context, error) {
	who, _ := ctx.Value(renewalKey{}).(func(context.Context) (login.Identity, error))
	if who == nil {
		return ctx, nil
	}
	now, err := who(ctx)
	if errors.Is(err, login.ErrUnauthenticated) || err == nil && CallerOf(ctx).Presented && !now.Presented {
		err = errLoginOver
	}
	if err != nil {
		return ctx, err
	}
	return WithCaller(ctx, now, ClientOf(ctx)), nil
}

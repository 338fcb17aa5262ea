package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// A context tells a Store two things: the account, and the request. All else is a parameter, or belongs to a writer (store_origin.go).

type accountKey struct{}

// WithAccount names who is behind the changes made with the returned context: "user:NAME", "robot:NAME" or the like.
func WithAccount(ctx context.Context, account string) context.Context {
	return context.WithValue(ctx, accountKey{}, account)
}

// AccountOf returns the account set by WithAccount, or an empty string.
func AccountOf(ctx context.Context) string {
	account, _ := ctx.Value(accountKey{}).(string)
	return account
}

// requestScope is what all reads and writes of one request share. Each field may be zero.
type requestScope struct {
	client *proto.ClientRequest
	// restores is set for a push that restores a backup.
	restores bool
	barrier  *barrier
	stale    *Stale
}

type requestKey struct{}

func requestOf(ctx context.Context) requestScope {
	request, _ := ctx.Value(requestKey{}).(requestScope)
	return request
}

// WithClientRequest names the request behind the changes made with the returned context.
func WithClientRequest(ctx context.Context, client *proto.ClientRequest) context.Context {
	request := requestOf(ctx)
	request.client = client
	return context.WithValue(ctx, requestKey{}, request)
}

// ClientRequestOf returns what WithClientRequest has set, or nil.
func ClientRequestOf(ctx context.Context) *proto.ClientRequest { return requestOf(ctx).client }

// FromBackup marks a request as part of the restore of a backup, so that its writes are those of Store.AsRestore.
func FromBackup(ctx context.Context) context.Context {
	request := requestOf(ctx)
	request.restores = true
	return context.WithValue(ctx, requestKey{}, request)
}

// IsFromBackup reports whether FromBackup has marked a context.
func IsFromBackup(ctx context.Context) bool { return requestOf(ctx).restores }

package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// deprecatedOptions are the parameters that programs written for releases up to 0.4.0 pass in a context.
type deprecatedOptions struct {
	fromPrimary, paced bool
	upstream           *proto.Upstream
	extentsFrom        uint64
}

type deprecatedOptionsKey struct{}

func deprecatedOptionsOf(ctx context.Context) deprecatedOptions {
	options, _ := ctx.Value(deprecatedOptionsKey{}).(deprecatedOptions)
	return options
}

func withDeprecatedOption(ctx context.Context, set func(*deprecatedOptions)) context.Context {
	options := deprecatedOptionsOf(ctx)
	set(&options)
	return context.WithValue(ctx, deprecatedOptionsKey{}, options)
}

// FromPrimary marks the writes made with the returned context as a standby's copies.
//
// Deprecated: use Store.AsStandby.
func FromPrimary(ctx context.Context) context.Context {
	return withDeprecatedOption(FromBackup(ctx), func(o *deprecatedOptions) { o.fromPrimary = true })
}

// FromUpstream marks the writes made with the returned context as fetched from this revision of an upstream.
//
// Deprecated: use Store.AsCacheOf.
func FromUpstream(ctx context.Context, upstream *proto.Upstream) context.Context {
	return withDeprecatedOption(WithAccount(ctx, upstreamAccount(upstream)), func(o *deprecatedOptions) { o.upstream = upstream })
}

// Paced returns a context in which Inventory spreads its reads out.
//
// Deprecated: use Store.InventoryInBackground.
func Paced(ctx context.Context) context.Context {
	return withDeprecatedOption(ctx, func(o *deprecatedOptions) { o.paced = true })
}

// WithExtentsFrom returns a context with which Upload returns only the extents at an offset or later.
//
// Deprecated: use Store.UploadFrom.
func WithExtentsFrom(ctx context.Context, offset uint64) context.Context {
	return withDeprecatedOption(ctx, func(o *deprecatedOptions) { o.extentsFrom = offset })
}

// WithGuess returns ctx.
//
// Deprecated: it has no effect, since every read waits for a read index.
func WithGuess(ctx context.Context) context.Context { return ctx }

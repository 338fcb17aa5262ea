package upstream

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/atollregistry/atoll/gateway/push"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// maxStoring bounds the blobs that a node stores at once, so that pushes find buffers. Others wait in their spools.
	maxStoring = 16
	// maxWaitingLayers bounds the queue of completeImages. What it misses is fetched when a client asks.
	maxWaitingLayers = 1024
)

// keepBlob stores a blob while it arrives.
func (u *Upstreams) keepBlob(ctx context.Context, s *source, t *transfer) {
	if err := u.storeBlob(ctx, s, t); t.now().err == nil {
		u.noteKept(t.blobName, err)
	}
}

func (u *Upstreams) storeBlob(ctx context.Context, s *source, t *transfer) error {
	if err := u.Store.RequireTakesImages(ctx); err != nil {
		return err
	}
	if u.exceedsQuota(t.repository, t.size) {
		return metadata.ErrQuota
	}
	body, err := t.read(ctx, 0, t.size)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // only read
	body.held = 0                       // The others wait for this reader.
	pushes := push.NewReceiver(u.Store.AsCacheOf(s.Upstream), u.Blobs, u.storing, &u.buffers, u.Log)
	return pushes.StoreBlob(ctx, t.repository, t.digest, body)
}

// exceedsQuota saves writing shards in vain. The state machine has the last word.
func (u *Upstreams) exceedsQuota(repository string, size uint64) bool {
	return slices.ContainsFunc(u.Store.LocalPolicy().Quotas(repository), func(quota policy.Quota) bool {
		used, err := u.Store.LocalUsage(quota.String())
		return err == nil && quota.Bytes > 0 && used.GetBytes()-used.GetHistoryBytes()+size > quota.Bytes
	})
}

// noteKept is told how storing a blob has ended.
func (u *Upstreams) noteKept(name blobName, err error) {
	if err != nil {
		u.notKept(name.repository, name.digest, err)
		return
	}
	select {
	case u.layers <- name:
	default:
	}
}

func (u *Upstreams) notKept(repository, digest string, err error) {
	if errors.Is(err, metadata.ErrStandby) || errors.Is(err, metadata.ErrFrozen) { // Neither is meant to keep it.
		return
	}
	reason := "quota"
	if !errors.Is(err, metadata.ErrQuota) {
		reason = "failed"
		u.Log.Warn().Err(err).Str("repository", repository).Str("digest", digest).Msg("passed on from the upstream, but not kept")
	}
	u.metrics.notKept.WithLabelValues(nameOf(repository), reason).Inc()
}

// completeImages fetches the rest of each image of which a layer was fetched. Clients skip the layers that they have, and the next
// client may need those when the upstream is gone.
func (u *Upstreams) completeImages(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case layer := <-u.layers:
			if err := u.completeImage(ctx, layer); err != nil {
				u.Log.Info().Err(err).Str("repository", layer.repository).Str("layer", layer.digest).Msg("the rest of an image is left until a client asks")
			}
		}
	}
}

func (u *Upstreams) completeImage(ctx context.Context, layer blobName) error {
	for last := ""; ; {
		missing, err := u.Store.RestOfImage(ctx, layer.repository, layer.digest)
		if err != nil || len(missing) == 0 || missing[0].GetDigest() == last || u.exceedsQuota(layer.repository, missing[0].GetSize()) {
			return err
		}
		last = missing[0].GetDigest()
		if err := u.awaitBlob(ctx, blobName{layer.repository, last}); err != nil {
			return err
		}
	}
}

// awaitBlob has a blob fetched, and waits for its last byte.
func (u *Upstreams) awaitBlob(ctx context.Context, name blobName) error {
	t, err := u.join(ctx, u.keyOf(name))
	if err != nil {
		return err
	}
	defer t.release()
	body, err := t.read(ctx, t.size-min(t.size, 1), min(t.size, 1))
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // only read
	_, err = io.ReadAll(body)
	return err
}

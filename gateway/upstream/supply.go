package upstream

import (
	"context"
	"errors"
	"io"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// supply is where a transfer gets its blob. It gives the last bytes only if all are right.
type supply struct {
	io.ReadCloser
	size uint64
	// keepFor is set if the transfer is to store the blob.
	keepFor *source
}

func (u *Upstreams) openSupply(ctx context.Context, t *transfer) (supply, error) {
	if t.twin != nil {
		defer t.twin.release()
	}
	if t.route == viaPeers {
		return u.openRelay(ctx, t.blobName)
	}
	if blob, err := u.Store.SoundBlob(ctx, t.repository, t.digest); err == nil {
		return u.openStored(ctx, blob)
	} else if !metadata.IsAbsent(err) {
		return supply{}, err
	}
	s, err := u.sourceOf(t.repository)
	if err != nil {
		return supply{}, err
	}
	if shared, err := u.openShared(ctx, s, t); err == nil || failureIn(err) != nil {
		return shared, err
	}
	body, size, err := u.download(ctx, s, t.blobName)
	return supply{body, size, s}, err
}

func (u *Upstreams) openStored(ctx context.Context, blob *proto.Blob) (supply, error) {
	body, err := u.Blobs.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
	return supply{ReadCloser: body, size: blob.GetSize()}, err
}

var errNotShared = errors.New("no other repository of the upstream has the blob")

// openShared takes a blob from another repository of the same upstream, if the upstream confirms that both have it. Knowing a
// digest must not be enough to read it, and no upstream is believed about what came from elsewhere.
func (u *Upstreams) openShared(ctx context.Context, s *source, t *transfer) (supply, error) {
	holders, _, err := u.Store.BlobRepositories(ctx, t.digest, s.GetName()+"/", 1)
	stored := err == nil && len(holders) > 0 && nameOf(holders[0]) == s.GetName()
	if !stored && (t.twin == nil || t.twin.awaitOpen(ctx) != nil) {
		return supply{}, errNotShared
	}
	if _, err := u.answerSize(ctx, question{source: s, repository: t.repository, reference: t.digest}); err != nil {
		return supply{}, err
	}
	if !stored {
		body, err := t.twin.read(ctx, 0, t.twin.size)
		return supply{body, t.twin.size, s}, err
	}
	blob, err := u.Store.SoundBlob(ctx, holders[0], t.digest)
	if err != nil {
		return supply{}, err
	}
	u.noteKept(t.blobName, u.Store.AsCacheOf(s.Upstream).MountBlob(ctx, t.repository, holders[0], t.digest))
	return u.openStored(ctx, blob)
}

package push

import (
	"context"
	"io"
	"uuid"

	"github.com/atollregistry/atoll/blobstore"
)

// StoreBlob stores a whole blob that no client sends, and leaves no upload behind if it fails.
func (r *Receiver) StoreBlob(ctx context.Context, repository, digest string, content io.Reader) error {
	p := &Push{Repository: repository, Progress: blobstore.Progress{UploadID: uuid.New().String()}}
	defer p.End()
	if err := p.PrepareHash(digest); err != nil {
		return err
	}
	err := r.Receive(ctx, p, content)
	if err == nil {
		err = r.Commit(ctx, p, digest)
	}
	if err != nil {
		r.Abandon(ctx, p.Repository, p.UploadID, p.Owner)
	}
	return err
}

package push

import (
	"context"
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/proto"
)

// touchEvery is how often the upload's record is touched while a chunk arrives, which can take hours: an upload without
// changes may have to give way to new ones (metadata.UploadRest).
const touchEvery = 3 * time.Minute

// keeper touches the record of one upload.
type keeper struct {
	receiver   *Receiver
	ctx        context.Context
	repository string
	timer      *time.Timer
	// mu is held while the record is touched. It guards uploadID and progress.
	mu       sync.Mutex
	uploadID string
	progress blobstore.Progress
}

// keep touches the push's record until stop is called.
func (r *Receiver) keep(ctx context.Context, p *Push) (k *keeper, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	k = &keeper{receiver: r, ctx: ctx, repository: p.Repository, uploadID: p.UploadID, progress: p.Progress}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.timer = time.AfterFunc(r.TouchEvery-p.idle, k.touch)
	return k, func() {
		cancel()
		k.mu.Lock() // waits for a running touch
		defer k.mu.Unlock()
		k.timer.Stop()
	}
}

// note stores what was recorded last.
func (k *keeper) note(uploadID string, progress blobstore.Progress) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.uploadID, k.progress = uploadID, progress
}

// touch updates the record without changing it. If that fails, the next one will do; if another request has continued
// the upload, it is alive anyway.
func (k *keeper) touch() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ctx.Err() != nil {
		return
	}
	if k.progress.Size > 0 { // otherwise there is no record yet
		_ = k.receiver.records.ExtendUpload(k.ctx, &proto.ExtendUpload{
			Id: k.uploadID, Repository: k.repository, ExpectedSize: k.progress.Size, HashStates: k.progress.Hashes,
		})
	}
	k.timer.Reset(k.receiver.TouchEvery)
}

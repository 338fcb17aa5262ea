package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/push"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// startUpload answers POST to the uploads path: a mount, a blob in a single request, or a new upload.
func (g *gateway) startUpload(ctx context.Context, x *exchange) error {
	if algorithm := x.query.Get("digest-algorithm"); algorithm != "" && reference.NewHash(algorithm) == nil {
		return refusal.New(refusal.ErrDigestInvalid, "unsupported digest algorithm", map[string]string{"algorithm": algorithm})
	}
	if mount := x.query.Get("mount"); mount != "" {
		mounted, err := g.mountBlob(ctx, x, mount)
		if err != nil {
			return err
		}
		x.mounted = mounted
		if mounted {
			return x.replyCreated(blobPath(x.repository, mount), mount)
		}
	}
	if x.query.Get("digest") != "" {
		return g.pushWhole(ctx, x)
	}
	id, err := g.metadata.NewUpload(ctx, x.repository, g.owner(x), g.cfg.UploadsPerAccount)
	if err != nil {
		return fmt.Errorf("start upload: %w", err)
	}
	x.setUpload(id, 0)
	return x.reply(http.StatusAccepted)
}

// mountBlob links a blob of another repository, or finds it in this one. A missing or malformed source is no error: the
// client gets an upload instead, since containerd aborts a push whose mount is refused.
func (g *gateway) mountBlob(ctx context.Context, x *exchange, digest string) (mounted bool, err error) {
	if reference.CheckDigest(digest) != nil {
		return false, nil
	}
	// A repository that the client may not read counts as missing.
	if from := x.query.Get("from"); reference.ValidRepository(from) && g.mayPull(x, from) {
		mounted, err = g.mountFrom(ctx, x, from, digest)
		if err != nil || mounted {
			return mounted, err
		}
	}
	_, err = g.metadata.RetainBlob(ctx, x.repository, digest)
	if err == nil {
		return true, nil
	}
	if !isMissing(err) {
		return false, fmt.Errorf("look up blob %s: %w", digest, err)
	}
	if x.query.Has("from") {
		return false, nil
	}
	return g.mountAny(ctx, x, digest)
}

// maxMountSources is how many repositories are examined for one that the client may mount from. A base image can be in
// thousands; beyond this the client pushes the blob, which is not stored twice.
const maxMountSources = 1000

// mountAny links a blob of any repository that the client may read. The client has not named the source, and may have the digest
// from a stranger's file, so nothing leaves the private projects in this way.
func (g *gateway) mountAny(ctx context.Context, x *exchange, digest string) (mounted bool, err error) {
	repositories, _, err := g.metadata.BlobRepositories(ctx, digest, "", maxMountSources)
	if err != nil {
		return false, fmt.Errorf("look up repositories of blob %s: %w", digest, err)
	}
	i := slices.IndexFunc(repositories, func(from string) bool {
		return g.mayPull(x, from) && !g.metadata.LocalPolicy().WouldPublish(from, x.repository)
	})
	if i < 0 {
		return false, nil
	}
	return g.mountFrom(ctx, x, repositories[i], digest)
}

// mountFrom links a blob of a repository. It is no error if the blob is not there, or not any more.
func (g *gateway) mountFrom(ctx context.Context, x *exchange, from, digest string) (mounted bool, err error) {
	err = g.metadata.MountBlob(ctx, x.repository, from, digest)
	if isMissing(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("mount blob %s from %s: %w", digest, from, err)
	}
	x.mountedFrom = from
	return true, nil
}

func isMissing(err error) bool {
	return errors.Is(err, metadata.ErrBlobUnknown) || errors.Is(err, metadata.ErrRepositoryUnknown)
}

// uploadStatus answers GET and HEAD of an upload with its size.
func (g *gateway) uploadStatus(ctx context.Context, x *exchange) error {
	upload, err := g.openUpload(ctx, x)
	if err != nil {
		return err
	}
	x.setUpload(upload.GetId(), upload.GetSize())
	return x.reply(http.StatusNoContent)
}

// findUpload returns an upload, finished or not, without its extents. For others than its owner it does not exist.
func (g *gateway) findUpload(ctx context.Context, x *exchange) (*proto.Upload, error) {
	owner := g.owner(x)
	begunBy := owner
	if x.login.Outlived {
		begunBy = "" // An expired token may only continue an upload. Without an owner, none is found that has no record yet.
	}
	upload, err := g.pushes.Upload(ctx, x.repository, x.reference, begunBy, math.MaxUint64)
	if err != nil {
		return nil, fmt.Errorf("look up upload %s: %w", x.reference, err)
	}
	if g.auth == nil {
		return upload, nil
	}
	orphaned, err := g.isOfRemovedAccount(x, upload)
	if err != nil {
		return nil, err
	}
	if orphaned || upload.GetOwner() != owner {
		return nil, fmt.Errorf("look up upload %s, which is somebody else's: %w", x.reference, metadata.ErrUploadUnknown)
	}
	return upload, nil
}

// openUpload returns an upload in progress.
func (g *gateway) openUpload(ctx context.Context, x *exchange) (*proto.Upload, error) {
	upload, err := g.findUpload(ctx, x)
	if err != nil {
		return nil, err
	}
	if upload.GetFinishedDigest() != "" {
		return nil, fmt.Errorf("look up upload %s: %w", x.reference, metadata.ErrUploadFinished)
	}
	return upload, nil
}

// cancelUpload answers DELETE of an upload.
func (g *gateway) cancelUpload(ctx context.Context, x *exchange) error {
	if g.auth != nil {
		if _, err := g.findUpload(ctx, x); err != nil {
			return err
		}
	}
	if err := g.metadata.CancelUpload(ctx, x.repository, x.reference, g.owner(x)); err != nil {
		return fmt.Errorf("cancel upload %s: %w", x.reference, err)
	}
	return x.reply(http.StatusNoContent)
}

// extendUpload answers PATCH: more bytes for an upload. They count once they are durable and recorded; after an error,
// only whole extents do.
func (g *gateway) extendUpload(ctx context.Context, x *exchange) error {
	upload, err := g.openUpload(ctx, x)
	if err != nil {
		return err
	}
	p := push.Resume(x.repository, g.owner(x), g.cfg.UploadsPerAccount, upload)
	defer p.End()
	if err := g.placeChunk(ctx, x, p); err != nil {
		return err
	}
	if upload.GetSize() == 0 {
		if err := g.metadata.CheckUploads(p.Owner, p.OwnerLimit); err != nil {
			return fmt.Errorf("extend upload %s: %w", p.UploadID, err)
		}
	}
	if err := g.receive(ctx, x, p); err != nil {
		return g.explainSize(x, err)
	}
	if err := g.pushes.RecordTail(ctx, p); err != nil {
		// It is no failure if an earlier try of this request has recorded the same bytes meanwhile.
		repeated := x.r.Header.Get("Content-Range") == "" && g.pushes.SentTwice(ctx, p, err)
		if !repeated {
			return g.explainSize(x, err)
		}
	}
	g.pushes.Merge(ctx, p, upload)
	x.setUpload(upload.GetId(), p.Progress.Size-p.Behind)
	return x.reply(http.StatusAccepted)
}

// checkChunk compares Content-Range, if given, with the upload's size and the length of the body.
func (x *exchange) checkChunk(size uint64) error {
	header, single := headers.Single(x.r.Header.Values("Content-Range"))
	if single && header == "" {
		return nil
	}
	first, last, ok := headers.ParseContentRange(header)
	if !ok || !single {
		return refusal.New(refusal.ErrChunkMalformed, "Content-Range is not FIRST-LAST", map[string]string{"contentRange": header})
	}
	if first != size {
		return x.outOfOrder(size)
	}
	length := last - first + 1
	if x.r.ContentLength >= 0 && uint64(x.r.ContentLength) != length {
		return refusal.New(refusal.ErrSizeInvalid, "Content-Range and Content-Length disagree", nil)
	}
	x.body.announce(length)
	return nil
}

// tellPosition tells the client of a refused chunk where the upload ends. An empty upload has no position to tell: "0-0"
// would make regctl continue at byte 1.
func (x *exchange) tellPosition(size uint64) {
	x.setUpload(x.reference, size)
	if size == 0 {
		x.w.Header().Del("Range")
	}
}

// outOfOrder refuses a chunk that does not begin at the end of the upload.
func (x *exchange) outOfOrder(size uint64) error {
	x.tellPosition(size)
	return refusal.New(refusal.ErrRangeInvalid, fmt.Sprintf("the upload has %d bytes", size), map[string]uint64{"size": size})
}

// explainSize adds the upload's size to the response if another writer won, so that the client can continue from there.
func (g *gateway) explainSize(x *exchange, err error) error {
	if conflict, ok := errors.AsType[*metadata.UploadSizeError](err); ok && x.operation == opUpload {
		x.tellPosition(conflict.Size)
	}
	return err
}

// finishUpload answers PUT: the last bytes of an upload, if any, and its digest.
func (g *gateway) finishUpload(ctx context.Context, x *exchange) error {
	digest, err := x.digestParameter()
	if err != nil {
		return err
	}
	upload, err := g.findUpload(ctx, x)
	if err != nil {
		return err
	}
	return g.explainSize(x, g.finishFound(ctx, x, upload, digest))
}

// finishFound is finishUpload with the upload's record.
func (g *gateway) finishFound(ctx context.Context, x *exchange, upload *proto.Upload, digest string) error {
	if finished := upload.GetFinishedDigest(); finished != "" {
		return g.finishAgain(ctx, x, finished, digest)
	}
	p := push.Resume(x.repository, g.owner(x), g.cfg.UploadsPerAccount, upload)
	defer p.End()
	if err := g.placeChunk(ctx, x, p); err != nil {
		return err
	}
	p.Restartable = upload.GetSize() == 0 && x.r.Header.Get("Content-Range") == ""
	if err := g.finish(ctx, x, p, digest); err != nil {
		if p.UploadID != x.reference { // A large blob has got an upload of its own, which the client does not know.
			g.pushes.Abandon(ctx, p.Repository, p.UploadID, p.Owner)
		}
		if errors.Is(err, refusal.ErrDigestInvalid) || errors.Is(err, metadata.ErrUploadLost) {
			// Nobody can continue an upload that has wrong bytes or lost some.
			g.pushes.Abandon(ctx, x.repository, x.reference, p.Owner)
		}
		return err
	}
	return x.replyCreated(blobPath(x.repository, digest), digest)
}

// receive appends the request's body to the push.
func (g *gateway) receive(ctx context.Context, x *exchange, p *push.Push) error {
	err := g.receiveWithinBudget(ctx, x, p)
	if bodyErr := x.body.failed(); bodyErr != nil {
		return bodyErr
	}
	if err == nil {
		x.upload = p.UploadID
	}
	return err
}

// finish receives the rest of a push and commits the blob.
func (g *gateway) finish(ctx context.Context, x *exchange, p *push.Push, digest string) error {
	if err := p.PrepareHash(digest); err != nil {
		return err
	}
	if !x.body.ended() {
		if err := g.receive(ctx, x, p); err != nil {
			return err
		}
	}
	return g.pushes.Commit(ctx, p, digest)
}

// finishAgain answers a repeated PUT: the client or a balancer did not get the first response.
func (g *gateway) finishAgain(ctx context.Context, x *exchange, finished, digest string) error {
	if digest != finished {
		return fmt.Errorf("finish upload %s with another digest: %w", x.reference, metadata.ErrUploadFinished)
	}
	if _, err := g.metadata.RetainBlob(ctx, x.repository, digest); err != nil {
		if isMissing(err) { // deleted or lost since: the client must push it again
			return fmt.Errorf("finish upload %s again: %w", x.reference, metadata.ErrUploadFinished)
		}
		return fmt.Errorf("look up blob %s: %w", digest, err)
	}
	// Some clients read no response before they have sent everything.
	if _, err := io.Copy(io.Discard, x.body); err != nil {
		return err
	}
	return x.replyCreated(blobPath(x.repository, digest), digest)
}

// pushWhole answers POST with a digest: a blob in a single request. An upload is recorded only if the blob is large
// enough to have extents recorded on the way.
func (g *gateway) pushWhole(ctx context.Context, x *exchange) error {
	digest, err := x.digestParameter()
	if err != nil {
		return err
	}
	p := &push.Push{Repository: x.repository, Owner: g.owner(x)}
	defer p.End()
	if err := g.finish(ctx, x, p, digest); err != nil {
		g.pushes.Abandon(ctx, p.Repository, p.UploadID, p.Owner)
		return err
	}
	return x.replyCreated(blobPath(x.repository, digest), digest)
}

package rescue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/recovery/verify"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxTries bounds the tries of one push while the cluster is unavailable, and retryPause is the time between them.
	maxTries   = 10
	retryPause = time.Second
)

// errDeleted says that an image stays away because somebody wants that.
var errDeleted = errors.New("was deleted since")

// errShardsGone says that it is no use to wait for a blob's shards.
var errShardsGone = errors.New("too few of its shards are left, though all data nodes answer: the others went with the rollback")

// pusher pushes what the cluster lacks: blobs before their manifests, manifests before their index, and tags last. The registry
// checks every digest, as in any push.
type pusher struct {
	old     *metadata.Archive
	cluster *metadata.Store
	shards  *blobstore.Store
	target  transfer.Target
	judge   *judge
	report  *report
	// silent returns the names of the data nodes that don't answer.
	silent func() []string

	// lacking has the manifests that the cluster lacks, and tried how the pushes of those have ended.
	lacking map[name]bool
	tried   map[name]error
}

// pushAll reports what fails and goes on. It returns an error if ctx ends or the cluster stays unavailable.
func (p *pusher) pushAll(ctx context.Context, difference *metadata.Difference) error {
	p.lacking, p.tried = map[name]bool{}, map[name]error{}
	for _, manifest := range difference.Manifests {
		p.lacking[name{manifest.Repository, manifest.Digest}] = true
	}
	for _, manifest := range difference.Manifests {
		if n := (name{manifest.Repository, manifest.Digest}); p.judge.isLost(n) {
			if err := p.record(ctx, n, "", p.image(ctx, n)); err != nil {
				return err
			}
		}
	}
	for _, tag := range difference.Tags {
		if p.judge.isLost(name{tag.Repository, tag.Tag}) {
			if err := p.tag(ctx, tag); err != nil {
				return err
			}
		}
	}
	for _, blob := range difference.Blobs {
		if n := (name{blob.Repository, blob.Digest}); !p.judge.isDeleted(n) {
			// No image is missing without it, and a client that goes on with its push is told to send it again.
			if err := p.blob(ctx, n); isFinal(ctx, err) {
				return err
			} else if err != nil {
				p.report.line(outcomeLeft, n.String(), "no image has this blob, and it can't be pushed: "+err.Error())
			} else {
				p.report.line(outcomeBack, n.String(), "a blob that no image has")
			}
		}
	}
	return nil
}

// isFinal reports whether an error ends the run.
func isFinal(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.Is(err, transfer.ErrUnavailable))
}

// record reports how a push has ended, and returns its error if that is final.
func (p *pusher) record(ctx context.Context, n name, detail string, err error) error {
	switch {
	case err == nil:
		p.report.line(outcomeBack, n.String(), detail)
	case isFinal(ctx, err):
		return fmt.Errorf("push %s: %w", n, err)
	case errors.Is(err, errDeleted):
		p.report.line(outcomeLeft, n.String(), err.Error())
	default:
		if errors.Is(err, errShardsGone) {
			p.report.gone++
		}
		p.report.line(outcomeFailed, n.String(), err.Error())
	}
	return nil
}

// tag sets a lost tag, or else gives its image a spare one.
func (p *pusher) tag(ctx context.Context, tag metadata.Lacking) error {
	n, image := name{tag.Repository, tag.Tag}, name{tag.Repository, tag.Digest}
	if err := p.image(ctx, image); err != nil {
		return p.record(ctx, n, "", err)
	}
	objection := p.judge.objection(tag, p.cluster.LocalPolicy().Immutable(tag.Repository, tag.Tag))
	if objection == "" {
		err := p.setTag(ctx, image, transfer.Tagging{Tag: tag.Tag, Previous: tag.Current})
		if !errors.Is(err, transfer.ErrChanged) {
			return p.record(ctx, n, tag.Digest, err)
		}
		objection = objectionMoved
	}
	spare := name{tag.Repository, spareTag(tag.Tag, tag.Digest)}
	if err := p.setTag(ctx, image, transfer.Tagging{Tag: spare.reference}); err != nil {
		return p.record(ctx, n, "", fmt.Errorf("%s, and %s can't be set instead: %w", objection, spare, err))
	}
	p.report.line(outcomeRenamed, n.String(), fmt.Sprintf("%s, so the lost image is now %s", objection, spare))
	return nil
}

// setTag fails with transfer.ErrChanged if the tag points neither where as says nor at the image.
func (p *pusher) setTag(ctx context.Context, image name, as transfer.Tagging) error {
	err := p.putManifest(ctx, image, as)
	if errors.Is(err, transfer.ErrChanged) {
		if now, failed := p.cluster.TagRecord(ctx, image.repository, as.Tag); failed != nil || now.GetDigest() == image.reference {
			return failed
		}
	}
	return err
}

// image pushes a manifest that the cluster lacks, after all that it needs. Error: errDeleted, among others.
func (p *pusher) image(ctx context.Context, n name) error {
	err, tried := p.tried[n]
	if p.lacking[n] && !tried {
		err = p.pushImage(ctx, n)
		p.tried[n] = err
	}
	return err
}

func (p *pusher) pushImage(ctx context.Context, n name) error {
	manifest, err := p.old.Manifest(ctx, n.repository, n.reference)
	if err != nil {
		return err
	}
	if err := p.checkNotDeleted(ctx, n, manifest); err != nil {
		return err
	}
	for _, part := range manifest.GetManifests() {
		if err := p.image(ctx, name{n.repository, part.GetDigest()}); err != nil && !errors.Is(err, errDeleted) { // An index may lack parts.
			return fmt.Errorf("its part %s: %w", part.GetDigest(), err)
		}
	}
	// Large blobs are the ones that may be gone. They come first, so that a configuration alone does not create a repository.
	needed := slices.SortedStableFunc(slices.Values(manifest.GetBlobs()), func(a, b *proto.Descriptor) int { return cmp.Compare(b.GetSize(), a.GetSize()) })
	for i, blob := range slices.Concat(needed, manifest.GetOptionalBlobs()) {
		optional, link := i >= len(needed), name{n.repository, blob.GetDigest()}
		if optional && p.judge.isDeleted(link) {
			continue
		}
		if err := p.blob(ctx, link); err != nil && (!optional || !errors.Is(err, metadata.ErrBlobUnknown)) {
			return fmt.Errorf("its blob %s: %w", blob.GetDigest(), err)
		}
	}
	return p.putManifest(ctx, n, transfer.Tagging{})
}

// checkNotDeleted fails with errDeleted if pushing a manifest would undo a deletion.
func (p *pusher) checkNotDeleted(ctx context.Context, n name, manifest *proto.Manifest) error {
	switch {
	case p.judge.isDeleted(name{repository: n.repository}):
		return fmt.Errorf("the repository %w", errDeleted)
	case p.judge.isDeleted(n):
		return fmt.Errorf("the image %w", errDeleted)
	}
	for _, blob := range manifest.GetBlobs() {
		if !p.judge.isDeleted(name{n.repository, blob.GetDigest()}) {
			continue
		}
		// If somebody has pushed it again, that is on no record.
		if _, err := p.cluster.Blob(ctx, n.repository, blob.GetDigest()); errors.Is(err, metadata.ErrBlobUnknown) {
			return fmt.Errorf("the image's blob %s %w", blob.GetDigest(), errDeleted)
		}
	}
	return nil
}

func (p *pusher) putManifest(ctx context.Context, n name, as transfer.Tagging) error {
	manifest, err := p.old.Manifest(ctx, n.repository, n.reference)
	if err != nil {
		return err
	}
	content := manifest.GetContent()
	if manifest.GetStoredAsBlob() {
		if content, err = p.largeManifest(ctx, n); err != nil {
			return err
		}
	}
	return patiently(ctx, func() error {
		return p.target.PutManifest(ctx, n.repository, transfer.Manifest{Digest: n.reference, MediaType: manifest.GetMediaType(), Content: content}, as)
	})
}

// largeManifest reads a manifest that is stored as a blob, from the cluster's own copy if it has one.
func (p *pusher) largeManifest(ctx context.Context, n name) ([]byte, error) {
	blob, err := p.cluster.ManifestBlob(ctx, n.repository, n.reference)
	if err != nil {
		if blob, err = p.old.ManifestBlob(ctx, n.repository, n.reference); err != nil {
			return nil, err
		}
	}
	digester, err := verify.NewDigester(n.reference) // A push by tag names no digest that the registry could check.
	if err != nil {
		return nil, err
	}
	var content bytes.Buffer
	err = p.send(ctx, io.MultiWriter(&content, digester), blob)
	return content.Bytes(), cmp.Or(err, digester.Check())
}

// blob links a blob in its repository. Unless the cluster has the bytes, they come from the shards that the old state names.
func (p *pusher) blob(ctx context.Context, n name) error {
	if _, err := p.cluster.RetainBlob(ctx, n.repository, n.reference); err == nil {
		return nil
	}
	blob, err := p.old.Blob(ctx, n.repository, n.reference)
	if err != nil {
		return err
	}
	return patiently(ctx, func() error { return p.putBlob(ctx, n.repository, blob) })
}

func (p *pusher) putBlob(ctx context.Context, repository string, blob *proto.Blob) error {
	var sender errgroup.Group
	// Several goroutines may use a request's body, and only one a reader of shards.
	body, to := io.Pipe()
	open := func() (io.ReadCloser, error) {
		sender.Go(func() error {
			err := p.send(ctx, to, blob)
			to.CloseWithError(err)
			return err
		})
		return body, nil
	}
	err := p.target.PutBlob(ctx, repository, transfer.Blob{Digest: blob.GetDigest(), Size: int64(blob.GetSize()), Anywhere: true, Open: open})
	_ = body.Close() // It only ends the sender.
	switch cause := sender.Wait(); {
	case err == nil, cause == nil, errors.Is(cause, io.ErrClosedPipe):
		return err
	case errors.Is(cause, layout.ErrTooFewShards):
		return tooFewShards(p.silent())
	default:
		return cause // The registry only knows that the request broke off.
	}
}

// tooFewShards says why a blob can't be read while these data nodes don't answer.
func tooFewShards(silent []string) error {
	if len(silent) == 0 {
		return errShardsGone
	}
	return fmt.Errorf("too few of its shards are on the nodes that answer: start %s", strings.Join(silent, ", "))
}

// send writes a blob's bytes. If the nodes that were rolled back had most of its shards, this node's cache may have the only copy.
func (p *pusher) send(ctx context.Context, w io.Writer, blob *proto.Blob) (err error) {
	var content io.ReadCloser
	if p.shards.AtHand(blob.GetDigest(), blob.GetExtents()) {
		content, err = p.shards.Pull(ctx, blob.GetDigest(), blob.GetExtents(), 0, blob.GetSize(), false)
	} else {
		content, err = p.shards.Read(ctx, blob.GetExtents(), 0, blob.GetSize())
	}
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(w, content)
	return err
}

// patiently repeats a push while the cluster is unavailable.
func patiently(ctx context.Context, push func() error) error {
	for try := 1; ; try++ {
		err := push()
		if try == maxTries || !errors.Is(err, transfer.ErrUnavailable) || loop.Sleep(ctx, retryPause) != nil {
			return err
		}
	}
}

package upstream

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
	"uuid"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// Manifest returns a cached repository's manifest by tag or digest, with a warning if the upstream has not confirmed the tag.
func (u *Upstreams) Manifest(ctx context.Context, repository, name string) (_ *proto.Manifest, warning string, err error) {
	here, err := u.stored(ctx, repository, name)
	if err != nil {
		return nil, "", err
	}
	u.metrics.lookedUp(repository, "manifest", here != nil)
	if here != nil && isDigest(name) {
		return here, "", nil
	}
	if here != nil && !u.Store.TakesImages() && len(u.Store.LocalPolicy().Gates(repository)) > 0 { // A gate admits only what is kept.
		return here, "", nil
	}
	answer, err := u.ask(ctx, question{repository: repository, reference: name}, fallback{here != nil, here.GetDigest()})
	switch content := answer.GetContent(); {
	case err != nil && here == nil:
		if failureIn(err).GetHeld() {
			u.metrics.held.WithLabelValues(nameOf(repository)).Inc()
			return nil, "", refuseByGate(err.Error())
		}
		return nil, "", told(err, repository, metadata.ErrManifestUnknown)
	case err != nil:
		earlier, lookErr := u.Store.EarlierWhole(ctx, repository, name, here.GetDigest())
		return cmp.Or(earlier, here), u.warn(repository, err), lookErr
	case answer.GetDigest() == here.GetDigest():
		return here, "", nil
	case len(content) > 0:
		passed, err := manifests.Parse(content, answer.GetMediaType()) // Gates go by what it lists.
		if err != nil {
			return nil, "", err
		}
		passed.Digest, passed.Content = answer.GetDigest(), content
		if ban := u.Store.LocalRulings().BanOfLayers(repository, passed, time.Now()); ban != nil { // Gates read the layers from the state.
			return nil, "", refuseByGate(gate.ExplainBan(repository, passed.GetDigest(), ban))
		}
		return passed, "", nil
	}
	// It was stored after the request's barrier.
	here, err = u.Store.Manifest(metadata.WithBarrier(ctx), repository, answer.GetDigest())
	return here, "", err
}

func isDigest(name string) bool { return strings.Contains(name, ":") }

// stored returns a manifest that the cluster has, or nil.
func (u *Upstreams) stored(ctx context.Context, repository, name string) (*proto.Manifest, error) {
	lookUp := u.Store.ManifestByTag
	if isDigest(name) {
		lookUp = u.Store.Manifest
	}
	manifest, err := lookUp(ctx, repository, name)
	if metadata.IsAbsent(err) {
		err = nil
	}
	return manifest, err
}

func (u *Upstreams) answerManifest(ctx context.Context, q question) (*proto.UpstreamAnswer, error) {
	here, err := u.stored(ctx, q.repository, q.reference)
	if err != nil || here != nil && isDigest(q.reference) {
		return &proto.UpstreamAnswer{Digest: here.GetDigest()}, err
	}
	if known := u.memory.recall(q, here.GetDigest()); known != nil {
		return known, nil
	}
	if isDigest(q.reference) {
		return u.fetchManifest(ctx, q)
	}
	answer, err := u.followTag(ctx, q, here)
	if err == nil && here != nil && len(answer.GetContent()) == 0 {
		err = u.doubtHollow(ctx, q, answer)
	}
	f, life := failureIn(err), q.ttl()
	switch {
	case f == nil:
		return answer, err
	case here == nil:
		life = min(life, missLife)
	case f.GetStatus() != http.StatusNotFound:
		life = min(life, failureLife)
	}
	return &proto.UpstreamAnswer{Failure: f, Digest: here.GetDigest(), ValidMs: life.Milliseconds()}, nil
}

// doubtHollow has a tag checked at each pull while its image lacks platforms that an earlier one has, and has those fetched. If they
// can't come, the check fails, and clients get the earlier one.
func (u *Upstreams) doubtHollow(ctx context.Context, q question, answer *proto.UpstreamAnswer) error {
	earlier, err := u.Store.EarlierWhole(ctx, q.repository, q.reference, answer.GetDigest())
	if err != nil || earlier == nil {
		return err
	}
	answer.ValidMs = 0
	if limits := q.client.Limits(); limits.Limit > 0 && limits.Remaining == 0 { // HEAD still works then.
		return fail(http.StatusTooManyRequests, "its rate limit is used up")
	}
	index := blobName{q.repository, answer.GetDigest()}
	u.following.Join(index, func(flight context.Context) (any, error) {
		if outbound.IsBackground(ctx) {
			flight = outbound.InBackground(flight)
		}
		return nil, u.follow(flight, index, earlier)
	})
	return nil
}

// followTag points a tag where the upstream's points. HEAD costs nothing of a rate limit; the manifest comes by its digest, so
// once for all its tags, and whatever the tag does meanwhile.
func (u *Upstreams) followTag(ctx context.Context, q question, here *proto.Manifest) (*proto.UpstreamAnswer, error) {
	choice, err := u.chooseImage(ctx, q, here != nil)
	if err != nil {
		return nil, err
	}
	answer, err := u.moveTag(ctx, q, here, choice.Digest)
	if err == nil && choice.Wait > 0 {
		answer = pb.CloneOf(answer)
		answer.ValidMs = min(answer.GetValidMs(), choice.Wait.Milliseconds())
	}
	return answer, err
}

func (u *Upstreams) moveTag(ctx context.Context, q question, here *proto.Manifest, digest string) (*proto.UpstreamAnswer, error) {
	byDigest := q
	if byDigest.reference = digest; digest == here.GetDigest() {
		return &proto.UpstreamAnswer{Digest: digest, ValidMs: q.GetTtlMs()}, nil
	}
	answer, err := u.await(ctx, byDigest, direct)
	switch {
	case answer.GetFailure() != nil:
		return nil, failure{answer.GetFailure()}
	case err != nil || len(answer.GetContent()) > 0:
		return answer, err
	}
	manifest, err := u.Store.Manifest(ctx, q.repository, byDigest.reference)
	if err != nil {
		return nil, err
	}
	content, err := smallblob.Manifest(ctx, u.Store, u.Blobs, q.repository, manifest)
	if err != nil {
		return nil, err
	}
	return u.keepManifest(ctx, q, manifest, content), nil
}

func (u *Upstreams) fetchManifest(ctx context.Context, q question) (*proto.UpstreamAnswer, error) {
	if isGone, err := u.Store.IsGoneForGood(q.repository, q.reference); err != nil || isGone {
		return nil, cmp.Or[error](err, fail(http.StatusNotFound, metadata.ExplainTombstone(q.repository, q.reference)))
	}
	manifest, err := u.readRipe(ctx, q)
	if err != nil {
		return nil, err
	}
	u.metrics.bytes.WithLabelValues(q.GetName()).Add(float64(len(manifest.GetContent())))
	return u.keepManifest(ctx, q, manifest, manifest.GetContent()), nil
}

// getManifest returns only what has its digest, and could be pushed.
func getManifest(ctx context.Context, q question) (*proto.Manifest, error) {
	found, body, err := q.remote(q.repository).FetchReference(ctx, q.reference)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	content, err := io.ReadAll(io.LimitReader(body, manifests.MaxBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(content) > manifests.MaxBytes:
		return nil, fmt.Errorf("%w: a manifest has more than %d bytes", errTooLarge, manifests.MaxBytes)
	}
	manifest, err := manifests.Parse(content, found.MediaType)
	if err != nil {
		return nil, err
	}
	if manifest.Digest = found.Digest.String(); !reference.HasDigest(content, manifest.GetDigest()) {
		return nil, errDigest
	}
	manifest.Content = content
	return manifest, nil
}

// keepManifest stores a manifest, under the question's tag if it has one. If that fails, the answer carries it.
func (u *Upstreams) keepManifest(ctx context.Context, q question, manifest *proto.Manifest, content []byte) *proto.UpstreamAnswer {
	answer, put := &proto.UpstreamAnswer{Digest: manifest.GetDigest()}, &proto.PutManifest{Repository: q.repository, Manifest: manifest}
	if !isDigest(q.reference) {
		put.Tags, answer.ValidMs = []string{q.reference}, q.GetTtlMs()
	}
	var err error
	if manifest.Content = content; len(content) > metadata.MaxInlineManifest {
		manifest.Content, manifest.Annotations, manifest.StoredAsBlob = nil, nil, true
		_, put.Extents, _, err = u.Blobs.Append(ctx, blobstore.Progress{UploadID: uuid.New().String()}, bytes.NewReader(content), nil)
	}
	if err == nil {
		err = u.Store.AsCacheOf(q.Upstream).PutManifest(ctx, put)
	}
	if err != nil {
		u.notKept(q.repository, manifest.GetDigest(), err)
		for _, part := range manifest.GetManifests() {
			u.memory.parts.Add(blobName{strings.Clone(q.repository), part.GetDigest()}, true)
		}
		answer.MediaType, answer.Content, answer.ValidMs = manifest.GetMediaType(), content, min(q.ttl(), contentLife).Milliseconds()
	}
	return answer
}

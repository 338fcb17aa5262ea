package upstream

import (
	"context"
	"errors"
	"io"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Blob is a blob of a cached repository. It must be closed.
type Blob struct {
	// Blob has extents if the cluster has the blob, and otherwise only its size.
	*proto.Blob
	// Read opens a part of a blob that is still arriving; nil for others. No part ends before the whole has matched its digest,
	// unless BlobRanges was asked for less than the whole.
	Read func(offset, length uint64) (io.ReadCloser, error)
	// Once says that Read can open only the whole blob, and once.
	Once  bool
	Close func()
}

// BlobRanges returns a blob of a cached repository. One that the cluster lacks or has lost is fetched, unless only its size is wanted.
// ranges is the Range header, or empty. The caller must send no more than that selects.
func (u *Upstreams) BlobRanges(ctx context.Context, repository, digest, ranges string, sizeOnly bool) (Blob, error) {
	stored, err := u.Store.SoundBlob(ctx, repository, digest)
	u.metrics.lookedUp(repository, "blob", err == nil)
	blob := Blob{Blob: stored, Close: func() {}}
	switch name := (blobName{repository, digest}); {
	case !metadata.IsAbsent(err):
	case sizeOnly:
		var answer *proto.UpstreamAnswer
		answer, err = u.ask(ctx, question{kind: proto.UpstreamQuestion_BLOB_SIZE, repository: repository, reference: digest}, fallback{})
		blob.Blob = &proto.Blob{Size: answer.GetSize()}
	default:
		if blob, err = u.arriving(ctx, name, ranges); errors.Is(err, errNoRoom) {
			blob, err = u.passing(ctx, name)
		}
	}
	return blob, Told(err, repository)
}

// Told returns what a client is told of an error with a blob.
func Told(err error, repository string) error {
	return told(err, repository, metadata.ErrBlobUnknown)
}

func (u *Upstreams) arriving(ctx context.Context, name blobName, ranges string) (_ Blob, err error) {
	t, err := u.enter(ctx, u.keyOf(name))
	if err != nil {
		return Blob{}, err
	}
	defer func() {
		if err != nil {
			t.release()
		}
	}()
	if ranges != "" && !u.limitsBandwidth(name) { // Each node would fetch ranges beside the limit.
		size, err := u.sizeOf(ctx, t)
		if err != nil {
			return Blob{}, err
		}
		if leavesOut(ranges, size) {
			read := func(offset, length uint64) (io.ReadCloser, error) {
				return partial{u, t, size}.open(ctx, headers.Span{Offset: offset, Length: length}), nil
			}
			return Blob{Blob: &proto.Blob{Size: size}, Read: read, Close: t.release}, nil
		}
	}
	if err := t.awaitOpen(ctx); err != nil {
		return Blob{}, err
	}
	read := func(offset, length uint64) (io.ReadCloser, error) { return t.read(ctx, offset, length) }
	return Blob{Blob: &proto.Blob{Size: t.size}, Read: read, Close: t.release}, nil
}

// passing serves one client of a node whose disk is full.
func (u *Upstreams) passing(ctx context.Context, name blobName) (Blob, error) {
	s, err := u.sourceOf(name.repository)
	if err != nil {
		return Blob{}, err
	}
	body, size, err := u.download(ctx, s, name)
	if err != nil {
		return Blob{}, err
	}
	u.notKept(name.repository, name.digest, errNoRoom)
	read := func(_, _ uint64) (io.ReadCloser, error) { return io.NopCloser(body), nil }
	return Blob{Blob: &proto.Blob{Size: size}, Read: read, Once: true, Close: func() { _ = body.Close() }}, nil
}

func (u *Upstreams) answerSize(ctx context.Context, q question) (*proto.UpstreamAnswer, error) {
	found, err := q.remote(q.repository).Blobs().Resolve(ctx, q.reference)
	if err == nil {
		err = checkSize(q.reference, uint64(found.Size))
	}
	return &proto.UpstreamAnswer{Size: uint64(found.Size)}, u.observe(q.source, "check", err)
}

// OpenBlob opens a blob at the upstream of a cached repository, and stores nothing. Error: errors.ErrUnsupported for other repositories.
func (u *Upstreams) OpenBlob(ctx context.Context, repository, digest string) (io.ReadCloser, error) {
	if !u.Store.LocalPolicy().Cached(repository) {
		return nil, errors.ErrUnsupported
	}
	s, err := u.sourceOf(repository)
	if err == nil {
		err = s.checkLimit()
	}
	if err != nil {
		return nil, err
	}
	body, _, err := u.download(outbound.InBackground(ctx), s, blobName{repository, digest})
	return body, err
}

// download opens a blob at the upstream. Its body is verified.
func (u *Upstreams) download(ctx context.Context, s *source, name blobName) (io.ReadCloser, uint64, error) {
	found, body, err := s.remote(name.repository).Blobs().FetchReference(ctx, name.digest)
	if err != nil {
		return nil, 0, u.observe(s, "blob", err)
	}
	size := uint64(found.Size)
	if err := checkSize(name.digest, size); err != nil {
		_ = body.Close()
		return nil, 0, u.observe(s, "blob", err)
	}
	return verify(body, name.digest, size, func(read uint64, err error) error {
		u.metrics.bytes.WithLabelValues(s.GetName()).Add(float64(read))
		return u.observe(s, "blob", err)
	}), size, nil
}

package push

import (
	"context"
	"encoding"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// RestartHash starts a second hash after the push's current bytes: what follows may be the whole blob, sent again.
func (p *Push) RestartHash() error {
	again, err := startHash(reference.SHA256, p.Progress.Size)
	p.Progress.Hashes = append(hashesUpTo(p.Progress.Hashes, 0), again)
	return err
}

// Skip reads and drops bytes that the push has already.
func (r *Receiver) Skip(ctx context.Context, p *Push, from io.Reader, bytes uint64) error {
	if err := r.takeTurn(ctx, p); err != nil {
		return err
	}
	_, stop := r.keep(ctx, p)
	defer stop()
	passed, err := io.CopyN(io.Discard, from, int64(bytes))
	p.Behind = bytes - uint64(passed)
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// startHash returns a hash that starts at an offset of an upload.
func startHash(algorithm string, from uint64) (*proto.HashState, error) {
	state, err := reference.NewHash(algorithm).(encoding.BinaryMarshaler).MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", algorithm, err)
	}
	return &proto.HashState{Algorithm: algorithm, State: state, From: from}, nil
}

// hashesUpTo returns the hashes that start at an offset or before.
func hashesUpTo(hashes []*proto.HashState, from uint64) []*proto.HashState {
	return slices.DeleteFunc(slices.Clone(hashes), func(h *proto.HashState) bool { return h.GetFrom() > from })
}

// skippedBytes returns how many leading bytes to drop so that the rest matches the digest: none, or those before the
// second hash.
func (r *Receiver) skippedBytes(ctx context.Context, p *Push, digest string) (skipped uint64, err error) {
	computed, err := r.computeDigest(ctx, p, digest, 0)
	if err != nil || computed == digest {
		return 0, err
	}
	for _, hash := range p.Progress.Hashes {
		from := hash.GetFrom()
		if from == 0 || from == p.Progress.Size {
			continue
		}
		if again, err := r.computeDigest(ctx, p, digest, from); err != nil || again == digest {
			return from, err
		}
	}
	return 0, refusal.New(refusal.ErrDigestInvalid, "the content does not match the digest", map[string]string{"digest": digest, "computed": computed})
}

// SentTwice reports whether a push could not be recorded because the same bytes had just been, by the first try of a
// client that did not wait for the response. It is not for chunks with a Content-Range: their clients can be told where
// to continue.
func (r *Receiver) SentTwice(ctx context.Context, p *Push, refused error) bool {
	var conflict *metadata.UploadSizeError
	if !errors.As(refused, &conflict) || conflict.Size != p.Progress.Size {
		return false
	}
	upload, err := r.Upload(ctx, p.Repository, p.UploadID, p.Owner, math.MaxUint64)
	if err != nil || upload.GetSize() != p.Progress.Size {
		return false
	}
	recorded, err := blobstore.Progress{Size: upload.GetSize(), Hashes: upload.GetHashStates()}.Digest(reference.SHA256)
	if err != nil {
		return false
	}
	sent, err := p.Progress.Digest(reference.SHA256)
	return err == nil && sent == recorded
}

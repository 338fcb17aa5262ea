package signers

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxSignatureBytes bounds the envelope of a signature, and maxAttestationBytes that of an attestation.
	maxSignatureBytes   = 256 << 10
	maxAttestationBytes = 32 << 20
	// maxQuotedBytes bounds a reason, an identity and a predicate type, which come from the pusher.
	maxQuotedBytes = 400
	// readTime bounds the reading of one blob.
	readTime = 5 * time.Second
)

// descriptor is a layer of a manifest, or an entry of an index.
type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        uint64            `json:"size"`
	Annotations map[string]string `json:"annotations"`
}

// document is what is needed of a manifest or an index.
type document struct {
	Layers    []descriptor `json:"layers"`
	Manifests []descriptor `json:"manifests"`
}

// formatOf returns the format that a layer's type stands for; empty for none.
func formatOf(holder *proto.Manifest, layerType string) string {
	switch {
	case strings.HasPrefix(layerType, bundleType):
		return FormatBundle
	case layerType == simpleSigningType, layerType == envelopeType:
		return FormatCosignTag
	case holder.GetArtifactType() == notationType && slices.Contains(notationEnvelopeTypes, layerType):
		return FormatNotation
	}
	return ""
}

// holder returns what a manifest holds about a subject.
func (s *search) holder(ctx context.Context, b *budget, subject, digest string) (Result, error) {
	return s.cached(s.key("holder", subject, digest), func() (Result, error) {
		if b.isLate() { // Otherwise each image of a list could wait for a blob.
			return Result{Incomplete: true}, nil
		}
		manifest, err := s.store.Manifest(ctx, s.repository, digest)
		if err != nil {
			return unread(ctx, err)
		}
		b.spend(readWork + int(manifest.GetSize()/bytesPerWork))
		if !slices.ContainsFunc(manifest.GetBlobs(), func(d *proto.Descriptor) bool { return formatOf(manifest, d.GetMediaType()) != "" }) {
			return Result{}, nil
		}
		parsed, err := s.document(ctx, manifest)
		if err != nil {
			return unread(ctx, err)
		}
		if len(parsed.Layers) == 1 {
			return s.layer(ctx, b, subject, manifest, parsed.Layers[0])
		}
		return s.layers(ctx, b, subject, manifest, parsed.Layers)
	})
}

// layers goes round those of a manifest, to which cosign 2 adds one for each signature.
func (s *search) layers(ctx context.Context, b *budget, subject string, holder *proto.Manifest, layers []descriptor) (Result, error) {
	entries := make([]string, len(layers))
	for i := range entries {
		entries[i] = fmt.Sprintf("%08d", i)
	}
	return s.goRound(b, s.key("layers", subject, holder.GetDigest()), list{
		page: func(after string) ([]string, bool, error) {
			i, _ := slices.BinarySearch(entries, after+"\x00")
			return entries[i:], false, nil
		},
		has: func(string) (bool, error) { return true, nil },
		visit: func(b *budget, entry string) (Result, error) {
			i, _ := slices.BinarySearch(entries, entry)
			return s.cached(s.key("layer", subject, holder.GetDigest(), entry), func() (Result, error) { return s.layer(ctx, b, subject, holder, layers[i]) })
		},
	})
}

// unread returns what it means that something could not be read: it is gone, the call has failed, or the result lacks it for now.
func unread(ctx context.Context, err error) (Result, error) {
	switch {
	case metadata.IsAbsent(err):
		return passing(Result{}), nil
	case ctx.Err() != nil, errors.Is(err, metadata.ErrUnavailable):
		return Result{}, err
	}
	return Result{Incomplete: true}, nil
}

// evidence is a layer that may hold a signature or an attestation.
type evidence struct {
	descriptor
	// from has the subject, the manifest, the layer and the format.
	from Signature
	// isSignature is a guess from what is not signed, until the content is parsed.
	isSignature bool
}

func (e *evidence) reject(reason string, args ...any) Result {
	return Result{Unverified: e.isSignature, Rejections: []Rejection{{e.from.Manifest, e.from.Format, quote(fmt.Sprintf(reason, args...))}}}
}

// by returns the signature that the layer is, if a signer has made it.
func (e *evidence) by(signer *signer, identity string) Signature {
	signature := e.from
	signature.Signer, signature.Revision, signature.Identity = signer.GetName(), signer.GetRevision(), quote(identity)
	return signature
}

// quote returns a bounded copy of a text, which keeps no large envelope in memory.
func quote(text string) string {
	return strings.Clone(brief.Cut(text, maxQuotedBytes))
}

// layer returns what a layer holds about a subject.
func (s *search) layer(ctx context.Context, b *budget, subject string, holder *proto.Manifest, layer descriptor) (Result, error) {
	e := &evidence{descriptor: layer, from: Signature{Subject: subject, Manifest: holder.GetDigest(), Layer: layer.Digest, Format: formatOf(holder, layer.MediaType)}}
	if e.from.Format == "" {
		return Result{}, nil
	}
	hint, limit := holder.GetAnnotations()[predicateHint], uint64(maxSignatureBytes)
	e.isSignature = layer.MediaType != envelopeType && (e.from.Format != FormatBundle || hint == "" || hint == signaturePredicate)
	if s.attestations && (e.from.Format == FormatBundle || layer.MediaType == envelopeType) {
		limit = maxAttestationBytes
	}
	if len(s.signers) == 0 {
		return e.reject("the repository has no signer: an operator can add one"), nil
	}
	b.spend(readWork)
	blob, err := s.store.Blob(ctx, s.repository, layer.Digest)
	switch {
	case metadata.IsAbsent(err):
		return passing(e.reject("the repository lacks its blob %s", layer.Digest)), nil
	case err != nil:
		return unread(ctx, err)
	case blob.GetSize() > limit:
		return e.reject("it has %d bytes, and only up to %d are read", blob.GetSize(), limit), nil
	}
	turn, err := s.memory.Acquire(ctx, int64(blob.GetSize()))
	if err != nil {
		return Result{}, err
	}
	defer turn.Release()
	b.spend(int(blob.GetSize()/bytesPerWork) * (1 + len(s.signers)))
	content, err := s.read(ctx, blob, limit)
	if err != nil {
		return unread(ctx, err)
	}
	result, err := s.examine(ctx, b, e, content)
	s.noteExamined(e.from.Format, result)
	return result, err
}

// examine hands a layer's content to the parsers of its format. If one of them panics, the content is rejected, since anybody may have
// pushed it.
func (s *search) examine(ctx context.Context, b *budget, e *evidence, content []byte) (result Result, err error) {
	defer func() {
		if failure := recover(); failure != nil {
			result, err = e.reject("it can't be read: %v", failure), nil
		}
	}()
	if e.from.Format != FormatNotation {
		return examineCosign(b, s.signers, e, content), nil
	}
	subject, err := s.store.Manifest(ctx, s.repository, e.from.Subject)
	if err != nil {
		return unread(ctx, err)
	}
	return examineNotation(ctx, b, s.signers, e, subject, content), nil
}

// document parses a manifest. One that does not parse holds nothing.
func (s *search) document(ctx context.Context, manifest *proto.Manifest) (parsed document, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	content, err := smallblob.Manifest(ctx, s.store, s.blobs, s.repository, manifest)
	if err != nil {
		return parsed, err
	}
	if json.Unmarshal(content, &parsed) != nil {
		parsed = document{}
	}
	return parsed, nil
}

// read is smallblob.Read with a timeout.
func (v *Verifier) read(ctx context.Context, blob *proto.Blob, limit uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	return smallblob.Read(ctx, v.blobs, blob, limit)
}

// maxStatementBytes bounds a statement of BuildKit, which is verified without being read.
const maxStatementBytes = 64 << 20

// Statement returns the in-toto statement of an attestation that Verify has returned for the repository, in JSON.
func (v *Verifier) Statement(ctx context.Context, repository string, a Attestation) ([]byte, error) {
	blob, err := v.store.Blob(ctx, repository, a.Layer)
	if err != nil {
		return nil, fmt.Errorf("read attestation %s: %w", a.Layer, err)
	}
	if blob.GetSize() > maxStatementBytes {
		return nil, fmt.Errorf("attestation %s has %d bytes, and only up to %d are read", a.Layer, blob.GetSize(), maxStatementBytes)
	}
	content, err := v.read(ctx, blob, maxStatementBytes)
	if err != nil {
		return nil, fmt.Errorf("read attestation %s: %w", a.Layer, err)
	}
	if a.Format == FormatBuildKit {
		return content, nil
	}
	parsed, err := parseCosign(&evidence{MediaType: envelopeType, from: a.Signature}, content)
	if err != nil || sha256.Sum256(parsed.payload) != a.statement {
		return nil, errors.Join(fmt.Errorf("blob %s does not hold the statement that was verified", a.Layer), err)
	}
	return parsed.payload, nil
}

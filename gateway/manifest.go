package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"uuid"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// getManifest answers GET and HEAD of a manifest with the bytes and type as pushed, whatever the client accepts.
// Clients explain an unsupported type better than a 404 or 406 would.
func (g *gateway) getManifest(ctx context.Context, x *exchange) error {
	watched, stale := metadata.WatchStale(ctx)
	manifest, err := g.lookUpManifest(watched, x)
	if errors.Is(err, metadata.ErrAwaited) && g.cfg.Want != nil {
		_ = g.cfg.Want(ctx, x.repository, x.reference) // The client asks again.
	}
	if err != nil {
		g.tellTombstone(x)
		return fmt.Errorf("look up manifest %s: %w", x.reference, g.explainDeleted(x, err))
	}
	if err := g.hideBroken(x, manifest); err != nil {
		return err
	}
	gated, err := g.checkGates(ctx, x, manifest, stale.Happened())
	if err != nil {
		return err
	}
	if inprocess.IsTrial(x.r) {
		return g.endTrialOfPull(ctx, x, manifest)
	}
	digest := manifest.GetDigest()
	if err := g.tellImported(ctx, x, digest); err != nil {
		return err
	}
	if err := g.tellSourceUse(ctx, x, digest); err != nil {
		return err
	}
	g.countPull(x, digest)
	g.tellEdge(x, gated, digest)
	etag := `"` + digest + `"`
	header := x.w.Header()
	header.Set("Etag", etag)
	header.Set("Docker-Content-Digest", digest)
	header.Set("Cache-Control", "no-cache, no-transform")
	if x.byDigest() && !gated {
		header.Set("Cache-Control", "max-age=31536000, no-transform")
	}
	x.warnIfStale(stale)
	if match := x.r.Header.Get("If-None-Match"); match != "" && headers.MatchesETag(match, etag) {
		return x.reply(http.StatusNotModified)
	}
	header.Set("Content-Type", manifest.GetMediaType())
	header.Set("Content-Length", strconv.FormatUint(manifest.GetSize(), 10))
	if x.r.Method == http.MethodHead {
		x.w.WriteHeader(http.StatusOK)
		return nil
	}
	content, release, err := g.manifestContent(ctx, x.repository, manifest)
	if err != nil {
		return err
	}
	defer release()
	// The content holds memory until it is sent, so a slow client gets no more time than for pushing a manifest.
	x.w.idle = g.cfg.ManifestTimeout
	x.w.WriteHeader(http.StatusOK)
	_, _ = x.w.Write(content) // a client that has gone shows in x.w.err
	g.reportPull(x, manifest)
	return nil
}

// explainDeleted adds to a 404 how the deleted image can be restored. The usual message stays in front, since clients match
// it. A response to HEAD has no body to say it in.
func (g *gateway) explainDeleted(x *exchange, err error) error {
	row := errcode.Find(err)
	if g.cfg.Remedy == nil || x.r.Method != http.MethodGet || row.Status != http.StatusNotFound {
		return err
	}
	remedy := g.cfg.Remedy(x.repository, x.reference)
	if remedy == "" {
		return err
	}
	return refusal.New(err, row.Message+": it was deleted, and "+remedy+" brings it back", map[string]string{"name": x.repository, "reference": x.reference})
}

func (g *gateway) lookUpManifest(ctx context.Context, x *exchange) (*proto.Manifest, error) {
	switch {
	case x.cached != nil:
		return g.cachedManifest(ctx, x)
	case x.byDigest() && x.r.Method == http.MethodHead && g.mayPush(x):
		// A client that checks for it without reading it is about to refer to it.
		return g.metadata.RetainManifest(ctx, x.repository, x.reference)
	case x.byDigest():
		return g.metadata.Manifest(ctx, x.repository, x.reference)
	}
	return g.metadata.ManifestByTag(ctx, x.repository, x.reference)
}

// putManifest answers PUT of a manifest by tag or digest. By digest, tag parameters name tags to move in the same step.
func (g *gateway) putManifest(ctx context.Context, x *exchange) error {
	if inprocess.IsTrial(x.r) {
		return g.unlessCached(g.endTrialOfPush)(ctx, x)
	}
	tags, err := x.tagsToMove()
	if err != nil {
		return err
	}
	wanted, err := headers.Precondition(x.r.Header)
	if err != nil {
		return err
	}
	content, release, err := g.readManifest(ctx, x)
	if err != nil {
		return err
	}
	defer release()
	releaseParsing, err := g.parsing.Reserve(ctx, bodies.CostOfManifestByte*int64(len(content)))
	if err != nil {
		return err
	}
	defer releaseParsing()
	contentType, ok := headers.Single(x.r.Header.Values("Content-Type"))
	if !ok {
		return manifests.Invalid("the request has several Content-Types")
	}
	manifest, err := manifests.Parse(content, contentType)
	if err != nil {
		return err
	}
	algorithm := reference.SHA256
	if x.byDigest() {
		algorithm, _, _ = reference.SplitDigest(x.reference)
	}
	manifest.Digest = reference.DigestOf(algorithm, content)
	if x.byDigest() && manifest.Digest != x.reference {
		return refusal.New(refusal.ErrDigestInvalid, "the manifest does not match the digest", map[string]string{"digest": x.reference, "computed": manifest.Digest})
	}
	put := &proto.PutManifest{Repository: x.repository, Manifest: manifest, Tags: tags, Precondition: wanted, RequireManifests: g.cfg.RequireIndexChildren}
	if err := g.noteImport(x, put); err != nil {
		return err
	}
	if err := g.storeManifest(ctx, put, content); err != nil {
		return fmt.Errorf("store manifest %s: %w", manifest.Digest, err)
	}
	if err := g.noteExtended(ctx, put, content); err != nil {
		return fmt.Errorf("compare manifest %s with the signatures that it replaces: %w", manifest.Digest, err)
	}
	if err := g.metadata.PutManifest(ctx, put); err != nil {
		return fmt.Errorf("put manifest %s: %w", manifest.Digest, err)
	}
	g.warnOfQuotas(x)
	if manifest.Subject != "" {
		x.w.Header().Set("OCI-Subject", manifest.Subject)
	}
	if x.byDigest() {
		for _, tag := range tags {
			x.w.Header().Add("OCI-Tag", tag)
		}
	}
	return x.replyCreated(manifestPath(x.repository, manifest.Digest), manifest.Digest)
}

// maxTagsAtOnce is how many tags one PUT may move. The OCI specification requires at least 10.
const maxTagsAtOnce = 64

// tagsToMove returns the tags that the PUT moves to the manifest.
func (x *exchange) tagsToMove() ([]string, error) {
	if !x.byDigest() {
		return []string{x.reference}, nil
	}
	tags := slices.DeleteFunc(x.query["tag"], func(tag string) bool { return tag == "" })
	if len(tags) > maxTagsAtOnce {
		return nil, refusal.New(refusal.ErrTooManyTags, fmt.Sprintf("more than %d tags in one request", maxTagsAtOnce), nil)
	}
	for _, tag := range tags {
		if err := reference.CheckTag(tag); err != nil {
			return nil, err
		}
	}
	return tags, nil
}

// readManifest reads the request's body into memory. The caller must call release when done with the bytes.
func (g *gateway) readManifest(ctx context.Context, x *exchange) (content []byte, release func(), err error) {
	tooLarge := refusal.New(refusal.ErrManifestSize, fmt.Sprintf("a manifest may have at most %d bytes", MaxManifestBytes), nil)
	announced := x.r.ContentLength
	if announced > MaxManifestBytes {
		return nil, nil, tooLarge
	}
	if announced < 0 {
		announced = MaxManifestBytes
	}
	release, err = g.manifests.Acquire(ctx, announced)
	if err != nil {
		return nil, nil, err
	}
	x.body.deadline = g.now().Add(g.cfg.ManifestTimeout)
	content, err = io.ReadAll(io.LimitReader(x.body, MaxManifestBytes+1))
	if err == nil && len(content) > MaxManifestBytes {
		err = tooLarge
	}
	if err != nil {
		release()
		return nil, nil, err
	}
	return content, release, nil
}

// storeManifest puts the content into the record or, if it would burden the log, into a blob of its own.
func (g *gateway) storeManifest(ctx context.Context, put *proto.PutManifest, content []byte) error {
	if len(content) <= metadata.MaxInlineManifest {
		put.Manifest.Content = content
		return nil
	}
	put.Manifest.StoredAsBlob = true
	// Annotations can be as large as the content, so they stay out of the record. listReferrers reads them from the blob.
	put.Manifest.Annotations = nil
	from := blobstore.Progress{UploadID: uuid.New().String()}
	_, extents, _, err := g.blobs.Append(ctx, from, bytes.NewReader(content), nil)
	if err != nil {
		return err
	}
	put.Extents = extents
	return nil
}

// deleteManifest answers DELETE of a digest with all its tags, or of a tag alone.
func (g *gateway) deleteManifest(ctx context.Context, x *exchange) error {
	wanted, err := headers.Precondition(x.r.Header)
	if err != nil {
		return err
	}
	remove := g.metadata.DeleteTag
	if x.byDigest() {
		remove = g.metadata.DeleteManifest
	}
	if err := remove(ctx, x.repository, x.reference, wanted); err != nil {
		return fmt.Errorf("delete manifest %s: %w", x.reference, err)
	}
	return x.reply(http.StatusAccepted)
}

// noteImport adds what an import or a mirror says of the manifest and the one tag of a PUT, as far as the cluster can record it.
func (g *gateway) noteImport(x *exchange, put *proto.PutManifest) (err error) {
	put.Copied = x.r.Header.Get(headers.Copied) != ""
	if g.isAboutSourceUse(x) {
		put.SourceUse = headers.SourceUse(x.r.Header)
	}
	if len(put.Tags) != 1 {
		return nil
	}
	put.Origin = headers.TagOrigin(x.r.Header)
	put.TagImport, err = headers.TagImport(x.r.Header)
	return err
}

// tellImported adds the headers that a copying client asks for: whether an import or a mirror has set the tag, so that the
// next one may move it, and when the tag was first pushed.
func (g *gateway) tellImported(ctx context.Context, x *exchange, digest string) error {
	imports := x.r.Header.Get(headers.Import) != ""
	copies := x.r.Header.Get(headers.Pushed) != ""
	asked := (imports || copies) && !x.byDigest()
	if !asked {
		return nil
	}
	tag, err := g.metadata.TagRecord(ctx, x.repository, x.reference)
	if err != nil || tag.GetDigest() != digest { // The tag may have moved since the manifest was read.
		return err
	}
	if imports && tag.GetImported() {
		x.w.Header().Set(headers.Import, "1")
	}
	if copies {
		x.w.Header().Set(headers.Copied, strconv.FormatBool(x.cached != nil || metadata.IsUntouchedCopy(tag)))
	}
	if copies && x.cached == nil {
		headers.SetPushed(x.w.Header(), metadata.FirstPushed(tag))
	}
	return nil
}

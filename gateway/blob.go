package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// getBlob answers GET and HEAD of a blob. HEAD never touches the blob's bytes.
func (g *gateway) getBlob(ctx context.Context, x *exchange) error {
	if redirect.IsSigned(x.query) {
		ctx = metadata.WithBarrier(ctx)
		if err := redirect.CheckSignature(ctx, g.metadata, x.pull(), g.now()); err != nil {
			return err
		}
	}
	lookUp := g.metadata.Blob
	if x.r.Method == http.MethodHead {
		// A client that is told the blob exists will not push it, but will refer to it from a manifest soon.
		lookUp = g.metadata.RetainBlob
	}
	watched, stale := metadata.WatchStale(ctx)
	blob, err := lookUp(watched, x.repository, x.reference)
	if err != nil {
		return fmt.Errorf("look up blob %s: %w", x.reference, err)
	}
	g.noteDownload(watched, x)
	return g.sendBlob(ctx, x, blob, stale, nil)
}

// sendBlob answers with a blob, or redirects. If the blob is still arriving from an upstream, arriving reads it; else it is nil.
func (g *gateway) sendBlob(ctx context.Context, x *exchange, blob *proto.Blob, stale *metadata.Stale, arriving opener) error {
	size := blob.GetSize()
	etag := x.blobETag()
	header := x.w.Header()
	header.Set("Etag", etag)
	// The content of a digest never changes, and no proxy may transform it.
	header.Set("Cache-Control", "max-age=31536000, no-transform")
	if redirect.IsSigned(x.query) {
		// A shared cache would go on serving it after the signature has expired.
		header.Set("Cache-Control", "private, max-age=31536000, no-transform")
	}
	header.Set("Docker-Content-Digest", x.reference)
	x.warnIfStale(stale)
	if match := x.r.Header.Get("If-None-Match"); match != "" && headers.MatchesETag(match, etag) {
		return x.reply(http.StatusNotModified)
	}
	if x.r.Method == http.MethodGet && arriving == nil {
		if x.edge != nil { // An edge only asks whether its client may have the blob.
			return x.replyGrant(size)
		}
		x.w.transfer = g.cfg.Backlog.Begin(x.pull(), size)
		defer x.w.transfer.End()
		target, why, err := g.redirects.Target(x.pull(), blob, g.now())
		if err != nil {
			return err
		}
		g.metrics.pulls.WithLabelValues(string(why)).Inc()
		x.redirected = why
		if target != "" {
			return x.redirect(target)
		}
		x.w.transfer.Sent(0) // From now on, the backlog knows that the pull stays here.
	}
	location, err := g.redirects.Location(x.pull(), size, g.now())
	if err != nil {
		return err
	}
	if location != "" {
		header.Set("Location", location)
		header.Set("Cache-Control", "no-store, no-transform") // The URL expires, and needs no login.
	}
	header.Set("Accept-Ranges", "bytes")
	header.Set("Content-Type", blobType)
	s, err := x.selectRanges(blob)
	if err != nil {
		return err
	}
	if x.r.Method == http.MethodHead || size == 0 {
		x.w.WriteHeader(s.status)
		return nil
	}
	s.worthy = x.redirected.MakesCopy(x.pull())
	s.arriving = arriving
	if arriving != nil && s.status == http.StatusPartialContent {
		header.Set("Cache-Control", "no-store, no-transform") // No proxy may keep what is not verified.
	}
	return g.sendExtents(ctx, x, s)
}

// pull returns what redirects and signatures depend on.
func (x *exchange) pull() redirect.Pull {
	return redirect.Pull{
		Request: x.r, Query: x.query, Path: blobPath(x.repository, x.reference), Origin: x.origin,
		Repository: x.repository, Digest: x.reference, Transfer: x.w.transfer, Party: x.party,
	}
}

func (x *exchange) blobETag() string { return `"` + x.reference + `"` }

// blobType is the type of every blob. It must not be empty: stargz-snapshotter parses it.
const blobType = "application/octet-stream"

// selectRanges selects what to send by the Range header, and sets the matching headers.
func (x *exchange) selectRanges(blob *proto.Blob) (sending, error) {
	size, header := blob.GetSize(), x.w.Header()
	spans, err := headers.ParseRange(x.wantedRange(), size)
	if errors.Is(err, refusal.ErrRangeInvalid) {
		header.Set("Content-Range", fmt.Sprintf("bytes */%d", size))
	}
	if err != nil {
		return sending{}, err
	}
	s := sending{digest: x.reference, extents: blob.GetExtents(), spans: spans, status: http.StatusPartialContent}
	length := uint64(0)
	switch {
	case len(spans) == 0 || headers.Overlap(spans): // Overlapping ranges could make a response of many times the blob.
		s.spans, s.status = []headers.Span{{Length: size}}, http.StatusOK
		length = size
	case len(spans) == 1:
		header.Set("Content-Range", spans[0].ContentRange(size))
		length = spans[0].Length
	default:
		parts := headers.NewByteRanges(x.reference, blobType, size)
		header.Set("Content-Type", parts.ContentType())
		s.head, s.tail = parts.Head, parts.Tail()
		length = parts.Length(spans)
	}
	header.Set("Content-Length", strconv.FormatUint(length, 10))
	return s, nil
}

// wantedRange returns the Range header if it applies: only to GET, and not if If-Range names another entity (RFC 9110
// section 13.1.5).
func (x *exchange) wantedRange() string {
	if x.r.Method != http.MethodGet {
		return ""
	}
	if condition := strings.TrimSpace(x.r.Header.Get("If-Range")); condition != "" && condition != x.blobETag() {
		return ""
	}
	// Several different ones count as none.
	wanted, _ := headers.Single(x.r.Header.Values("Range"))
	return wanted
}

// deleteBlob answers DELETE of a blob. Unless a manifest needs it, it is gone from this repository at once. Its bytes are deleted
// when no repository has it.
func (g *gateway) deleteBlob(ctx context.Context, x *exchange) error {
	if err := g.metadata.DeleteBlob(ctx, x.repository, x.reference); err != nil {
		return fmt.Errorf("delete blob %s: %w", x.reference, err)
	}
	return x.reply(http.StatusAccepted)
}

// redirect sends the client to another node. The URL expires, so the response must not be cached.
func (x *exchange) redirect(target string) error {
	header := x.w.Header()
	for _, name := range []string{"Accept-Ranges", "Content-Type", "Etag"} {
		header.Del(name)
	}
	header.Set("Cache-Control", "no-store")
	header.Set("Location", target)
	return x.reply(http.StatusTemporaryRedirect)
}

package edgehub

import (
	"cmp"
	"context"
	"errors"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// reviewsAtOnce keeps the reviews of thousands of edges from taking a node's processors.
const reviewsAtOnce = 2

// review returns what an edge must drop: blobs that no repository has, and manifests that are no longer for everybody at its site.
// It also names the blobs that the edge should send.
func (h *Hub) review(ctx context.Context, c *Caller, held edgewire.Holdings) (drop edgewire.Holdings, err error) {
	if max(len(held.Blobs), len(held.Manifests)) > edgewire.MaxHoldings {
		return drop, api.Invalid("a review has at most %d blobs, and as many manifests", edgewire.MaxHoldings)
	}
	if err := h.cfg.Store.CatchUp(ctx); err != nil {
		return drop, err
	}
	if err := h.reviews.Acquire(ctx, 1); err != nil {
		return drop, err
	}
	defer h.reviews.Release(1)
	for _, digest := range held.Blobs {
		if repositories, _, err := h.cfg.Store.BlobRepositories(ctx, digest, "", 1); err != nil {
			return drop, err
		} else if len(repositories) == 0 {
			drop.Blobs = append(drop.Blobs, digest)
		} else if h.cfg.Store.IsWanted(digest) {
			drop.Wanted = append(drop.Wanted, digest)
		}
	}
	for _, manifest := range held.Manifests {
		switch stays, err := h.staysOpen(ctx, c, manifest); {
		case err != nil && !isAbsence(err):
			return drop, err
		case !stays:
			drop.Manifests = append(drop.Manifests, manifest)
		case manifest.Used:
			h.cfg.Store.NoteUse(policy.Subject{}.String(), manifest.Repository, manifest.Tag, manifest.Digest)
		}
	}
	return drop, nil
}

// staysOpen reports whether an edge may go on serving a manifest offline. A tag that has moved stays as the edge has last seen it,
// unless that image was withdrawn.
func (h *Hub) staysOpen(ctx context.Context, c *Caller, held edgewire.HeldManifest) (bool, error) {
	if !c.OpensOffline(held.Repository) {
		return false, nil
	}
	manifest, err := h.cfg.Store.Manifest(ctx, held.Repository, held.Digest)
	if err == nil && held.Tag != "" {
		tagged, tagErr := h.cfg.Store.ManifestByTag(ctx, held.Repository, held.Tag)
		withdrawn, withdrawnErr := h.cfg.Store.LocalIsWithdrawn(held.Repository, held.Digest)
		if err = cmp.Or(tagErr, withdrawnErr); withdrawn && tagged.GetDigest() != held.Digest {
			return false, err
		}
	}
	if err != nil {
		return false, err
	}
	verdict, passes, err := h.cfg.Gates.Look(held.Repository, held.Digest)
	if err != nil || passes || verdict.Ban() != nil {
		return passes, err
	}
	return h.cfg.Gates.IsEvidence(ctx, held.Repository, manifest)
}

func isAbsence(err error) bool {
	return metadata.IsAbsent(err) || errors.Is(err, metadata.ErrTagUnknown)
}

package gateway

import (
	"context"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A trial is a pull or a push of a manifest that only asks why it would be refused (inprocess.Transport.Trial). It passes the same handlers
// as a client's request, is neither counted nor audited, and ends here.

// isOwnWork reports whether the node makes a request for a copy, an import or a mirror. A trial stands for a client's.
func isOwnWork(r *http.Request) bool { return isInside(r) && !inprocess.IsTrial(r) }

// endTrialOfPull fails for an image whose manifest would be served, and whose pull would break later.
func (g *gateway) endTrialOfPull(ctx context.Context, x *exchange, manifest *proto.Manifest) error {
	x.w.Header().Set("Docker-Content-Digest", manifest.GetDigest())
	if x.exemption != "" {
		headers.Warn(x.w.Header(), "gates refuse it to others: this account is exempt ("+x.exemption+")")
	}
	if g.cfg.IsBroken == nil || g.cfg.CheckRead == nil {
		return x.reply(http.StatusNoContent)
	}
	switch broken, err := g.cfg.IsBroken(x.repository, manifest); {
	case err != nil:
		return err
	case broken:
		return refusal.New(metadata.ErrManifestUnknown, "the image has lost a layer or a platform: push it again, or have an operator run 'atoll cluster refill'", nil)
	}
	for _, blob := range manifest.GetBlobs() {
		if err := g.cfg.CheckRead(ctx, blob.GetDigest()); err != nil {
			return fmt.Errorf("read blob %s: %w", blob.GetDigest(), err)
		}
	}
	return x.reply(http.StatusNoContent)
}

// endTrialOfPush stands for the state machine, which judges immutable tags and quotas only when it has the manifest.
func (g *gateway) endTrialOfPush(ctx context.Context, x *exchange) error {
	if g.cfg.CheckPush != nil {
		if err := g.cfg.CheckPush(); err != nil {
			return err
		}
	}
	if g.cfg.Usage == nil {
		return x.reply(http.StatusNoContent)
	}
	_, err := g.metadata.ManifestByTag(ctx, x.repository, x.reference)
	isNew := metadata.IsAbsent(err)
	if err != nil && !isNew {
		return err
	}
	rules := g.cfg.Usage.LocalPolicy()
	if rules.Immutable(x.repository, x.reference) {
		if !isNew {
			headers.Warn(x.w.Header(), "only the image that the tag has now can be pushed again")
			return &metadata.TagImmutableError{Tag: x.reference}
		}
		headers.Warn(x.w.Header(), fmt.Sprintf("tag %s can be pushed only once, since it is immutable", x.reference))
	}
	for _, quota := range rules.Quotas(x.repository) {
		used, err := g.cfg.Usage.LocalUsage(quota.String())
		if err != nil {
			return err
		}
		lacksTags := isNew && quota.Tags > 0 && used.GetTags() >= quota.Tags
		lacksBytes := quota.Bytes > 0 && used.GetBytes()-used.GetHistoryBytes() >= quota.Bytes
		if lacksTags || lacksBytes {
			return refusal.New(metadata.ErrQuota, "quota exceeded: "+quota.Describe(used)+": delete images, or ask an operator to raise it", nil)
		}
		headers.Warn(x.w.Header(), "the image has to fit into a quota: "+quota.Describe(used))
	}
	return x.reply(http.StatusNoContent)
}

package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Usage counts pulls, and knows what repositories hold. Only NoteDownload waits for other nodes, and rarely. *metadata.Store is one.
type Usage interface {
	CountPull(account, repository, tag, digest string)
	NoteUse(account, repository, tag, digest string)
	NoteDownload(ctx context.Context, account, repository, blob string)
	Uncounted(account string) bool
	LocalUsage(scope string) (*proto.Usage, error)
	LocalPolicy() *policy.Compiled
}

// countPull counts a GET of a manifest. A HEAD is no pull, but shows that the image is in use: that is all that
// a machine asks which has the image already.
func (g *gateway) countPull(x *exchange, digest string) {
	tag := x.reference
	if x.byDigest() {
		tag = ""
	}
	switch {
	case g.cfg.Usage == nil, isInside(x.r):
	case x.r.Method == http.MethodGet:
		g.cfg.Usage.CountPull(x.who.Subject.String(), x.repository, tag, digest)
	case x.r.Header.Get(headers.Used) != "": // An import that brings the true time only looks.
	default:
		g.cfg.Usage.NoteUse(x.who.Subject.String(), x.repository, tag, digest)
	}
}

// noteDownload tells of a GET of a blob. One that was redirected here has been told of by the first node.
func (g *gateway) noteDownload(ctx context.Context, x *exchange) {
	if g.cfg.Usage != nil && x.r.Method == http.MethodGet && !isInside(x.r) && !redirect.IsSigned(x.query) {
		g.cfg.Usage.NoteDownload(ctx, x.who.Subject.String(), x.repository, x.reference)
	}
}

// warnOfQuotas tells who has pushed of quotas that are nearly used up.
func (g *gateway) warnOfQuotas(x *exchange) {
	if g.cfg.Usage == nil {
		return
	}
	for _, quota := range g.cfg.Usage.LocalPolicy().Quotas(x.repository) {
		if used, err := g.cfg.Usage.LocalUsage(quota.String()); err == nil && quota.Warns(used) {
			headers.Warn(x.w.Header(), quota.Describe(used))
		}
	}
}

// explainQuota adds to a quota's refusal what uses most of it, as far as the client may know. Other errors pass.
func (g *gateway) explainQuota(x *exchange, err error) error {
	if !errors.Is(err, metadata.ErrQuota) { // which allocates nothing, unlike errors.As
		return err
	}
	var full *metadata.QuotaError
	if !errors.As(err, &full) {
		return err
	}
	var largest []string
	for _, part := range full.Largest {
		amount := policy.FormatBytes(part.GetBytes())
		if full.Tags {
			amount = fmt.Sprint(part.GetTags())
		}
		if g.auth == nil || g.cfg.Usage != nil && g.cfg.Usage.LocalPolicy().PullsAll(x.who.Subject, part.Scope) {
			largest = append(largest, part.Scope+" "+amount)
		}
	}
	message, unit := full.Error(), "bytes"
	if len(largest) > 0 {
		message += " (the largest: " + strings.Join(largest, ", ") + ")"
	}
	if full.Tags {
		unit = "tags"
	}
	return refusal.New(err, message+": "+full.Advice(), map[string]any{
		"quota": full.Scope, "unit": unit, "limit": full.Limit, "used": full.Used, "adds": full.Adds, "unfinished": full.Unfinished,
	})
}

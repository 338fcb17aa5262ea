package gateway

import (
	"context"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Gates decides which manifests may be served. metadata/gate/DESIGN.md has the invariants.
type Gates interface {
	// Look says whether a manifest passes by this node's state. The case is nil unless a ban or an enforcing gate applies.
	Look(repository, digest string) (c *gate.Case, passes bool, err error)
	// IsEvidence reports whether a manifest holds only signatures, attestations and SBOMs.
	IsEvidence(ctx context.Context, repository string, manifest *proto.Manifest) (bool, error)
	// FirstPusher returns the account that has pushed a manifest first, if that was less than an hour ago.
	FirstPusher(repository string, manifest *proto.Manifest) (string, error)
	// Exempt records that an account reads a manifest that does not pass.
	Exempt(ctx context.Context, c *gate.Case, account string, byRight bool) error
	// Decide returns the sentence with which a manifest that does not pass is refused, or an empty string if it is admitted now.
	// cutOff says that this node has no quorum.
	Decide(ctx context.Context, c *gate.Case, cutOff bool) (string, error)
}

// checkGates fails unless the client may have the manifest. gated says that a gate or a ban applies, so that the
// answer may change and must not be cached.
func (g *gateway) checkGates(ctx context.Context, x *exchange, manifest *proto.Manifest, cutOff bool) (gated bool, err error) {
	if g.cfg.Gates == nil {
		return false, nil
	}
	c, passes, err := g.cfg.Gates.Look(x.repository, manifest.GetDigest())
	if err != nil || passes || x.restores {
		return c != nil, err
	}
	if x.r.Method == http.MethodHead && g.mayPush(x) {
		return c != nil, nil // A push asks whether the manifest is there already, and gets none of its content.
	}
	return true, g.checkHeld(ctx, x, c, manifest, cutOff)
}

// checkHeld is checkGates for a manifest that does not pass. Of the ways around a gate, only the right to bypass lifts a ban.
func (g *gateway) checkHeld(ctx context.Context, x *exchange, c *gate.Case, manifest *proto.Manifest, cutOff bool) error {
	banned := c.Ban() != nil
	if !banned {
		evidence, err := g.cfg.Gates.IsEvidence(ctx, x.repository, manifest)
		if err != nil || evidence {
			return err
		}
	}
	var isCache bool
	if !banned && g.cfg.IsBuildCache != nil {
		var err error
		isCache, err = g.cfg.IsBuildCache(ctx, x.repository, manifest)
		x.forPushers = isCache && g.mayPush(x)
		if err != nil || x.forPushers {
			return err
		}
	}
	loggedIn := g.auth != nil && x.who.Subject.Kind != policy.Anonymous
	// The first pusher may read the image to sign it, but may not have the node copy it elsewhere.
	maySign := !banned && g.auth != nil && !isOwnWork(x.r) && g.mayPush(x)
	if loggedIn && maySign {
		pusher, err := g.cfg.Gates.FirstPusher(x.repository, manifest)
		if err != nil {
			return err
		}
		if pusher != "" && pusher == x.who.Name() {
			return g.exempt(ctx, x, c, false, cutOff)
		}
	}
	if loggedIn && g.auth.Accounts.LocalPolicy().BypassesGates(x.who.Subject, x.repository) {
		return g.exempt(ctx, x, c, true, cutOff)
	}
	sentence, err := g.cfg.Gates.Decide(ctx, c, cutOff)
	if err != nil || sentence == "" {
		return err
	}
	switch {
	case isCache:
		sentence = fmt.Sprintf("%s@%s is a build cache, which gates serve only to accounts that may push there: use one, or leave its tag out",
			c.Repository, c.Digest)
	case maySign:
		sentence += "; a job that has to read it first, as to sign it, needs the permission " + policy.RightBypass
	}
	detail := map[string]string{refusal.DetailBy: refusal.ByGate}
	if banned {
		detail[refusal.DetailBan] = c.Ban().GetId()
	}
	return refusal.New(refusal.ErrDenied, sentence, detail)
}

// mayPush goes by the account and not by its token, since clients ask for no more than a pull to look at a manifest.
func (g *gateway) mayPush(x *exchange) bool {
	return x.cached == nil && (g.auth == nil || isOperator(x.r) || g.auth.Accounts.LocalPolicy().Rights(x.who.Subject, x.repository).Has(policy.Push))
}

// exempt lets an account read what gates refuse, if that leaves a trace. Without a quorum, only the audit log has it.
func (g *gateway) exempt(ctx context.Context, x *exchange, c *gate.Case, byRight, cutOff bool) error {
	if g.cfg.Audit != nil {
		if err := g.cfg.Audit.Ready(g.now()); err != nil {
			return fmt.Errorf("%w: %w", refusal.ErrAudit, err)
		}
	}
	if (!cutOff || g.cfg.Audit == nil) && !inprocess.IsTrial(x.r) {
		if err := g.cfg.Gates.Exempt(ctx, c, x.who.Name(), byRight); err != nil {
			return fmt.Errorf("record the read of %s: %w", c.Digest, err)
		}
	}
	x.exemption = "first pusher"
	if byRight {
		x.exemption = policy.RightBypass
	}
	return nil
}

package gates

import (
	"context"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// maxShownReasons bounds the objections that a list has for one image.
const maxShownReasons = 3

// Refusals implements contents.Refuser. What is not on record is judged at a glance, for all manifests together.
func (k *Keeper) Refusals(ctx context.Context, repository string, manifests []*proto.Manifest) map[string]*contents.Refusal {
	t := k.termsInForce()
	gated := len(enforcing(t.rules.Gates(repository))) > 0 || t.rulings.HasBans()
	judge := k.unlessDecided(k.judgeToShow(false))
	refusals := map[string]*contents.Refusal{}
	for _, manifest := range manifests {
		digest := manifest.GetDigest()
		if _, done := refusals[digest]; done || !gated {
			continue
		}
		verdict, err := k.judgeImage(ctx, t, subject{repository: repository, from: repository, digest: digest, enforcedOnly: true}, judge)
		switch {
		case err == nil:
			refusals[digest] = verdict.shown()
		case !isGone(err):
			refusals[digest] = &contents.Refusal{State: gates.StateWaiting, Reason: "it can't be judged now: look again in a minute"}
		}
	}
	return refusals
}

// shown returns nil for an image that is served.
func (v *imageVerdict) shown() *contents.Refusal {
	if v.Refusal() == "" {
		return nil
	}
	refused := gates.Refused(&v.Verdict, nil, time.Time{})
	reason := strings.Join(refused.Reasons[:min(len(refused.Reasons), maxShownReasons)], "; ")
	if v.bannedPlatform != "" {
		reason = onPlatform(v.bannedPlatform, reason)
	}
	return &contents.Refusal{State: refused.State, Reason: reason}
}

// unlessDecided returns a judge that asks another one only where a pull would, so it answers for the rest even when the time is up.
func (k *Keeper) unlessDecided(judge judgeFunc) judgeFunc {
	return func(ctx context.Context, t terms, s subject) (*gate.Verdict, error) {
		verdict, err := k.verdictOnRecord(t, s, t.gatesOf(s), "")
		if err != nil || verdict.Ban != nil || !verdict.Waiting() {
			return verdict, err
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		return judge(ctx, t, s)
	}
}

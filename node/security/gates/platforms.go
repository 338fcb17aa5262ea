package gates

import (
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A client asks for an index and then for a platform, and each request has its own verdict. So all that speaks of a whole image goes
// over its members.

// member is a manifest that a pull of an image may ask for: the image's own, or one that it lists.
type member struct {
	digest string
	// absent says that a cache has not fetched it, or that it is one of too many. standsIn marks the first such member of an image
	// that has no platform here.
	absent, standsIn bool
	// attachment says that it claims to only serve an image, as a signature or an index for lazy pulling does.
	attachment bool
	// isImage says that it claims to be one, and inert that no runtime would start it.
	isImage, inert bool
}

// members returns those of an image, its own manifest first.
func (k *Keeper) members(ctx context.Context, s subject) (members []member, _ error) {
	top, err := k.Store.Manifest(ctx, s.from, s.digest)
	if err != nil {
		return nil, err
	}
	var listed []string
	var hasPlatform bool
	seen := map[string]bool{}
	whole, err := k.eachPart(ctx, s, top, func(manifest *proto.Manifest) error {
		if manifest == nil {
			return nil
		}
		kind := artifact.KindOf(manifest)
		m := member{digest: manifest.GetDigest(), attachment: kind.IsAuxiliary(), inert: !artifact.MayRun(manifest)}
		m.isImage = kind == artifact.Image && !isIndex(manifest)
		members = append(members, m)
		seen[m.digest] = true
		hasPlatform = hasPlatform || !isIndex(manifest) && !m.attachment
		listed = append(listed, metadata.DirectParts(manifest)...)
		return nil
	})
	if err != nil || whole && !k.Store.LocalPolicy().Cached(s.from) { // Only a cache gets what it lacks.
		return members, err
	}
	present := len(members)
	for _, digest := range listed {
		if !seen[digest] {
			members = append(members, member{digest: digest, absent: true, standsIn: whole && !hasPlatform && len(members) == present})
			seen[digest] = true
		}
	}
	return members, nil
}

// judgeFunc is Keeper.judge, or a way to wait for it.
type judgeFunc func(context.Context, terms, subject) (*gate.Verdict, error)

// judgeMember returns the verdict that a request for a member of an image gets, as far as that can be known.
func (k *Keeper) judgeMember(ctx context.Context, t terms, s subject, m member, judge judgeFunc) (*gate.Verdict, error) {
	s.digest = m.digest
	switch {
	case m.standsIn:
		examining := slices.DeleteFunc(t.gatesOf(s), func(g *policy.Gate) bool { return !examines(g) })
		return k.verdictOnRecord(t, s, examining, "the cache has none of the image's platforms, so nothing was examined: pull the image")
	case m.absent:
		return &gate.Verdict{Repository: s.repository, Digest: s.digest, Ban: t.rulings.Ban(s.repository, s.digest, time.Now())}, nil
	}
	return judge(ctx, t, s)
}

func examines(g *policy.Gate) bool { return g.GetVulnerabilities() != nil }

// verdictOnRecord gathers no evidence. The gates that would need some are waiting, for the given reason.
func (k *Keeper) verdictOnRecord(t terms, s subject, gates []*policy.Gate, reason string) (*gate.Verdict, error) {
	c, err := t.caseOf(k.Store, s, func(c *gate.Case) bool { return allOf(gates, c.Passes) })
	if err != nil {
		return nil, err
	}
	verdict := &gate.Verdict{Repository: s.repository, Digest: s.digest, Ban: c.Ban()}
	for _, g := range gates {
		if !c.Passes(g) {
			verdict.Objections = append(verdict.Objections, gate.Objection{Gate: g, Reason: reason, Waiting: true})
		}
	}
	return verdict, nil
}

// imageVerdict sums up the verdicts on the members of an image.
type imageVerdict struct {
	gate.Verdict
	// bannedPlatform is the member that Ban is about, unless that is the image's own manifest.
	bannedPlatform string
	// unexamined has the absent members, if a gate will examine them.
	unexamined []string
}

// judgeImage judges an image as pulls on all its platforms do.
func (k *Keeper) judgeImage(ctx context.Context, t terms, s subject, judge judgeFunc) (*imageVerdict, error) {
	own, err := judge(ctx, t, s)
	if err != nil {
		return nil, err
	}
	sum := &imageVerdict{Verdict: *own}
	if own.Ban != nil {
		return sum, nil
	}
	sum.Objections = slices.Clone(own.Objections) // Pulls may share that verdict.
	examined := slices.ContainsFunc(t.gatesOf(s), examines)
	if examined && s.fetch >= fetchLayers && len(own.Objections) == 0 && t.rules.Cached(s.from) {
		ctx = k.fetchMembers(ctx, s)
	}
	members, err := k.members(ctx, s)
	if err != nil {
		return nil, err
	}
	byImages := slices.ContainsFunc(members, func(m member) bool { return m.isImage })
	for _, m := range members[1:] {
		verdict, err := k.judgeMember(ctx, t, s, m, judge)
		if isGone(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		if !byImages || !m.inert || verdict.Ban != nil {
			sum.add(verdict, own)
		}
		if m.absent && examined {
			sum.unexamined = append(sum.unexamined, m.digest)
		}
	}
	return sum, nil
}

// fetchMembers brings the manifests of an image's platforms into the cache. Reads with the returned context see them.
func (k *Keeper) fetchMembers(ctx context.Context, s subject) context.Context {
	bounded, cancel := context.WithTimeout(ctx, verdictTimeout)
	defer cancel()
	s.fetch = fetchPlatforms
	if _, err := k.members(bounded, s); err != nil {
		k.Log.Warn().Err(err).Str("repository", s.from).Str("digest", s.digest).Msg("cannot fetch all platforms for a gate")
	}
	return metadata.WithBarrier(ctx)
}

// add takes in a platform's verdict, except at the gates that object to the index already.
func (v *imageVerdict) add(platform, index *gate.Verdict) {
	if v.Ban == nil && platform.Ban != nil {
		v.Ban, v.bannedPlatform = platform.Ban, platform.Digest
	}
	for _, objection := range platform.Objections {
		if !slices.ContainsFunc(index.Objections, func(o gate.Objection) bool { return o.Gate.String() == objection.Gate.String() }) {
			objection.Reason = onPlatform(platform.Digest, objection.Reason)
			v.Objections = append(v.Objections, objection)
		}
	}
}

func onPlatform(digest, reason string) string { return "on its platform " + digest + ", " + reason }

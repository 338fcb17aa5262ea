// Package retention decides which tags and images of a repository the policy's rules let go. It consists of pure
// functions: rules and records in, decisions out.
//
// Each tag and image is kept until some time, the latest that anything gives it: a rule, a tag that names it, an index
// that lists it, the image that it signs. So nothing goes before what needs it, and since when something could have gone
// follows from the records: nothing has to be marked.
package retention

import (
	"cmp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/family"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Tag is what the rules know of a tag.
type Tag struct {
	Name, Digest string
	// Pushed and Pulled are the last times under this name; zero for never.
	Pushed, Pulled time.Time
	Immutable      bool
	// Copied says that it is from another registry, so that Pushed is only when it arrived. FirstPushed is when it was pushed
	// there; zero if that is not known.
	Copied      bool
	FirstPushed time.Time
	// Restored says that it has come back from history, at the time Pushed. If it has kept its rank, it counts as Copied.
	Restored bool
	// SubjectExists says that some repository has the image that it is named after.
	SubjectExists bool
	// Warm says that edges keep it, and Running that a report holds it.
	Warm, Running bool
}

// Image is what the rules know of a manifest.
type Image struct {
	Digest, Subject string
	// Children are the manifests that an index lists.
	Children []string
	// Platforms, FormerTags and Downloaded are as in family.Manifest.
	Platforms  family.Platforms
	FormerTags []family.FormerTag
	Downloaded bool
	// Retired is when a tag last left it, if a rule took that tag; else zero.
	Retired time.Time
	// Unwanted says that nobody has ever tagged or pulled it.
	Unwanted bool
	// Pulled is its last pull, under any name. PulledByDigest counts for all its tags: nobody knows which was meant.
	Pushed, Pulled, PulledByDigest time.Time
	// SourcePushed is when it was pushed to another registry, whose pulls it has too; else zero. Pushed is then only when it arrived.
	SourcePushed time.Time
	// Untagged is since when no tag or index names it.
	Untagged  time.Time
	MediaType string
	Kind      artifact.Kind
	// SubjectExists says that some repository has its subject.
	SubjectExists bool
	// Warm says that edges keep it, and Running that a report holds it.
	Warm, Running bool
	// Admitted is since when the gates let it pass; zero if they don't, or if none enforces.
	Admitted time.Time
	Content
}

// Content is what an image says of itself, in its config and annotations and in those of its platforms.
type Content struct {
	// Built is zero if it does not tell.
	Built time.Time
	// Kept says that it has a label which the rules keep.
	Kept bool
	// ExpiresAfter is the time in its label quay.expires-after; 0 for none.
	ExpiresAfter time.Duration
	// Unread says that a part could not be read. Whatever depends on that is kept.
	Unread bool
}

// Reason says why something goes.
type Reason string

// The reasons.
const (
	// NotKept is for a tag that no rule keeps, and the image that it names.
	NotKept Reason = "not_kept"
	// Untagged is for an image without a tag that nobody has pulled for too long.
	Untagged Reason = "untagged"
	// Expired is for a tag whose image has asked for that by a label, and that no rule keeps.
	Expired Reason = "expired"
)

// Decision lets one tag or image go.
type Decision struct {
	// Tag is empty for an image.
	Tag, Digest string
	// With is the digest of the index or subject that it goes with, whose Reason it has; empty if it goes by itself.
	With   string
	Reason Reason
	// Since is when the last thing ceased to keep it.
	Since time.Time
	// Doubt says why a tag may be one that the rules were meant to keep; empty for none.
	Doubt Doubt
	// OfPlatform says that a tag is named after an index and its platform.
	OfPlatform bool
}

// Reference returns the tag, or else the digest.
func (d Decision) Reference() string { return cmp.Or(d.Tag, d.Digest) }

// restoredFor is how long a restored tag stays, whatever its rank.
const restoredFor = 7 * 24 * time.Hour

// forever is later than any time in the records.
var forever = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// Decide returns what nothing keeps at a time: tags, then images, each in the order given. The decisions up to any Since
// can be carried out without the others.
func Decide(rules *policy.Retention, tags []Tag, images []Image, now time.Time) (decisions []Decision) {
	return DecideBy(time.Time.Add, rules, tags, images, now)
}

// DecideBy is Decide for a cluster in which not all time counts. due returns when something reaches an age.
func DecideBy(due func(since time.Time, age time.Duration) time.Time, rules *policy.Retention, tags []Tag, images []Image, now time.Time) (decisions []Decision) {
	decisions, _ = DecideAndSpare(due, rules, tags, images, now)
	return decisions
}

// DecideAndSpare is DecideBy, and also returns the digest of the image that stays only because gates admit no other; empty for none.
func DecideAndSpare(
	due func(since time.Time, age time.Duration) time.Time, rules *policy.Retention, tags []Tag, images []Image, now time.Time,
) (decisions []Decision, spared string) {
	g := newGraph(tags, images)
	g.due = due
	g.findMembers()
	if !rules.ByImage {
		g.keepJobs()
	}
	g.keepTagsOfMembers()
	g.creditPulls()
	g.keepTags(rules, tags)
	g.keepImages(rules)
	if rules.ByImage {
		g.keepRelated(tags)
	}
	g.handDown()
	spared = g.spareAdmitted(len(tags), now)
	g.collectUnwanted(rules)
	g.raiseDoubts(len(tags), now)
	for i := range g.nodes {
		if decision := g.nodes[i].Decision; !decision.Since.After(now) {
			decisions = append(decisions, decision)
		}
	}
	return decisions, spared
}

// keepTags gives each tag the time until which the rules keep it for its own sake.
func (g *graph) keepTags(rules *policy.Retention, tags []Tag) {
	var own []*ranked
	byLabel := len(rules.Labels) > 0 || len(rules.ExpiryRules) > 0
	for i, tag := range tags {
		n := &g.nodes[i]
		pulled, content := latest(tag.Pulled, n.pulledByDigest), n.content()
		if rules.ByImage && n.image != nil { // also under a tag that has moved on
			pulled = latest(pulled, n.image.Pulled)
		}
		n.Reason, n.Since = NotKept, latest(g.pushedUntil(n, tag, rules.PushedWithin), g.after(pulled, rules.PulledWithin))
		if len(rules.ExpiryRules) > 0 && content.ExpiresAfter > 0 && !n.attached {
			n.Reason, n.Since = Expired, latest(n.Since, g.due(tag.Pushed, content.ExpiresAfter))
		}
		switch {
		case tag.Immutable, tag.Warm, tag.Running, rules.Names(tag.Name), n.keptElsewhere, rules.ByImage && g.isDetached(n):
			n.Since = forever
		case n.needed && rules.ByImage && !n.isAccessory(): // It has its own times, too.
		case n.needed:
			n.Since = tag.Pushed
		case content.Kept, content.Unread && byLabel, len(rules.TagRules) == 0 && n.Reason != Expired:
			n.Since = forever
		case n.attached: // Its image is gone, or in another registry.
			n.Since = latest(n.Since, g.untaggedUntil(rules, latest(tag.Pushed, pulled)))
		}
		if tag.Restored && tag.Copied && !n.attached {
			n.Since = latest(n.Since, g.due(tag.Pushed, restoredFor))
		}
		if !n.attached && (rules.Newest > 0 || len(rules.NewestOf) > 0) {
			own = append(own, newRanked(n, tag))
		}
	}
	if !rules.ByImage || rules.AlsoByTag {
		for _, ranking := range g.rankings(own) {
			keepAllNewest(rules, ranking, slices.Clone)
		}
	}
	if rules.ByImage {
		shareAges(own)
		keepAllNewest(rules, own, oneOfEachImage)
		if rules.Newest > 0 || len(rules.NewestOf) > 0 {
			keepAllNewest(rules, g.rankArtifacts(tags), oneOfEachImage)
		}
		keepTogether(g.nodes[:len(tags)])
	}
}

// keepAllNewest applies newest and newest-of. counted returns those of some tags that take a place.
func keepAllNewest(rules *policy.Retention, tags []*ranked, counted func([]*ranked) []*ranked) {
	keepNewest(counted(tags), rules.Newest)
	for _, of := range rules.NewestOf {
		keepNewest(counted(slices.DeleteFunc(slices.Clone(tags), func(r *ranked) bool { return !of.Has(r.Tag) })), of.Newest)
	}
}

// pushedUntil returns the end of a span that begins with a tag's push. That is the push at its source if the pulls there are known
// too. The span never ends before the tag's arrival, so that there is notice before it goes.
func (g *graph) pushedUntil(n *node, tag Tag, span time.Duration) time.Time {
	if !tag.Copied || tag.FirstPushed.IsZero() || n.image == nil || n.image.SourcePushed.IsZero() {
		return g.due(tag.Pushed, span)
	}
	return latest(tag.Pushed, g.due(latest(tag.FirstPushed, n.image.SourcePushed), span))
}

func (n *node) content() Content {
	if n.image == nil {
		return Content{}
	}
	return n.image.Content
}

// keepImages gives each image the time until which the rules keep it for its own sake.
func (g *graph) keepImages(rules *policy.Retention) {
	afterLastTag := rules.UntaggedAfter
	if rules.ByImage {
		afterLastTag = rules.AfterLastTag
	}
	var untagged []*ranked
	for _, n := range g.imageNodes {
		image := n.image
		born := cmp.Or(image.SourcePushed, image.Pushed)
		used := latest(born, image.Pulled)
		// A release of its own is judged as if no index listed it, and then stays for at least as long as those.
		standsAlone := !n.needed || len(n.tags) == 0 && n.membership.IsRelease && !n.attached
		switch {
		case n.keptElsewhere, image.Warm, image.Running, rules.ByImage && g.isDetached(n):
			n.Since = forever
		case standsAlone && !image.Retired.IsZero() && rules.AfterLastPull > 0:
			g.keepRetired(rules, n)
		case standsAlone:
			if image.Untagged.After(image.Pushed) { // Otherwise it has arrived without a tag.
				used = latest(used, image.Untagged)
			}
			n.Reason, n.Since = Untagged, latest(image.Pushed, g.untaggedUntil(rules, used))
			if rules.NewestUntagged > 0 && !n.needed {
				untagged = append(untagged, &ranked{node: n, arrived: image.Pushed, born: born})
			}
		case n.attached:
			n.Since = image.Pushed
		case n.isMember(): // Its index has its pulls.
			n.Since = latest(image.Pushed, g.after(used, afterLastTag))
		default: // Pods that run it by its digest don't notice that its tag goes.
			n.Since = latest(image.Pushed, latest(g.after(used, afterLastTag), g.after(n.pulled, rules.AfterLastPull)))
		}
	}
	keepNewest(untagged, rules.NewestUntagged)
}

// keepRetired is for an image that has outlived the last tag which a rule took. A restore or a push by its digest counts as a pull.
func (g *graph) keepRetired(rules *policy.Retention, n *node) {
	used := n.pulled
	if n.image.Untagged.After(n.image.Retired) {
		used = latest(used, n.image.Untagged)
	}
	n.Reason, n.Since = NotKept, latest(n.image.Retired, g.after(used, rules.AfterLastPull))
	if len(rules.TagRules) == 0 {
		n.Reason = Expired
	}
}

// untaggedUntil returns until when something stays that only its use keeps.
func (g *graph) untaggedUntil(rules *policy.Retention, used time.Time) time.Time {
	if rules.UntaggedAfter == 0 {
		return forever
	}
	return g.due(used, rules.UntaggedAfter)
}

// after returns the end of a span that a rule gives; the zero time if it gives none.
func (g *graph) after(begin time.Time, span time.Duration) time.Time {
	if span == 0 {
		return time.Time{}
	}
	return g.due(begin, span)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

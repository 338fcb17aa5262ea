package retention

import (
	"strings"

	"github.com/atollregistry/atoll/metadata/attachment"
)

// Rules that go by image stand in for those of Harbor, so they spare what Harbor spares for its relation to another image.

// accessoryOf returns the digest that a referrer, a tag of a referrer or a signature's tag is about. It is empty for all else, also for
// tags like sha256-HEX.att, which Harbor takes for those of ordinary images.
func (n *node) accessoryOf() string {
	switch {
	case n.attached && strings.HasSuffix(n.Tag, ".sig"):
		return attachment.NamedAfter(n.Tag)
	case n.image != nil:
		return n.image.Subject
	}
	return ""
}

func (n *node) isAccessory() bool { return n.accessoryOf() != "" }

// isDetached reports whether a node is an accessory of an image that the repository lacks. That may be in another registry.
func (g *graph) isDetached(n *node) bool { return n.isAccessory() && g.find(n.accessoryOf()) == nil }

// rankArtifacts returns the tags that are no accessories, each with the age of its image.
func (g *graph) rankArtifacts(tags []Tag) (artifacts []*ranked) {
	for i, tag := range tags {
		if n := &g.nodes[i]; !n.isAccessory() {
			artifacts = append(artifacts, newRanked(n, tag))
		}
	}
	shareAges(artifacts)
	return artifacts
}

// keepRelated has an image keep the tags of its platforms and referrers, and an immutable accessory keep its image.
func (g *graph) keepRelated(tags []Tag) {
	tagsOf := map[string][]*node{}
	var pinned []*node
	for i, tag := range tags {
		n := &g.nodes[i]
		tagsOf[n.Digest] = append(tagsOf[n.Digest], n)
		if subject := g.find(n.accessoryOf()); subject != nil && tag.Immutable {
			pinned = append(pinned, subject)
		}
	}
	owners := map[*node][]*node{}
	for i := len(tags); i < len(g.nodes); i++ {
		owner := &g.nodes[i]
		var tagsOfParts []*node
		for _, part := range owner.keeps {
			if image := g.find(part.Digest); part.Tag == "" || part.isAccessory() {
				owners[image] = append(owners[image], owner)
				tagsOfParts = append(tagsOfParts, tagsOf[part.Digest]...)
			}
		}
		owner.keeps = append(owner.keeps, tagsOfParts...)
	}
	for ; len(pinned) > 0; pinned = pinned[1:] {
		image := pinned[0]
		image.Since = forever
		for _, tag := range tagsOf[image.Digest] {
			tag.Since = forever
		}
		pinned = append(pinned, owners[image]...)
		delete(owners, image) // Each is followed once.
	}
}

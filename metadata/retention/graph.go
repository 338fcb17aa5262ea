package retention

import (
	"cmp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/family"
	"github.com/atollregistry/atoll/proto"
)

// graph says what keeps what.
type graph struct {
	// nodes are the tags, then the images.
	nodes []node
	// images finds them by as much of their digests as tags have room for.
	images map[string]*node
	// imageNodes are those after the tags.
	imageNodes []*node
	// due returns when something reaches an age.
	due func(since time.Time, age time.Duration) time.Time
}

// node is a tag or an image. Its Since is until when it is kept.
type node struct {
	Decision
	// image is the image itself, or the one that the tag names; nil if that is missing.
	image *Image
	// kind is what it is counted as.
	kind  artifact.Kind
	keeps []*node
	// needed says that another node keeps it.
	needed bool
	// attached says that it is about another image, as a signature is.
	attached bool
	// keptElsewhere says that this other image is in another repository.
	keptElsewhere bool
	// pulledByDigest is that of the image, or of one of its platforms.
	pulledByDigest time.Time
	// pulled is the last pull of an image, or of a member that counts for it.
	pulled time.Time
	// tags are those of an image, and membership says to which indexes it belongs.
	tags       []*node
	membership *family.Membership
	// isBelowRelease says that a tag is on a member of a tagged index.
	isBelowRelease bool
	// walk is the last one that has come here.
	walk int
}

func (n *node) keep(other *node) {
	n.keeps, other.needed = append(n.keeps, other), true
}

func newGraph(tags []Tag, images []Image) *graph {
	g := &graph{nodes: make([]node, len(tags)+len(images)), images: make(map[string]*node, len(images))}
	for i := range images {
		n := &g.nodes[len(tags)+i]
		n.Digest, n.image, n.pulledByDigest = images[i].Digest, &images[i], images[i].PulledByDigest
		n.pulled = images[i].Pulled
		g.images[attachment.InTags(n.Digest)] = n
		g.imageNodes = append(g.imageNodes, n)
	}
	for i, image := range images {
		n := &g.nodes[len(tags)+i]
		for _, digest := range image.Children {
			if child := g.find(digest); child != nil {
				n.keep(child)
				n.pulledByDigest = latest(n.pulledByDigest, child.pulledByDigest)
			}
		}
		n.kind = g.kindOf(image)
		n.attach(g.find(image.Subject), image.SubjectExists)
	}
	for i, tag := range tags {
		n := &g.nodes[i]
		n.Tag, n.Digest = tag.Name, tag.Digest
		if about := g.subjectOf(tag); about != "" {
			n.attached = true
			n.attach(g.find(about), tag.SubjectExists)
		}
		if image := g.find(tag.Digest); image != nil {
			n.keep(image)
			image.tags = append(image.tags, n)
			n.kind = image.kind.CountedAs(tag.Name, tag.Digest)
			n.image, n.pulledByDigest, image.attached = image.image, image.pulledByDigest, image.attached || n.attached
		}
	}
	return g
}

// kindOf returns an image's kind. An index that says nothing of itself is a cache if it lists only caches, as that of nydus does.
func (g *graph) kindOf(image Image) artifact.Kind {
	isOther := func(digest string) bool {
		child := g.find(digest)
		return child == nil || child.image.Kind != artifact.BuildCache
	}
	if len(image.Children) > 0 && !slices.ContainsFunc(image.Children, isOther) {
		return artifact.BuildCache
	}
	return image.Kind
}

// attach has a node stay with its subject, which is nil unless it is in this repository.
func (n *node) attach(subject *node, exists bool) {
	if subject == nil {
		n.keptElsewhere = exists
		return
	}
	subject.keep(n)
	n.attached = true
}

func (g *graph) find(digest string) *node { return g.images[attachment.InTags(digest)] }

// subjectOf returns the digest that a tag is attached to, or an empty string.
func (g *graph) subjectOf(tag Tag) string {
	if named := attachment.NamedAfter(tag.Name); named == "" || named == attachment.InTags(tag.Digest) {
		return ""
	}
	manifest, _ := g.manifest(tag.Digest)
	subject, _ := attachment.Subject(tag.Name, cmp.Or(manifest, &proto.Manifest{Digest: tag.Digest}), g.manifest) // which never fails
	return subject
}

// manifest implements attachment.Parts.
func (g *graph) manifest(digest string) (*proto.Manifest, error) {
	n := g.find(digest)
	if n == nil {
		return nil, nil
	}
	manifest := &proto.Manifest{Digest: digest, MediaType: n.image.MediaType, Subject: n.image.Subject}
	for _, child := range n.image.Children {
		manifest.Manifests = append(manifest.Manifests, &proto.Descriptor{Digest: child})
	}
	return manifest, nil
}

// The walks through the graph.
const forReasons, forTimes, forGates = 1, 2, 3

// handDown keeps each node for as long as any that keeps it.
func (g *graph) handDown() {
	all := make([]*node, len(g.nodes))
	for i := range g.nodes {
		if all[i] = &g.nodes[i]; !all[i].needed {
			all[i].reach(forReasons, func(from, to *node) {
				if to.Reason, to.With = from.Reason, from.With; from.Tag == "" {
					to.With = from.Digest
				}
			})
		}
	}
	for _, n := range all {
		if n.walk != forReasons { // Only a circle keeps it, which no rule is about.
			n.Since = forever
		}
	}
	// With the latest first, the first time that reaches a node is its last.
	slices.SortFunc(all, func(a, b *node) int { return b.Since.Compare(a.Since) })
	for _, n := range all {
		n.reach(forTimes, func(from, to *node) { to.Since = from.Since })
	}
}

// reach visits all that a node keeps, directly or not, unless this walk has been there.
func (n *node) reach(walk int, visit func(from, to *node)) {
	n.walk = walk
	for todo := []*node{n}; len(todo) > 0; {
		from := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		for _, to := range from.keeps {
			if to.walk != walk {
				to.walk, todo = walk, append(todo, to)
				visit(from, to)
			}
		}
	}
}

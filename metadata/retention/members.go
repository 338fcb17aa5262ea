package retention

import (
	"maps"
	"slices"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/family"
)

// This file has the members of an image stay and go with it. Package family says which they are.

// familyView is the images of a graph as a family.Repository, which never fails.
type familyView struct {
	manifests map[string]*family.Manifest
	indexes   map[string][]string
}

func (v familyView) Manifest(digest string) (*family.Manifest, error) {
	return v.manifests[digest], nil
}
func (v familyView) Indexes(digest string) ([]string, error) { return v.indexes[digest], nil }

// findMembers gives each image its membership.
func (g *graph) findMembers() {
	view := familyView{map[string]*family.Manifest{}, map[string][]string{}}
	for _, n := range g.imageNodes {
		m := &family.Manifest{
			Digest: n.Digest, Pushed: n.image.Pushed, Parts: n.image.Children, Platforms: n.image.Platforms, Downloaded: n.image.Downloaded,
		}
		for _, tag := range n.ownTags() {
			m.Tags = append(m.Tags, tag.Tag)
		}
		for _, former := range n.image.FormerTags {
			if attachment.NamedAfter(former.Name) == "" || g.subjectOf(Tag{Name: former.Name, Digest: n.Digest}) == "" {
				m.FormerTags = append(m.FormerTags, former)
			}
		}
		view.manifests[n.Digest] = m
		for _, part := range m.Parts {
			view.indexes[part] = append(view.indexes[part], n.Digest)
		}
	}
	for _, n := range g.imageNodes {
		membership, _ := family.MembershipOf(view, view.manifests[n.Digest])
		n.membership = &membership
	}
}

// ownTags returns the tags of an image that don't attach it to another one.
func (n *node) ownTags() []*node {
	return slices.DeleteFunc(slices.Clone(n.tags), func(tag *node) bool { return tag.attached })
}

// isMember reports whether an image is nothing but a part of some indexes.
func (n *node) isMember() bool {
	return !n.membership.IsRelease && len(n.membership.ListedBy)+len(n.membership.MergedBy) > 0
}

// keepJobs has each index keep those that the jobs of its build have left.
func (g *graph) keepJobs() {
	for _, n := range g.imageNodes {
		if n.membership.IsRelease {
			continue
		}
		for _, index := range n.membership.MergedBy {
			g.find(index).keep(n)
		}
	}
}

// creditPulls counts the last pull of a member for the newest index that it belongs to. So it keeps a whole image, and no piece is left
// behind that nothing would ever take.
func (g *graph) creditPulls() {
	for _, n := range g.imageNodes {
		for n.isMember() && !n.attached {
			newest := g.find(slices.MaxFunc(n.membership.Indexes(), func(a, b string) int {
				return g.find(a).image.Pushed.Compare(g.find(b).image.Pushed)
			}))
			if !n.pulled.After(newest.pulled) {
				break
			}
			newest.pulled = n.pulled
			n = newest
		}
	}
}

// keepTagsOfMembers has the tags of an index keep those of its members. That of a platform stays only with the index that it is named after.
func (g *graph) keepTagsOfMembers() {
	for _, n := range g.imageNodes {
		for _, tag := range n.ownTags() {
			indexes, isOfPlatform := n.membership.PlatformTags[tag.Tag]
			tag.OfPlatform = isOfPlatform
			if !isOfPlatform {
				indexes = g.indexesOfPlatform(n)
			}
			for _, index := range indexes {
				for _, release := range g.find(index).ownTags() {
					release.keeps = append(release.keeps, tag)
					tag.isBelowRelease = true
				}
			}
		}
	}
}

// indexesOfPlatform returns the indexes in which an image is one platform of several. An earlier release with the same platforms is none.
func (g *graph) indexesOfPlatform(n *node) []string {
	merging := slices.DeleteFunc(slices.Clone(n.membership.MergedBy), func(index string) bool {
		return len(n.image.Platforms) != 1 || len(g.find(index).image.Platforms) < 2
	})
	return slices.Concat(n.membership.ListedBy, merging)
}

// rankings returns the ways to count the newest of some tags. A tag stays if it is among the newest in any of them.
//
// Tags of platforms must take no release's place, so the second way leaves them out. The third also leaves out what may be a release or
// not: the other tags of a release's members, also once that release is gone, and tags like 3-amd64, whose index is yet to come or has
// failed. The first keeps those while they are new.
func (g *graph) rankings(all []*ranked) [][]*ranked {
	stated := map[family.Platform]bool{}
	for _, n := range g.imageNodes {
		for _, platform := range n.image.Platforms.All() {
			stated[platform] = true
		}
	}
	platforms := slices.Collect(maps.Keys(stated))
	releases := slices.DeleteFunc(slices.Clone(all), func(r *ranked) bool { return r.isBelowRelease && r.OfPlatform })
	certain := slices.DeleteFunc(slices.Clone(releases), func(r *ranked) bool {
		return r.isBelowRelease || r.wasPlatform() || family.EndsInPlatform(r.Tag, platforms)
	})
	return slices.CompactFunc([][]*ranked{all, releases, certain}, func(a, b []*ranked) bool { return len(a) == len(b) })
}

// wasPlatform reports whether a tag's image has lost a tag like 3-amd64 together with a release.
func (n *node) wasPlatform() bool {
	return n.image != nil && slices.ContainsFunc(n.image.FormerTags, func(former family.FormerTag) bool { return former.Taken })
}

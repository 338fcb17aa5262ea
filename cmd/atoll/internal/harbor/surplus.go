package harbor

import (
	"maps"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// item is a tag with its digest, or a manifest.
type item struct{ tag, digest string }

func (i item) in(repository string) string {
	if i.tag != "" {
		return repository + ":" + i.tag
	}
	return repository + "@" + i.digest
}

// surplus is what a repository has in the cluster, and not in Harbor.
type surplus struct {
	// withdrawn came from Harbor. It is in an order in which it can be deleted.
	withdrawn []item
	// local was made in the cluster.
	local []item
}

// graph is a repository of the cluster.
type graph struct {
	manifests map[string]contents.StoredManifest
	// listed has the digests that an index lists, and attached those that refer to each digest by their subject or their tag.
	listed   map[string]bool
	attached map[string][]string
}

func graphOf(stored []contents.StoredManifest) graph {
	g := graph{map[string]contents.StoredManifest{}, map[string]bool{}, map[string][]string{}}
	for _, m := range stored {
		g.manifests[m.Digest] = m
		g.attached[m.Subject] = append(g.attached[m.Subject], m.Digest)
		for _, tag := range m.Tags {
			subject := transfer.AttachedTo(tag.Name)
			g.attached[subject] = append(g.attached[subject], m.Digest)
		}
		for _, part := range m.Parts {
			g.listed[part] = true
		}
	}
	return g
}

// surplusOf decides what Harbor has withdrawn. A manifest is from Harbor if it has Harbor's push time, or is only a part of such an
// index. Whatever was made in the cluster stays, with all that it needs.
func surplusOf(stored []contents.StoredManifest, hasTag, hasManifest func(string) bool) (found surplus) {
	g := graphOf(stored)
	stays := map[string]bool{}
	var keep func(digest string)
	keep = func(digest string) {
		if stays[digest] {
			return
		}
		stays[digest] = true
		needed := g.manifests[digest].Parts
		if !hasManifest(digest) { // An image that only the cluster has keeps its signatures.
			needed = slices.Concat(needed, g.attached[digest])
		}
		for _, other := range needed {
			keep(other)
		}
	}
	var tags []item
	for _, m := range stored {
		for _, tag := range m.Tags {
			switch {
			case hasTag(tag.Name):
				keep(m.Digest)
			case tag.Imported && m.SourcePushed != nil:
				tags = append(tags, item{tag.Name, m.Digest})
			default:
				found.local = append(found.local, item{tag.Name, m.Digest})
				keep(m.Digest)
			}
		}
		if hasManifest(m.Digest) {
			keep(m.Digest)
		} else if m.SourcePushed == nil && len(m.Tags) == 0 && !g.listed[m.Digest] {
			found.local = append(found.local, item{digest: m.Digest})
			keep(m.Digest)
		}
	}
	tags = slices.DeleteFunc(tags, func(i item) bool {
		subject := transfer.AttachedTo(i.tag)
		return stays[subject] && !hasManifest(subject)
	})
	found.withdrawn = append(tags, g.indexesFirst(stays)...)
	return found
}

// indexesFirst returns the manifests that don't stay, each before its parts.
func (g graph) indexesFirst(stays map[string]bool) (ordered []item) {
	seen := maps.Clone(stays)
	var visit func(digest string)
	visit = func(digest string) {
		m, stored := g.manifests[digest]
		if !stored || seen[digest] {
			return
		}
		seen[digest] = true
		for _, part := range m.Parts {
			visit(part)
		}
		ordered = append(ordered, item{digest: digest})
	}
	for _, digest := range sortedKeys(g.manifests) {
		visit(digest)
	}
	slices.Reverse(ordered)
	return ordered
}

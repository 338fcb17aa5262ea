// Package family says what belongs to an image. Deletion, undo and retention all ask it.
package family

import (
	"slices"
	"time"
)

// A registry stores manifests and tags, but people delete, restore and retain images. An image is an index with the
// manifests that it lists, and with the indexes that the jobs of its build have left. Package attachment adds the
// signatures. Taking too little leaves pieces behind for ever, and taking too much deletes what somebody runs.
//
// The invariant is that a manifest which is a release of its own never goes just because an index does, although it
// belongs to that index. MembershipOf says to which indexes a manifest belongs, and whether it is a release:
//
//  1. Repository.Indexes gives the indexes that list the manifest.
//  2. mergingIndexes gives the indexes that have merged it, if it is the index of a job. They list all of its parts,
//     and have further parts or a present or former tag. It must have come no later than they did, or have a tag of its
//     platform (merges, hasPlatformTagOf). Otherwise it is a later selection of platforms, and an image by itself.
//  3. sortTags divides its present and former tags. A tag of its platform is a tag of one of those indexes together
//     with the platform which that index states for this very manifest, like 1.2-arm64 for the arm64 image of 1.2. A
//     former tag that has gone with an index needs only the platform. Every other tag is its own, so a tag that can't
//     be explained keeps the manifest.
//  4. It is a release if it has or has had a tag of its own, or if a client has downloaded its layers while no tag or
//     index named it. Somebody may still run it by its digest, so metadata keeps these facts with the manifest
//     (image_release.go).
//
// The callers decide what follows. Deletion and undo read the members of an image with familyReader, verdict.settle
// spares those that something else needs, and retention has graph.findMembers.
//
// Membership is not stored, but worked out anew for each plan. The state machine does not use this package, so its
// rules can change without a new level, and a crash or a change of the leader leaves nothing here to repair. A plan may
// be out of date when it is carried out. So the command Prune checks each member again, and spares one that a tag, an
// index or its subject still needs. A deletion that is cut off can be repeated (delete_image.go).

// maxMergeLooks bounds the indexes that are compared with one index. Thousands may list the same manifests.
const maxMergeLooks = 256

// Manifest is what decides where a manifest belongs.
type Manifest struct {
	Digest string
	// Pushed is when it first arrived.
	Pushed time.Time
	// Parts are the digests that an index lists, and Platforms what it states for them.
	Parts     []string
	Platforms Platforms
	// Tags and FormerTags leave out those that attach it to another image.
	Tags       []string
	FormerTags []FormerTag
	// Downloaded says that a client has fetched its layers while no tag or index named it.
	Downloaded bool
}

// FormerTag is a tag that has moved on, or was deleted.
type FormerTag struct {
	Name string
	// Taken says that it has gone with an index, as the tag of its platform. That index may be gone, and can then confirm nothing.
	Taken bool
}

// names returns the present and the former tags.
func (m *Manifest) names() []string {
	names := slices.Clone(m.Tags)
	for _, former := range m.FormerTags {
		names = append(names, former.Name)
	}
	return names
}

// Repository has the manifests of one repository.
type Repository interface {
	// Manifest returns nil for one that is missing.
	Manifest(digest string) (*Manifest, error)
	// Indexes returns the digests of the indexes that list a manifest.
	Indexes(digest string) ([]string, error)
}

// Membership says to which indexes a manifest belongs.
type Membership struct {
	// ListedBy are the indexes that list it.
	ListedBy []string
	// MergedBy are the indexes that list all that it lists, as a release does with the index of a job.
	MergedBy []string
	// PlatformTags has the tags of its platform, present or former, each with the indexes that it is named after.
	PlatformTags map[string][]string
	// OwnTags are its other tags, the present ones first.
	OwnTags []string
	// IsRelease says that it is a release of its own.
	IsRelease bool
}

// Indexes returns all that it belongs to.
func (m Membership) Indexes() []string { return slices.Concat(m.ListedBy, m.MergedBy) }

// MembershipOf says where a manifest of a repository belongs.
func MembershipOf(r Repository, m *Manifest) (found Membership, err error) {
	found.ListedBy, err = r.Indexes(m.Digest)
	if err != nil {
		return Membership{}, err
	}
	found.MergedBy, err = mergingIndexes(r, m)
	if err != nil {
		return Membership{}, err
	}
	if len(m.Tags)+len(m.FormerTags) > 0 {
		err = found.sortTags(r, m)
	}
	found.IsRelease = m.Downloaded || len(found.OwnTags) > 0
	return found, err
}

// mergingIndexes finds the indexes that have all entries of a job's index. Each of them lists its rarest part, so only those are read.
func mergingIndexes(r Repository, job *Manifest) (merging []string, _ error) {
	var candidates []string
	for i, part := range job.Parts {
		indexes, err := r.Indexes(part)
		if err != nil {
			return nil, err
		}
		if i == 0 || len(indexes) < len(candidates) {
			candidates = indexes
		}
	}
	for _, digest := range candidates[:min(len(candidates), maxMergeLooks)] {
		index, err := r.Manifest(digest)
		if err != nil {
			return nil, err
		}
		if index != nil && merges(index, job) {
			merging = append(merging, digest)
		}
	}
	return merging, nil
}

// merges reports whether an index has taken the place of a job's. Of two with the same entries, only one with a name can.
func merges(index, job *Manifest) bool {
	if index.Digest == job.Digest {
		return false
	}
	if job.Pushed.After(index.Pushed) && !hasPlatformTagOf(index, job) {
		return false
	}
	if len(index.Parts) <= len(job.Parts) && len(index.Tags)+len(index.FormerTags) == 0 {
		return false
	}
	return !slices.ContainsFunc(job.Parts, func(part string) bool { return !slices.Contains(index.Parts, part) })
}

// hasPlatformTagOf tells the index of a job from a later selection of platforms. Imports and mirrors copy 1.2 before 1.2-arm64.
func hasPlatformTagOf(index, job *Manifest) bool {
	names := index.names()
	for _, tag := range job.names() {
		for name, words := range splits(tag) {
			if slices.Contains(names, name) && spellsAny(words, platformsIn(index, job)) {
				return true
			}
		}
	}
	return false
}

// sortTags tells the tags of a manifest's platform from its own.
func (found *Membership) sortTags(r Repository, m *Manifest) error {
	var indexes []*Manifest
	named := map[string][]*Manifest{}
	for _, digest := range found.Indexes() {
		index, err := r.Manifest(digest)
		if err != nil {
			return err
		}
		if index == nil {
			continue
		}
		indexes = append(indexes, index)
		for _, name := range index.names() {
			named[name] = append(named[name], index)
		}
	}
	found.PlatformTags = map[string][]string{}
	sort := func(tag string, isTaken bool) {
		isOfPlatform := false
		for name, words := range splits(tag) {
			for _, index := range named[name] {
				if spellsAny(words, platformsIn(index, m)) {
					found.PlatformTags[tag] = append(found.PlatformTags[tag], index.Digest)
					isOfPlatform = true
				}
			}
			if isTaken && !isOfPlatform && len(indexes) > 0 {
				isOfPlatform = spellsAny(words, platformsIn(indexes[0], m))
			}
		}
		if !isOfPlatform {
			found.OwnTags = append(found.OwnTags, tag)
		}
	}
	sorted := map[string]bool{}
	for _, tag := range m.Tags {
		sorted[tag] = true
		sort(tag, false)
	}
	for _, former := range m.FormerTags {
		if !sorted[former.Name] {
			sorted[former.Name] = true
			sort(former.Name, former.Taken)
		}
	}
	return nil
}

// platformsIn returns the platforms for which an index has a manifest. The index of a job stands for its only platform.
func platformsIn(index, m *Manifest) []Platform {
	stated := index.Platforms[m.Digest]
	if len(m.Platforms) != 1 {
		return stated
	}
	return slices.Concat(stated, m.Platforms.All())
}

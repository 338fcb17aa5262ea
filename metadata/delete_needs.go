package metadata

import (
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file decides which members of an image a deletion takes, and says why the others stay.

func (f *family) hasTag(name string) bool {
	return slices.ContainsFunc(f.digests, func(digest string) bool {
		return slices.ContainsFunc(f.members[digest].tags, func(tag *proto.Target) bool { return tag.GetTag() == name })
	})
}

// whyNeeded says what else than the family needs one of its manifests, or returns an empty string. An index counts if one of parents has it.
func (s *Store) whyNeeded(v view, f *family, digest string, parents ...bucket) (string, error) {
	if f.isNamed && digest == f.digests[0] {
		parents = []bucket{bucketManifestParents}
	}
	indexes, err := v.digestsIn(f.repository, digest, parents...)
	if err != nil {
		return "", err
	}
	if at := slices.IndexFunc(indexes, func(index string) bool { return f.members[index] == nil }); at >= 0 {
		return fmt.Sprintf("the image %s@%s has it too", f.repository, indexes[at]), nil
	}
	tags, err := v.digestsIn(f.repository, digest, bucketTagsByManifest)
	if err != nil {
		return "", err
	}
	for _, tag := range tags {
		if s.LocalPolicy().Immutable(f.repository, tag) {
			return "its tag " + tag + " is immutable", nil
		}
		if !f.hasTag(tag) {
			return "it has the tag " + tag, nil
		}
	}
	other := slices.IndexFunc(f.formerTags[digest], func(tag string) bool { return !f.isNamedAfterImage(tag) })
	if other >= 0 && f.isPart[digest] && slices.Contains(parents, bucketDeletedParents) {
		return "the history of the tag " + f.formerTags[digest][other] + " has it too", nil
	}
	activity, err := v.activity(f.repository, digest)
	if f.isPart[digest] && s.cfg.Now().Sub(timeOf(activity.GetConfirmedUnixMs())) < confirmedFor {
		return "a push of the last hour may need it: delete it by its digest if none does", err
	}
	return "", err
}

// unneeded returns the tags and manifests of a family that nothing else needs. A helper stays if all its parts do.
func (s *Store) unneeded(v view, f *family, parents ...bucket) (targets []*proto.Target, _ error) {
	stays := map[string]bool{}
	keep := func(digests ...string) {
		for ; len(digests) > 0; digests = digests[1:] {
			if own := f.members[digests[0]]; own != nil && !stays[digests[0]] {
				stays[digests[0]] = true
				digests = append(digests, own.manifests()...)
			}
		}
	}
	for _, digest := range f.digests {
		why, err := s.whyNeeded(v, f, digest, parents...)
		if err != nil {
			return nil, err
		}
		if why != "" {
			keep(digest)
		}
	}
	for _, helper := range f.helpers {
		if !slices.ContainsFunc(f.members[helper].parts, func(part string) bool { return !stays[part] }) {
			keep(helper)
		}
	}
	if stays[f.digests[0]] {
		return nil, nil
	}
	for _, digest := range f.digests {
		targets = append(targets, f.members[digest].tags...) // Prune spares the signatures of what stays.
		if !stays[digest] {
			targets = append(targets, &proto.Target{Digest: digest})
		}
	}
	return targets, nil
}

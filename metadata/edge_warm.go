package metadata

import (
	"slices"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// warmLooks bounds the tags of a repository, from the last push backwards, among which a rule looks for its own.
const warmLooks = 10_000

// LocalWarmImages returns what a group keeps warm of some repositories, which are sorted: first the images that somebody has
// warmed, then those of its rules, which have no end. It stops at limit. The edges' orders and retention both go by it, and a push
// writes nothing for it.
func (s *Store) LocalWarmImages(group *proto.EdgeGroup, repositories []string, limit int) (images []*proto.WarmImage, err error) {
	add := func(image *proto.WarmImage) {
		if !slices.ContainsFunc(images, func(i *proto.WarmImage) bool {
			return i.GetDigest() == image.GetDigest() && i.GetRepository() == image.GetRepository() && i.GetTag() == image.GetTag()
		}) {
			images = append(images, image)
		}
	}
	rules := s.LocalPolicy()
	err = s.machine.view(func(v view) error {
		for _, image := range group.GetImages() {
			if _, wanted := slices.BinarySearch(repositories, image.GetRepository()); !wanted || image.GetUntilUnixMs() <= s.cfg.Now().UnixMilli() {
				continue
			}
			if found, err := v.Has(bucketManifests, keyOf(image.GetRepository(), image.GetDigest())); err != nil {
				return err
			} else if found {
				add(image)
			}
		}
		for _, rule := range group.GetRules() {
			among, _ := policy.ParseRepositories(rule.GetRepositories()) // Apply has checked both patterns.
			tags, _ := policy.ParseTags(rule.GetTags())
			for _, repository := range repositories {
				if len(images) >= limit || !among.Reaches(repository, rules.InPrivateProject(repository)) {
					continue
				}
				if err := v.eachNewestTag(repository, tags, rule.GetNewest(), add); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return images[:min(len(images), limit)], err
}

// eachNewestTag visits the matching tags that were pushed last. Those that are attached to an image take no place.
// What looks like a build cache or an SBOM may be what the rule is for, so it is visited too, but displaces no image.
func (v view) eachNewestTag(repository string, tags policy.Tags, places uint32, visit func(*proto.WarmImage)) error {
	looks, placesOfAll := 0, int64(places)
	return v.ScanBack(bucketTagsByTime, keyOf(repository, ""), behindTags(repository, ""), func(place, _ []byte) error {
		if looks++; places == 0 || looks > warmLooks {
			return errStop
		}
		name := string(TagPage{Newest: true}.tagAt(place))
		if !tags.Has(name) {
			return nil
		}
		var tag proto.Tag
		if err := v.MustRecord(bucketTags, keyOf(repository, name), &tag); err != nil {
			return err
		}
		if subject, err := v.tagSubject(repository, name, tag.GetDigest()); err != nil || subject != "" {
			return err
		}
		aside, err := v.standsAside(repository, name, tag.GetDigest())
		if !aside || placesOfAll > 0 {
			visit(&proto.WarmImage{Repository: repository, Tag: name, Digest: tag.GetDigest()})
		}
		if !aside {
			places--
		}
		placesOfAll--
		return err
	})
}

package harbor

import (
	"slices"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// deletesMore reports whether the actual rules may delete something in a repository that the translated ones keep. It compares patterns
// of tags by their text, and says true in doubt. Both policies name repositories in full. It takes collect.untagged to be 0.
func deletesMore(repository string, translated, actual *proto.Policy) bool {
	wanted := keepingIn(repository, translated)
	found := keepingIn(repository, actual)
	switch {
	case !found.deletesTags() && found.UntaggedAfter == 0:
		return false
	case wanted.ByImage && !found.ByImage, !coversTags(found.immutable, wanted.immutable):
		return true
	}
	return !found.keepsTagsOf(wanted) || !found.keepsImagesOf(wanted)
}

// keeping is what a policy keeps in one repository.
type keeping struct {
	*policy.Retention
	immutable []string
	// counts has newest and newest-of of all rules.
	counts []*proto.NewestOf
}

func keepingIn(repository string, rules *proto.Policy) keeping {
	k := keeping{Retention: policy.Compile(rules).Retention(repository)}
	for _, entry := range rules.GetImmutable() {
		if matchesRepository(entry.GetRepositories(), repository) {
			k.immutable = append(k.immutable, entry.GetTags()...)
		}
	}
	for _, number := range k.TagRules {
		k.counts = append(k.counts, rules.GetRetention()[number-1].GetKeep().GetNewestOf()...)
	}
	if k.Newest > 0 {
		k.counts = append(k.counts, &proto.NewestOf{Tags: []string{"*"}, Newest: uint32(k.Newest)})
	}
	return k
}

func (k keeping) deletesTags() bool {
	return len(k.TagRules)+len(k.ExpiryRules) > 0 && !slices.Contains(k.Tags, "*")
}

func (k keeping) keepsTagsOf(other keeping) bool {
	switch {
	case slices.Contains(k.Tags, "*"):
		return true
	case len(other.TagRules) == 0 && len(k.TagRules) > 0:
		return false
	case len(other.TagRules) == 0:
		return len(k.ExpiryRules) == 0 || len(other.ExpiryRules) > 0
	case len(other.ExpiryRules) > 0 && len(k.ExpiryRules) == 0: // Beside keep, the label can only prolong.
		return false
	case k.PushedWithin < other.PushedWithin, k.PulledWithin < other.PulledWithin, other.AlsoByTag && !k.AlsoByTag:
		return false
	}
	return coversTags(k.Tags, other.Tags) && containsAll(k.Labels, other.Labels) && !slices.ContainsFunc(other.counts, k.lacksCount)
}

// lacksCount asks for a count of the very same tags: among more of them, others may be the newest.
func (k keeping) lacksCount(wanted *proto.NewestOf) bool {
	return !slices.ContainsFunc(k.counts, func(count *proto.NewestOf) bool {
		sameTags := coversTags(count.GetTags(), wanted.GetTags()) && coversTags(wanted.GetTags(), count.GetTags())
		return sameTags && count.GetNewest() >= wanted.GetNewest()
	})
}

// keepsImagesOf is about images that have no tag, or lose their last one. Without untagged-after, the former stay.
func (k keeping) keepsImagesOf(other keeping) bool {
	switch {
	case k.deletesTags() && k.AfterLastTag < other.AfterLastTag:
		return false
	case k.UntaggedAfter == 0:
		return true
	}
	return other.UntaggedAfter > 0 && k.UntaggedAfter >= other.UntaggedAfter && k.NewestUntagged >= other.NewestUntagged
}

func coversTags(patterns, others []string) bool {
	return slices.Contains(patterns, "*") || containsAll(patterns, others)
}

func containsAll(texts, others []string) bool {
	return !slices.ContainsFunc(others, func(other string) bool { return !slices.Contains(texts, other) })
}

package metadata

import (
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// listings are those of the repositories, agree with their usage and descriptions, and are in each order once.
func (i *invariants) listings() error {
	if i.checkListed() != nil {
		return nil
	}
	repositories := i.keys(bucketRepositories)
	if listed := i.keys(bucketListings); !slices.Equal(listed, repositories) {
		i.t.Errorf("there are listings of %q, and the repositories %q", listed, repositories)
		return nil
	}
	var expected []string
	for _, repository := range repositories {
		listing, description := &proto.Listing{}, &proto.Description{}
		noError(i.t, i.MustRecord(bucketListings, keyOf(repository), listing))
		_, err := i.Record(bucketDescriptions, keyOf(repository), description)
		noError(i.t, err)
		usage, err := i.scopeUsage(policy.Scope{Name: repository})
		noError(i.t, err)
		if listing.GetBytes() > liveBytes(usage) || listing.GetPulls() != usage.GetPulls() || listing.GetDescription() != description.GetText() {
			i.t.Errorf("repository %s has the listing %v, the usage %v and the description %q", repository, listing, usage, description.GetText())
		}
		for _, order := range numberedOrders {
			expected = append(expected, string(order.key(repository, listing)))
		}
	}
	slices.Sort(expected)
	actual := slices.DeleteFunc(i.keys(bucketListingOrders), func(key string) bool {
		repository, queued := strings.CutPrefix(key, queuePrefix)
		_, exists := slices.BinarySearch(repositories, repository)
		return queued && exists
	})
	if !slices.Equal(actual, expected) {
		i.t.Errorf("the orders have the keys\n%q\nthe listings say\n%q", actual, expected)
	}
	for _, repository := range i.keys(bucketDescriptions) {
		if _, exists := slices.BinarySearch(repositories, repository); !exists {
			i.t.Errorf("repository %s is gone, and has a description", repository)
		}
	}
	for _, repository := range i.keys(bucketDeletedDescriptions) {
		if kept, err := i.HasPrefix(bucketDeleted, keyOf(repository, "")); err != nil || !kept {
			i.t.Errorf("history has nothing of repository %s but its description (%v)", repository, err)
		}
	}
	return nil
}

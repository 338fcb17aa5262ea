package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Each repository has a listing with all that lists are sorted and filtered by, and a key in bucketListingOrders for each order.

// listingsLevel is the level from which repositories have listings and descriptions.
const listingsLevel = 3

// RepositoryOrder is an order of repositories. Its value begins the keys of that order.
type RepositoryOrder string

// The orders of repositories. Those with equal numbers are in the order of their names.
const (
	ByName     RepositoryOrder = ""
	ByLastPush RepositoryOrder = "t"
	BySize     RepositoryOrder = "s"
	ByPulls    RepositoryOrder = "p"
)

var numberedOrders = [...]RepositoryOrder{ByLastPush, BySize, ByPulls}

// place returns where a repository is in the order, which has the highest numbers first.
func (o RepositoryOrder) place(repository string, listing *proto.Listing) string {
	var number uint64
	switch o {
	case ByName:
		return repository
	case ByLastPush:
		number = uint64(max(0, listing.GetPushedUnixMs()))
	case BySize:
		number = listing.GetBytes()
	case ByPulls:
		number = listing.GetPulls()
	}
	return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8), ^number)) + repository
}

// repositoryAt undoes place.
func (o RepositoryOrder) repositoryAt(place string) (string, error) {
	switch {
	case o == ByName:
		return place, nil
	case len(place) < 8:
		return "", fmt.Errorf("%w: key %x is too short for a number", ErrCorrupt, place)
	}
	return place[8:], nil
}

func (o RepositoryOrder) key(repository string, listing *proto.Listing) []byte {
	return []byte(string(o) + o.place(repository, listing))
}

// list gives a repository its listing, unless it has one. Its usage may be older than it is, if it was deleted before.
func (c *commandTx) list(repository string) error {
	if c.level < listingsLevel {
		return nil
	}
	if listed, err := c.Has(bucketListings, keyOf(repository)); err != nil || listed {
		return err
	}
	usage, err := c.scopeUsage(policy.Scope{Name: repository})
	listing := &proto.Listing{PushedUnixMs: usage.GetPushedUnixMs(), Bytes: liveBytes(usage), Pulls: usage.GetPulls()}
	for _, order := range numberedOrders {
		err = errors.Join(err, c.PutValue(bucketListingOrders, order.key(repository, listing), nil))
	}
	return errors.Join(err, c.put(bucketListings, keyOf(repository), listing))
}

func liveBytes(usage *proto.Usage) uint64 {
	return usage.GetBytes() - min(usage.GetBytes(), usage.GetHistoryBytes())
}

// listOldRepository lists a repository from before the level.
func (c *commandTx) listOldRepository(repository, _ string) error {
	return errors.Join(c.list(repository), c.queueSummary(repository))
}

// editListing changes a listing, and moves it in the orders. It passes over a repository that is gone, or that the backfill has yet to list.
func (c *commandTx) editListing(repository string, edit func(*proto.Listing)) error {
	old := &proto.Listing{}
	if found, err := c.Record(bucketListings, keyOf(repository), old); err != nil || !found {
		return err
	}
	listing := pb.CloneOf(old)
	edit(listing)
	for _, order := range numberedOrders {
		if from, to := order.key(repository, old), order.key(repository, listing); string(from) != string(to) {
			if err := errors.Join(c.Remove(bucketListingOrders, from), c.PutValue(bucketListingOrders, to, nil)); err != nil {
				return err
			}
		}
	}
	return c.put(bucketListings, keyOf(repository), listing)
}

// relistUsage follows the usage of a scope, if that is a repository. The blobs of a push count when its manifest arrives, so that
// a push moves its repository once, however many layers it has.
func (c *commandTx) relistUsage(scope policy.Scope, usage *proto.Usage) error {
	if c.level < listingsLevel || scope.Tree || c.command.GetCommitBlob() != nil || c.command.GetMountBlob() != nil {
		return nil
	}
	return c.editListing(scope.Name, func(listing *proto.Listing) {
		listing.Bytes, listing.Pulls = liveBytes(usage), usage.GetPulls()
		if liveBytes(usage) == 0 && usage.GetHistoryBytes() == 0 {
			listing.Pulls = 0 // The counters of an empty repository are dropped.
		}
		if c.growth[scope].pushes > 0 {
			listing.PushedUnixMs = c.now
		}
	})
}

func (c *commandTx) unlist(repository string) error {
	if c.level < listingsLevel {
		return nil
	}
	listing := &proto.Listing{}
	_, err := c.Record(bucketListings, keyOf(repository), listing)
	for _, order := range numberedOrders {
		err = errors.Join(err, c.Remove(bucketListingOrders, order.key(repository, listing)))
	}
	return errors.Join(err, c.Remove(bucketListingOrders, queueKey(repository)), c.Remove(bucketListings, keyOf(repository)))
}

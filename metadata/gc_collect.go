package metadata

import (
	"fmt"
	"math"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// A push sends its blobs first, or is told that they are there, and only then the manifest that refers to them. Until
// that comes, they look like garbage. Collection runs beside pushes all the same, and neither scans nor locks:
// references are part of the state and exact, and a push is either before or after a collection in the log.
//
// The invariant is that collection takes no link that a manifest of its repository refers to, and no blob that has a
// reference, whatever the clocks say. Time only decides whether a push that is under way succeeds.
//
//  1. A push or a mount links the blob in its repository (link). While no manifest there refers to it, the link is
//     listed in bucketUnreferencedLinks with the time at which its grace began.
//  2. Pushing or mounting it again restarts the grace. So does a HEAD if more than half is over (RetainBlob), so a
//     client that was told "it is there" has at least half of the grace left.
//  3. putManifest refuses a manifest whose blobs are not linked, except in a cached repository (checkReferences). In
//     the same command, markReferences takes its links off the list. They return with a new grace when the last
//     manifest that refers to them goes, unless a deletion for good takes them along (dropLinksOf).
//  4. The leader proposes Expire commands, which carry times and a limit, but name no records (expireNow). So what goes
//     is chosen when the command is applied, and a push that came in between is respected.
//  5. expireLinks drops the links whose grace is over. A blob that so loses its last reference gets no further grace:
//     expireBlobs drops it and takes its extents off the records, which leaves their shards to the blob store to
//     delete. Both look at the references again, and fail with ErrCorrupt rather than delete what is in use.
//
// So a manifest either comes first and keeps its blobs, or comes too late and is refused, and the client repeats its
// push. A manifest in history keeps its blobs by references of its own. Untagged manifests are left to retention:
// expireManifests acts only on commands from below RunningLevel. gc_collect_now.go collects without the grace.
//
// Each command is applied whole or not at all, and the lists are all the progress there is. After a crash or a change
// of the leader, the next Expire goes on with what is still listed, and one that is proposed twice drops only what is
// due. Time in which the cluster did not serve counts for no grace (clock_outage.go).

// manifestsBefore returns the time before which untagged manifests expire; the earliest possible time keeps all.
func manifestsBefore(command *proto.Expire) int64 {
	if command.GetManifestsBeforeUnixMs() == 0 {
		return math.MinInt64
	}
	return command.GetManifestsBeforeUnixMs()
}

// splitRepositoryKey splits a key of the form "repository 0 digest".
func splitRepositoryKey(key string) (repository, digest string) {
	repository, digest, _ = strings.Cut(key, string(rune(separator)))
	return repository, digest
}

// expireManifests drops manifests that were untagged before a time. Referrers of an existing manifest are kept and
// get another full age, so that putting or deleting a subject need not touch its referrers.
func (c *commandTx) expireManifests(before int64, limit int) (dropped int, err error) {
	if before == 0 {
		return 0, nil
	}
	keys, err := c.olderThan(bucketUntagged, "", before, limit)
	if err != nil {
		return 0, err
	}
	for i, key := range keys {
		if c.isOverBudget(i) {
			break
		}
		repository, digest := splitRepositoryKey(key)
		var manifest proto.Manifest
		if err := c.MustRecord(bucketManifests, keyOf(repository, digest), &manifest); err != nil {
			return 0, err
		}
		kept, err := c.staysUntagged(repository, &manifest)
		if err != nil {
			return 0, err
		}
		switch {
		case c.policy.UntaggedAfter(repository) > 0:
			c.result.Renewed++
			err = c.leaveToRules(repository, digest)
		case kept:
			c.result.Renewed++
			err = c.setUntagged(repository, digest, c.nonZeroNow())
		default:
			dropped++
			c.collected = append(c.collected, collectedRecord{GarbageManifest, repository + "@" + digest, manifest.GetSize()})
			err = c.dropManifest(repository, &proto.DeletedManifest{Manifest: &manifest, SinceUnixMs: c.now}, proto.ChangeAction_CHANGE_ACTION_MANIFEST_EXPIRED)
		}
		if err != nil {
			return 0, err
		}
	}
	return dropped, nil
}

// staysUntagged reports whether a manifest is kept although no tag or index names it.
func (v view) staysUntagged(repository string, manifest *proto.Manifest) (bool, error) {
	if inUse, err := v.isFeedInUse(repository, manifest.GetDigest()); err != nil || inUse {
		return inUse, err
	}
	if kept, err := v.isKeptBySubject(repository, manifest); err != nil || kept {
		return kept, err
	}
	return v.holdsManifest(repository, manifest.GetDigest())
}

// expireLinks drops links that no manifest has referred to since a time. Their blobs get no further grace.
func (c *commandTx) expireLinks(before int64, limit int) (dropped int, err error) {
	keys, err := c.olderThan(bucketUnreferencedLinks, "", before, limit)
	if err != nil {
		return 0, err
	}
	for _, key := range keys {
		if c.isOverBudget(dropped) {
			break
		}
		repository, digest := splitRepositoryKey(key)
		var link proto.Link
		if err := c.MustRecord(bucketLinks, keyOf(repository, digest), &link); err != nil {
			return 0, err
		}
		if err := c.collectLink(repository, digest, &link, link.GetUnreferencedUnixMs()); err != nil {
			return 0, err
		}
		dropped++
	}
	return dropped, nil
}

// collectLink is unlink for a link that is listed as unreferenced.
func (c *commandTx) collectLink(repository, digest string, link *proto.Link, since int64) error {
	referenced, err := c.HasPrefix(bucketBlobReferences, keyOf(repository, digest, ""))
	if err != nil {
		return err
	}
	if referenced {
		// Records that contradict each other must not delete anything.
		return fmt.Errorf("%w: blob %s in repository %q is in use and listed as unreferenced", ErrCorrupt, digest, repository)
	}
	c.collected = append(c.collected, collectedRecord{GarbageLink, repository + "@" + digest, 0})
	return c.unlink(repository, digest, link, since)
}

// expireBlobs drops blobs that have had no references since a time.
func (c *commandTx) expireBlobs(before int64, limit int) (dropped int, err error) {
	digests, err := c.olderThan(bucketUnreferenced, "", before, limit)
	if err != nil {
		return 0, err
	}
	for _, digest := range digests {
		if c.isOverBudget(dropped) {
			break
		}
		var record proto.BlobRecord
		if err := c.MustRecord(bucketBlobs, keyOf(digest), &record); err != nil {
			return 0, err
		}
		if record.GetReferences() != 0 {
			return 0, corruptReferences(digest)
		}
		if err := c.dropExtents(record.GetExtentIds()); err != nil {
			return 0, err
		}
		if err := c.Remove(bucketUnreferenced, timeKey(record.GetUnreferencedUnixMs(), digest)); err != nil {
			return 0, err
		}
		if err := c.dropLayer(digest); err != nil {
			return 0, err
		}
		if err := c.Remove(bucketBlobs, keyOf(digest)); err != nil {
			return 0, err
		}
		if err := c.count(bucketCluster, keyBlobCount, -1); err != nil {
			return 0, err
		}
		c.collected = append(c.collected, collectedRecord{GarbageBlob, digest, record.GetSize()})
		dropped++
	}
	return dropped, nil
}

// corruptReferences is the error for a blob whose reference count contradicts the records that refer to it. It
// keeps the blob from being deleted.
func corruptReferences(digest string) error {
	return fmt.Errorf("%w: blob %s has a wrong count of references", ErrCorrupt, digest)
}

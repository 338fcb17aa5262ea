package metadata

import (
	"fmt"
	"math"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Collection drops what nothing refers to: untagged manifests, if wanted, then links that no manifest refers to,
// then blobs without links. References are part of the state and exact, so nothing is scanned or locked, and a
// concurrent push is either before or after the collection in the log.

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

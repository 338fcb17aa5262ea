package metadata

import "bytes"

// backfill adds the records from before a level to an index that the level brings. There may be millions, so each Expire
// adds some. Commands maintain the index from the level's first log entry on.
type backfill struct {
	level uint32
	// progress is the key in bucketCluster that has the last key added. It is gone once all are.
	progress string
	source   bucket
	// add indexes one record of source, which may be indexed already unless commands ask isBackfilled.
	add func(c *commandTx, repository, name string) error
}

var backfills = []backfill{
	{tagTimesLevel, keyTagTimes, bucketTags, (*commandTx).sortTag},
	{digestSearchLevel, keyManifestDigests, bucketManifestAges, (*commandTx).indexDigest},
	{historyLevel, keyTagUsage, bucketTags, (*commandTx).countOldTag},
	{historyLevel, keyManifestUsage, bucketManifestAges, (*commandTx).countOldManifest},
	{historyLevel, keyBlobUsage, bucketLinks, (*commandTx).claimOldLink},
	{listingsLevel, keyListings, bucketRepositories, (*commandTx).listOldRepository},
	{projectRobotsLevel, keyProjectRobots, bucketAccounts, (*commandTx).listOldRobot},
	{pullOrderLevel, keyPullOrder, bucketActivity, (*commandTx).sortOldPull},
	{familyLevel, keyListedDeleted, bucketDeleted, (*commandTx).recheckDeletedPart},
}

// beginBackfills starts those of the level that has just begun.
func (c *commandTx) beginBackfills() error {
	for _, b := range backfills {
		if b.level != c.level {
			continue
		}
		needed, err := c.HasPrefix(b.source, nil)
		if err == nil && needed {
			err = c.PutValue(bucketCluster, []byte(b.progress), nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// pendingBackfill returns the first one that is not done, or nil, and the last key that it has added.
func (v view) pendingBackfill() (*backfill, []byte, error) {
	for i, b := range backfills {
		if last, pending, err := v.Value(bucketCluster, []byte(b.progress)); err != nil || pending {
			return &backfills[i], bytes.Clone(last), err
		}
	}
	return nil, nil, nil
}

// isBackfilled reports whether a backfill has passed a key. Counters leave out the records that it has yet to come to.
func (v view) isBackfilled(progress string, key []byte) (bool, error) {
	last, pending, err := v.Value(bucketCluster, []byte(progress))
	return !pending || bytes.Compare(key, last) <= 0, err
}

// continueBackfill adds at most limit records.
func (c *commandTx) continueBackfill(limit int) error {
	b, last, err := c.pendingBackfill()
	if err != nil || b == nil || limit == 0 {
		return err
	}
	keys, more, err := c.Suffixes(b.source, span{After: last}, limit)
	if err != nil {
		return err
	}
	for _, key := range keys {
		repository, name := splitRepositoryKey(key)
		if err := b.add(c, repository, name); err != nil {
			return err
		}
	}
	c.result.Renewed += uint32(len(keys))
	if b.level < daysLevel { // Until now the counters were too low.
		if err := c.beginDays(); err != nil {
			return err
		}
	}
	if !more {
		return c.Remove(bucketCluster, []byte(b.progress))
	}
	return c.PutValue(bucketCluster, []byte(b.progress), []byte(keys[len(keys)-1]))
}

package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/atollregistry/atoll/consensus/durable"
)

// Files in the machine's folder.
const (
	stateFile = "state.db"
	// incomingFile is a database being created or received. It counts for nothing until it is renamed.
	incomingFile = "state.db.new"
)

const (
	// mapBytes is the address space reserved for the database. While the file is smaller, it can grow without waiting
	// for readers.
	mapBytes = min(16<<30, math.MaxInt>>1)
	// pageBytes is the same on all machines, whatever their page size, so that nodes can exchange databases.
	pageBytes = 4096
	// lockTimeout is how long to wait until another process releases the file.
	lockTimeout = time.Second
)

type bucket string

// Buckets and their keys. 0 stands for a zero byte, which no part contains, and time for 8 bytes that sort by time.
const (
	// bucketMachine is what this node knows about its own state. It differs between nodes and is not part of the state
	// hash.
	bucketMachine bucket = "machine"

	bucketCluster            bucket = "cluster"              // name of a single value
	bucketRepositories       bucket = "repositories"         // repository
	bucketLinks              bucket = "links"                // repository 0 digest
	bucketUnreferencedLinks  bucket = "unreferenced-links"   // time repository 0 digest
	bucketRepositoriesByBlob bucket = "repositories-by-blob" // digest 0 repository
	bucketBlobReferences     bucket = "blob-references"      // repository 0 blob 0 digest of a manifest
	bucketManifests          bucket = "manifests"            // repository 0 digest
	bucketManifestContents   bucket = "manifest-contents"    // repository 0 digest
	bucketReferrers          bucket = "referrers"            // repository 0 subject 0 digest
	bucketManifestParents    bucket = "manifest-parents"     // repository 0 digest 0 digest of an image index
	bucketManifestAges       bucket = "manifest-ages"        // repository 0 digest
	bucketUntagged           bucket = "untagged-manifests"   // time repository 0 digest
	bucketTags               bucket = "tags"                 // repository 0 tag
	bucketTagsByManifest     bucket = "tags-by-manifest"     // repository 0 digest 0 tag
	bucketBlobs              bucket = "blobs"                // digest
	bucketUnreferenced       bucket = "unreferenced-blobs"   // time digest
	bucketExtents            bucket = "extents"              // extent id
	bucketExtentContents     bucket = "extent-contents"      // extent id, piece
	bucketDegraded           bucket = "degraded-extents"     // extent id
	bucketShardsByNode       bucket = "shards-by-node"       // node id 0 extent id
	bucketShardUsage         bucket = "shard-usage"          // node id
	bucketUploads            bucket = "uploads"              // upload id
	bucketUploadsByTime      bucket = "uploads-by-time"      // "o" or "f" time upload id
	bucketNodes              bucket = "nodes"                // node id
	bucketRequests           bucket = "requests"             // request id
	bucketRequestOrder       bucket = "request-order"        // log index, 8 bytes
	bucketSigningKeys        bucket = "signing-keys"         // id, 4 bytes
	bucketJoinTokens         bucket = "join-tokens"          // token id
	bucketAccounts           bucket = "accounts"             // name
	bucketTokenKeys          bucket = "token-keys"           // id, 4 bytes
	bucketUploadsByOwner     bucket = "uploads-by-owner"     // owner
	bucketUploadExtents      bucket = "upload-extents"       // upload id 0 byte of the upload, 8 bytes
	bucketOwnerUploads       bucket = "owner-uploads"        // owner 0 time upload id
	bucketChanges            bucket = "changes"              // log index, 8 bytes, number of the change, 4 bytes
	bucketChangeRuns         bucket = "change-runs"          // place of the last change in the run, 12 bytes
	bucketSessions           bucket = "sessions"             // SHA-256 of the secret, 32 bytes
	bucketSessionsByTime     bucket = "sessions-by-time"     // time of the end, SHA-256, 32 bytes
	bucketSessionsBySubject  bucket = "sessions-by-subject"  // subject 0 time of the beginning, SHA-256, 32 bytes
	bucketTagsByTime         bucket = "tags-by-time"         // repository 0 time tag
	bucketTagsByVersion      bucket = "tags-by-version"      // repository 0 version 0 tag

	bucketDeleted          bucket = "deleted-manifests" // repository 0 digest
	bucketDeletedByTime    bucket = "deleted-by-time"   // scope 0 time repository 0 digest
	bucketDeletedReferrers bucket = "deleted-referrers" // repository 0 subject 0 digest
	bucketDeletedParents   bucket = "deleted-parents"   // repository 0 digest 0 digest of a deleted image index
	bucketBlobClaims       bucket = "blob-claims"       // digest 0 "l" or "h" repository "/" 0 digest of a deleted manifest
	bucketUsage            bucket = "usage"             // "/" scope above 0 scope
	bucketUsageDays        bucket = "usage-days"        // time at which the day begins, scope
	bucketActivity         bucket = "activity"          // repository 0 tag or digest

	bucketRepositoriesByTag      bucket = "repositories-by-tag"      // tag 0 repository
	bucketRepositoriesByManifest bucket = "repositories-by-manifest" // digest 0 repository

	bucketListings            bucket = "listings"             // repository
	bucketListingOrders       bucket = "listing-orders"       // order, number, 8 bytes, repository; or "q" repository
	bucketDescriptions        bucket = "descriptions"         // repository
	bucketDeletedDescriptions bucket = "deleted-descriptions" // repository

	bucketProjects     bucket = "projects"       // name
	bucketLogins       bucket = "logins"         // subject 0 id
	bucketLoginsByTime bucket = "logins-by-time" // time of the end, subject 0 id

	bucketAccountUse bucket = "account-use" // name

	bucketEdgeGroups bucket = "edge-groups" // name

	bucketSigners bucket = "signers" // name

	bucketAdmissions bucket = "admissions" // repository 0 digest
	bucketRulings    bucket = "rulings"    // id

	bucketLayers     bucket = "layers"      // digest
	bucketLayerQueue bucket = "layer-queue" // "n", "o", "r" or "x", time, digest

	bucketMirrors        bucket = "mirrors"         // name
	bucketMirrorProgress bucket = "mirror-progress" // name

	bucketWebhooks        bucket = "webhooks"         // name
	bucketWebhookProgress bucket = "webhook-progress" // name
	bucketUpstreams       bucket = "upstreams"        // name
	bucketRefusedEvents   bucket = "refused-events"   // name 0 place of the change, 12 bytes
)

// stateBuckets returns the buckets of a state of that level, except bucketMachine. They are the same on every node.
func stateBuckets(level uint32) []bucket {
	buckets := []bucket{
		bucketCluster, bucketRepositories, bucketLinks, bucketManifests, bucketManifestContents,
		bucketReferrers, bucketTags, bucketTagsByManifest, bucketBlobs, bucketUnreferenced,
		bucketExtents, bucketDegraded, bucketShardsByNode, bucketUploads, bucketUploadsByTime,
		bucketNodes, bucketRequests, bucketRequestOrder, bucketUnreferencedLinks, bucketRepositoriesByBlob,
		bucketBlobReferences, bucketManifestParents, bucketManifestAges, bucketUntagged, bucketSigningKeys,
		bucketShardUsage, bucketJoinTokens, bucketAccounts, bucketTokenKeys, bucketUploadsByOwner,
		bucketExtentContents,
	}
	if level >= changesLevel {
		buckets = append(buckets, bucketChanges, bucketChangeRuns)
	}
	if level >= ProjectsLevel {
		buckets = append(buckets, bucketProjects)
	}
	if level >= EdgesLevel {
		buckets = append(buckets, bucketEdgeGroups)
	}
	if level >= SignersLevel {
		buckets = append(buckets, bucketSigners)
	}
	if level >= listingsLevel {
		buckets = append(buckets, bucketListings, bucketListingOrders, bucketDescriptions, bucketDeletedDescriptions)
	}
	if level >= mirrorsLevel {
		buckets = append(buckets, bucketMirrors, bucketMirrorProgress)
	}
	if level >= GatesLevel {
		buckets = append(buckets, bucketAdmissions, bucketRulings)
	}
	if level >= InventoryLevel {
		buckets = append(buckets, bucketLayers, bucketLayerQueue)
	}
	if level >= webhooksLevel {
		buckets = append(buckets, bucketWebhooks, bucketWebhookProgress, bucketRefusedEvents)
	}
	if level >= upstreamsLevel {
		buckets = append(buckets, bucketUpstreams)
	}
	if level >= uploadExtentsLevel {
		buckets = append(buckets, bucketUploadExtents)
	}
	if level >= ownerUploadsLevel {
		buckets = append(buckets, bucketOwnerUploads)
	}
	if level >= sessionsLevel {
		buckets = append(buckets, bucketSessions, bucketSessionsByTime, bucketSessionsBySubject)
	}
	if level >= loginsLevel {
		buckets = append(buckets, bucketLogins, bucketLoginsByTime)
	}
	if level >= AccountOriginLevel {
		buckets = append(buckets, bucketAccountUse)
	}
	if level >= historyLevel {
		buckets = append(buckets, bucketDeleted, bucketDeletedByTime, bucketDeletedReferrers, bucketDeletedParents, bucketBlobClaims, bucketUsage, bucketActivity)
	}
	if level >= daysLevel {
		buckets = append(buckets, bucketUsageDays)
	}
	if level >= tagTimesLevel {
		buckets = append(buckets, bucketTagsByTime, bucketTagsByVersion, bucketRepositoriesByTag)
	}
	if level >= digestSearchLevel {
		buckets = append(buckets, bucketRepositoriesByManifest)
	}
	return buckets
}

// Keys of single values.
const (
	keyFormat    = "format"     // in bucketMachine
	keyPosition  = "position"   // in bucketMachine
	keyClusterID = "cluster-id" // in bucketCluster
	keyBlobCount = "blob-count" // in bucketCluster
	keySettings  = "settings"   // in bucketCluster
	keyEra       = "era"        // in bucketCluster
	keyClock     = "clock"      // in bucketCluster

	keyDaysSince = "days-since" // in bucketCluster

	// How far backfills have come.
	keyTagTimes        = "tag-times"        // in bucketCluster
	keyManifestDigests = "manifest-digests" // in bucketCluster
	keyListings        = "listings"         // in bucketCluster
	keyTagUsage        = "tag-usage"        // in bucketCluster
	keyManifestUsage   = "manifest-usage"   // in bucketCluster
	keyBlobUsage       = "blob-usage"       // in bucketCluster

	// keyOldLayers has the key of the last manifest whose layers were queued, until all are.
	keyOldLayers = "old-layers" // in bucketCluster

	// keyCountingSince has the time from which pulls are counted, in a cluster that is older.
	keyCountingSince = "counting-since" // in bucketCluster
	// keyImported has the serial that the last imported change had in its own cluster.
	keyImported = "imported" // in bucketCluster

	// keyChangesDropped has the place of the last change that was dropped, or is too old to be an event.
	keyChangesDropped = "changes-dropped" // in bucketCluster
	// keySerialDropped has its serial.
	keySerialDropped = "serial-dropped" // in bucketCluster

	keyRecoveries = "recoveries" // in bucketCluster
	keyAuthority  = "authority"  // in bucketCluster
	keyPolicy     = "policy"     // in bucketCluster

	// keyAdvisories says which feed of advisories is active.
	keyAdvisories = "advisories" // in bucketCluster

	keyRegistryCertificate = "registry-certificate" // in bucketCluster
)

const separator = 0

// keyOf joins the parts of a key. With an empty last part it returns the prefix of all keys with the other parts.
func keyOf(parts ...string) []byte {
	size := len(parts) - 1
	for _, part := range parts {
		size += len(part)
	}
	key := make([]byte, 0, size)
	for i, part := range parts {
		if i > 0 {
			key = append(key, separator)
		}
		key = append(key, part...)
	}
	return key
}

// timeKey returns a time followed by an id. Flipping the sign bit sorts times before 1970 correctly, should a clock be
// that wrong.
func timeKey(unixMS int64, id string) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(unixMS)^1<<63), id...)
}

// splitTimeKey undoes timeKey.
func splitTimeKey(key []byte) (unixMS int64, id string, err error) {
	if len(key) < 8 {
		return 0, "", fmt.Errorf("%w: key %x is too short for a time", ErrCorrupt, key)
	}
	return int64(binary.BigEndian.Uint64(key) ^ 1<<63), string(key[8:]), nil
}

// nameBytes bounds every name in a key.
const nameBytes = 255

// isName reports whether s can be part of a key, which must not run into the next part. The exact grammar of
// repositories, tags and digests is up to the gateway.
func isName(s string) bool {
	if s == "" || len(s) > nameBytes {
		return false
	}
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// openDatabase opens an existing database of this format. Other goroutines must not use path.
func openDatabase(path string) (db *bolt.DB, err error) {
	err = guard(func() error {
		db, err = bolt.Open(path, 0o600, &bolt.Options{
			Timeout: lockTimeout,
			// Keep the free list on the disk. Without it, bbolt reads the whole tree at start, which takes longer the
			// more there is.
			NoFreelistSync:  false,
			FreelistType:    bolt.FreelistMapType,
			NoSync:          false,
			NoGrowSync:      false,
			InitialMmapSize: mapBytes,
			PageSize:        pageBytes,
			// Nobody reads the statistics, and every transaction would lock them.
			NoStatistics: true,
		})
		return err
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("open %s: %w", path, ErrLocked)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, ErrCorrupt):
		return nil, fmt.Errorf("open %s: %w", path, err)
	case err != nil:
		return nil, fmt.Errorf("open %s: %w: %w", path, ErrCorrupt, err)
	}
	if err := checkDatabase(db); err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", path, err), db.Close())
	}
	return db, nil
}

// checkDatabase checks that the file is as long as its root says, and that this version knows its format.
func checkDatabase(db *bolt.DB) error {
	info, err := os.Stat(db.Path())
	if err != nil {
		return err
	}
	return viewDatabase(db, func(v view) error {
		if info.Size() < v.tx.Size() {
			return fmt.Errorf("%w: file has %d bytes, but its root says %d", ErrCorrupt, info.Size(), v.tx.Size())
		}
		if v.tx.Bucket([]byte(bucketMachine)) == nil {
			return fmt.Errorf("%w: bucket %q is missing", ErrCorrupt, bucketMachine)
		}
		// Check the format first: a state of another one has other buckets and is not damaged.
		level, err := v.level()
		if err != nil {
			return err
		}
		for _, b := range stateBuckets(level) {
			if v.tx.Bucket([]byte(b)) == nil {
				return fmt.Errorf("%w: bucket %q is missing", ErrCorrupt, b)
			}
		}
		return nil
	})
}

// createDatabase creates an empty database of the oldest level; the log raises it. A power failure while bbolt
// initialises a file can leave it broken (bbolt README, "Caveats"), so this happens under another name.
func createDatabase(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	incoming := filepath.Join(dir, incomingFile)
	db, err := bolt.Open(incoming, 0o600, &bolt.Options{Timeout: lockTimeout, PageSize: pageBytes})
	if err != nil {
		return fmt.Errorf("create %s: %w", incoming, err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		if err := createBucket(tx, bucketMachine); err != nil {
			return err
		}
		return beginLevel(tx, OldestLevel)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("create %s: %w", incoming, err)
	}
	if err := os.Rename(incoming, filepath.Join(dir, stateFile)); err != nil {
		return err
	}
	return errors.Join(durable.SyncFolder(dir), durable.SyncFolder(filepath.Dir(dir)))
}

// createBucket creates a bucket with an empty bucket inside. bbolt stores small buckets inside their parent's page
// unless they contain buckets (Bucket.inlineable), and copies such a bucket to the heap to read it (Bucket.openBucket).
// If the page is damaged, it then reads, and returns, memory beyond that copy, which can end the process without a
// message. Beyond a page of the file there is only the rest of the map.
func createBucket(tx *bolt.Tx, b bucket) error {
	created, err := tx.CreateBucket([]byte(b))
	if err != nil {
		return err
	}
	_, err = created.CreateBucket([]byte{separator})
	return err
}

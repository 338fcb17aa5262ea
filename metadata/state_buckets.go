package metadata

import "github.com/atollregistry/atoll/proto"

// bucketCluster has single values, each of which is declared by itself.
const bucketCluster bucket = "cluster"

// Why a restore leaves records out.
const (
	ofShards  = "the new cluster stores blobs in its own layout, on its own nodes"
	ofUploads = "clients begin their uploads again"
	ofLog     = "it is about the old cluster's log"
	ofIndexes = "the new cluster builds its own indexes"
	ofLayers  = "the new cluster reads the layers again"
)

// The buckets of the registry itself, whose keys DESIGN.md describes. A capability declares its buckets in its own file.
var (
	bucketLinks = declareBucket("links", OldestLevel, &proto.Link{},
		restored("created_unix_ms", "unreferenced_unix_ms", "confirmed_unix_ms", "used"), NotDumped)
	bucketRepositories       = declareBucket("repositories", OldestLevel, &proto.Repository{}, restored("created_unix_ms"), NotDumped)
	bucketUnreferencedLinks  = declareRawBucket("unreferenced-links", OldestLevel, restoredRedated)
	bucketRepositoriesByBlob = declareRawBucket("repositories-by-blob", OldestLevel, restored())
	bucketBlobReferences     = declareRawBucket("blob-references", OldestLevel, restored())

	bucketManifests              = declareBucket("manifests", OldestLevel, &proto.Manifest{}, restored(), NotDumped)
	bucketManifestContents       = declareRawBucket("manifest-contents", OldestLevel, restored())
	bucketManifestAges           = declareRawBucket("manifest-ages", OldestLevel, restoredKeys)
	bucketUntagged               = declareRawBucket("untagged-manifests", OldestLevel, restoredRedated)
	bucketReferrers              = declareRawBucket("referrers", OldestLevel, restored())
	bucketManifestParents        = declareRawBucket("manifest-parents", OldestLevel, restored())
	bucketRepositoriesByManifest = declareRawBucket("repositories-by-manifest", digestSearchLevel, restored())

	bucketTags              = declareBucket("tags", OldestLevel, &proto.Tag{}, restored(), NotDumped)
	bucketTagsByManifest    = declareRawBucket("tags-by-manifest", OldestLevel, restored())
	bucketTagsByTime        = declareRawBucket("tags-by-time", tagTimesLevel, restored())
	bucketTagsByVersion     = declareRawBucket("tags-by-version", tagTimesLevel, restored())
	bucketRepositoriesByTag = declareRawBucket("repositories-by-tag", tagTimesLevel, restored())

	bucketBlobs          = declareBucket("blobs", OldestLevel, &proto.BlobRecord{}, restored("extent_ids", "created_unix_ms"), NotDumped)
	bucketUnreferenced   = declareRawBucket("unreferenced-blobs", OldestLevel, leftOut("nothing refers to them"))
	bucketExtents        = declareBucket("extents", OldestLevel, &proto.ExtentRecord{}, leftOut(ofShards), NotDumped)
	bucketExtentContents = declareRawBucket("extent-contents", OldestLevel, leftOut(ofShards))
	bucketDegraded       = declareRawBucket("degraded-extents", OldestLevel, leftOut(ofShards))
	bucketShardsByNode   = declareRawBucket("shards-by-node", OldestLevel, leftOut(ofShards))
	bucketShardUsage     = declareBucket("shard-usage", OldestLevel, &proto.ShardUsage{}, leftOut(ofShards), NotDumped)
	bucketNodes          = declareBucket("nodes", OldestLevel, &proto.Node{}, leftOut(ofShards), NotDumped)

	bucketUploads        = declareBucket("uploads", OldestLevel, &proto.UploadRecord{}, leftOut(ofUploads), NotDumped)
	bucketUploadsByTime  = declareRawBucket("uploads-by-time", OldestLevel, leftOut(ofUploads))
	bucketUploadsByOwner = declareRawBucket("uploads-by-owner", OldestLevel, leftOut(ofUploads))
	bucketOwnerUploads   = declareRawBucket("owner-uploads", ownerUploadsLevel, leftOut(ofUploads))
	bucketUploadExtents  = declareRawBucket("upload-extents", uploadExtentsLevel, leftOut(ofUploads))

	bucketChanges = declareBucket("changes", changesLevel, &proto.Change{},
		BackupFate{Mode: RestoredValues, NewFields: []string{"serial", "imported"}}, NotDumped)
	bucketRequests     = declareBucket("requests", OldestLevel, &proto.Result{}, leftOut(ofLog), NotDumped)
	bucketRequestOrder = declareRawBucket("request-order", OldestLevel, leftOut(ofLog))
	bucketChangeRuns   = declareRawBucket("change-runs", changesLevel, leftOut(ofIndexes))

	bucketAccounts = declareBucket("accounts", OldestLevel, &proto.Account{},
		restored("generation", "created_unix_ms", "updated_unix_ms"), "users robots")
	bucketSigningKeys       = declareBucket("signing-keys", OldestLevel, &proto.SigningKey{}, neverBackedUp, NotDumped)
	bucketTokenKeys         = declareBucket("token-keys", OldestLevel, &proto.TokenKey{}, neverBackedUp, NotDumped)
	bucketJoinTokens        = declareBucket("join-tokens", OldestLevel, &proto.JoinToken{}, neverBackedUp, NotDumped)
	bucketSessions          = declareBucket("sessions", sessionsLevel, &proto.Session{}, neverBackedUp, NotDumped)
	bucketSessionsByTime    = declareRawBucket("sessions-by-time", sessionsLevel, neverBackedUp)
	bucketSessionsBySubject = declareRawBucket("sessions-by-subject", sessionsLevel, neverBackedUp)
	bucketLogins            = declareBucket("logins", loginsLevel, &proto.LoginRecord{}, neverBackedUp, NotDumped)
	bucketLoginsByTime      = declareRawBucket("logins-by-time", loginsLevel, neverBackedUp)

	bucketDeleted          = declareBucket("deleted-manifests", historyLevel, &proto.DeletedManifest{}, restored(), NotDumped)
	bucketDeletedByTime    = declareRawBucket("deleted-by-time", historyLevel, restored())
	bucketDeletedReferrers = declareRawBucket("deleted-referrers", historyLevel, restored())
	bucketDeletedParents   = declareRawBucket("deleted-parents", historyLevel, restored())
	bucketBlobClaims       = declareRawBucket("blob-claims", historyLevel, restored())

	bucketUsage     = declareBucket("usage", historyLevel, &proto.Usage{}, restored("pushed_unix_ms"), NotDumped)
	bucketUsageDays = declareBucket("usage-days", daysLevel, &proto.UsageDay{}, restored(), NotDumped)
	bucketActivity  = declareBucket("activity", historyLevel, &proto.Activity{}, restored("pulled_log_index", "ahead_of_parts"), NotDumped)

	bucketListings = declareBucket("listings", listingsLevel, &proto.Listing{},
		restored("pushed_unix_ms", "bytes", "kind", "image_description"), NotDumped)
	bucketListingOrders       = declareRawBucket("listing-orders", listingsLevel, leftOut(ofIndexes))
	bucketDescriptions        = declareBucket("descriptions", listingsLevel, &proto.Description{}, restored(), NotDumped)
	bucketDeletedDescriptions = declareBucket("deleted-descriptions", listingsLevel, &proto.Description{}, restored(), NotDumped)

	bucketLayers     = declareBucket("layers", InventoryLevel, &proto.LayerState{}, leftOut(ofLayers), NotDumped)
	bucketLayerQueue = declareRawBucket("layer-queue", InventoryLevel, leftOut(ofLayers))
)

// Keys in bucketCluster.
var (
	keyClusterID  = declareRawKey("cluster-id", OldestLevel, leftOut(ofLog))
	keyClock      = declareRawKey("clock", OldestLevel, leftOut(ofLog))
	keyBlobCount  = declareRawKey("blob-count", OldestLevel, leftOut(ofShards))
	keyEra        = declareRawKey("era", OldestLevel, leftOut(ofShards))
	keyDaysSince  = declareRawKey("days-since", daysLevel, restored())
	keyRecoveries = declareKey("recoveries", OldestLevel, &proto.Recoveries{}, leftOut(ofLog), NotDumped)
	keyAuthority  = declareKey("authority", OldestLevel, &proto.ClusterAuthority{}, neverBackedUp, NotDumped)
	keySettings   = declareKey("settings", OldestLevel, &proto.Settings{},
		censored(restored("restore", "retention_paused"), withoutSecretSource), "settings")
	keyPolicy = declareKey("policy", OldestLevel, &proto.Policy{},
		restored("revision", "updated_unix_ms", "retention_changed_unix_ms"), "policy")
	keyRegistryCertificate = declareKey("registry-certificate", OldestLevel, &proto.RegistryCertificate{},
		censored(leftOut("only an encrypted backup has its CA"), registryCAOf), NotDumped)

	// How far backfills have come.
	keyTagTimes        = declareRawKey("tag-times", tagTimesLevel, leftOut(ofIndexes))
	keyManifestDigests = declareRawKey("manifest-digests", digestSearchLevel, leftOut(ofIndexes))
	keyListings        = declareRawKey("listings", listingsLevel, leftOut(ofIndexes))
	keyTagUsage        = declareRawKey("tag-usage", historyLevel, leftOut(ofIndexes))
	keyManifestUsage   = declareRawKey("manifest-usage", historyLevel, leftOut(ofIndexes))
	keyBlobUsage       = declareRawKey("blob-usage", historyLevel, leftOut(ofIndexes))

	// keyOldLayers has the key of the last manifest whose layers were queued, until all are.
	keyOldLayers = declareRawKey("old-layers", InventoryLevel, leftOut(ofLayers))
	// keyCountingSince has the time from which pulls are counted, in a cluster that is older.
	keyCountingSince = declareRawKey("counting-since", historyLevel, leftOut("older images are restored as if pulled at that time"))
	// keyImported has the serial that the last imported change had in its own cluster.
	keyImported = declareRawKey("imported", historyLevel, leftOut(ofLog))
	// keyChangesDropped has the place of the last change that was dropped, or is too old to be an event.
	keyChangesDropped = declareRawKey("changes-dropped", changesLevel, leftOut(ofLog))
	// keySerialDropped has its serial.
	keySerialDropped = declareRawKey("serial-dropped", changesLevel, leftOut(ofLog))
)

package metadata

import (
	"errors"
	"maps"
	"math"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// history has manifests that the repository lacks, with all their blobs.
func (i *invariants) history() error {
	if level, err := i.Level(); err != nil || level < historyLevel {
		return err
	}
	err := i.Scan(bucketDeleted, span{}, func(key, _ []byte) error {
		repository, digest := splitRepositoryKey(string(key))
		deleted, err := i.deleted(repository, digest)
		manifest := deleted.GetManifest()
		if i.exists(bucketManifests, key) {
			i.t.Errorf("%q is deleted and there", key)
		}
		if manifest.GetStoredAsBlob() {
			i.references[digest]++
		} else {
			i.expect(bucketManifestContents, key)
		}
		if manifest.GetSubject() != "" {
			i.expect(bucketDeletedReferrers, keyOf(repository, manifest.GetSubject(), digest))
		}
		listed, listedErr := i.isKeptForIndex(repository, digest)
		noError(i.t, listedErr)
		if listed {
			i.expect(bucketListedDeleted, key)
		}
		for _, scope := range scopesOf(repository) {
			if !listed {
				i.expect(bucketDeletedByTime, append([]byte(deletedPrefix(scope)), timeKey(deleted.GetSinceUnixMs(), string(key))...))
			}
		}
		for _, part := range DirectParts(manifest) {
			i.expect(bucketDeletedParents, keyOf(repository, part, digest))
		}
		for _, blob := range manifest.GetBlobs() {
			if !i.exists(bucketBlobClaims, claimKey(blob.GetDigest(), repository, digest)) {
				i.t.Errorf("history has %q without its blob %s", key, blob.GetDigest())
			}
		}
		return err
	})
	return errors.Join(err, i.Scan(bucketActivity, span{}, func(key, _ []byte) error {
		if !i.exists(bucketTags, key) && !i.exists(bucketManifests, key) && !i.exists(bucketDeleted, key) {
			i.t.Errorf("the activity of %q has outlived it", key)
		}
		repository, reference := splitRepositoryKey(string(key))
		activity, err := i.activity(repository, reference)
		if isDigest(reference) && activity.GetPulledUnixMs() != 0 {
			i.expect(bucketManifestsByPull, pullOrderKey(activity.GetPulledUnixMs(), repository, reference))
		}
		return err
	}))
}

func (i *invariants) exists(b bucket, key []byte) bool {
	found, err := i.Has(b, key)
	noError(i.t, err)
	return found
}

func (i *invariants) keys(b bucket) []string {
	keys, _, err := i.Suffixes(b, span{}, math.MaxInt)
	noError(i.t, err)
	return keys
}

// claimants returns the repositories that claim each blob, with true unless only their history does.
func (i *invariants) claimants() map[string]map[string]bool {
	claimants := map[string]map[string]bool{}
	for _, key := range i.keys(bucketBlobClaims) {
		parts := strings.Split(key, "\x00")
		blob, repository, live := parts[0], parts[1][1:len(parts[1])-1], parts[2] == ""
		if live && !i.exists(bucketLinks, keyOf(repository, blob)) || !live && !i.exists(bucketDeleted, keyOf(repository, parts[2])) {
			i.t.Errorf("nothing is behind the claim %q", key)
		}
		if !live {
			i.references[blob]++
		}
		if claimants[blob] == nil {
			claimants[blob] = map[string]bool{}
		}
		claimants[blob][repository] = claimants[blob][repository] || live
	}
	return claimants
}

// recount is usage as a scan finds it, by the keys of the counters.
type recount map[string]growth

// add counts something once for each scope of the repositories that have it.
func (r recount) add(repositories map[string]bool, size uint64, images, tags int64) {
	inside, live := map[string]int{}, map[string]bool{}
	for repository, isLive := range repositories {
		for _, scope := range scopesOf(repository) {
			key := string(usageKey(scope))
			inside[key]++
			live[key] = live[key] || isLive
		}
	}
	for key, count := range inside {
		g := r[key]
		g.bytes, g.images, g.tags = g.bytes+int64(size), g.images+images, g.tags+tags
		if count == len(repositories) {
			g.own += int64(size)
		}
		if !live[key] {
			g.history += int64(size)
		}
		if g != (growth{}) {
			r[key] = g
		}
	}
}

// usage is what a scan finds.
func (i *invariants) usage() error {
	if level, err := i.Level(); err != nil || level < historyLevel {
		return err
	}
	claimants, want, got := i.claimants(), recount{}, recount{}
	if pending, _, err := i.pendingBackfill(); err != nil || pending != nil {
		return err
	}
	for _, key := range i.keys(bucketBlobReferences) {
		if parts := strings.Split(key, "\x00"); !claimants[parts[1]][parts[0]] && i.exists(bucketLinks, keyOf(parts[:2]...)) {
			i.t.Errorf("the reference %q has no claim", key)
		}
	}
	for blob, repositories := range claimants {
		_, size, err := i.garbageBlob(blob)
		noError(i.t, err)
		want.add(repositories, size, 0, 0)
	}
	for b, images := range map[bucket]int64{bucketManifests: 1, bucketDeleted: 0} {
		for _, key := range i.keys(b) {
			repository, digest := splitRepositoryKey(key)
			manifest, live, err := i.anyManifest(repository, digest)
			noError(i.t, err)
			want.add(map[string]bool{repository: live}, manifest.GetSize(), images, 0)
		}
	}
	for _, key := range i.keys(bucketTags) {
		repository, _ := splitRepositoryKey(key)
		want.add(map[string]bool{repository: true}, 0, 0, 1)
	}
	for _, key := range i.keys(bucketUsage) {
		var u proto.Usage
		noError(i.t, i.MustRecord(bucketUsage, []byte(key), &u))
		got[key] = growth{images: int64(u.Images), tags: int64(u.Tags), bytes: int64(u.Bytes), own: int64(u.OwnBytes), history: int64(u.HistoryBytes)}
	}
	if !maps.Equal(got, want) {
		i.t.Errorf("the counters say\n%+v\na scan finds\n%+v", got, want)
	}
	return nil
}

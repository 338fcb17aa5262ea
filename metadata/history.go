package metadata

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// History keeps deleted manifests, with their bytes and a reference to each of their blobs, where no client sees them.
// Moving a tag costs it nothing: the old manifest stays in the repository until something deletes it.

// historyLevel is the level from which there are history, usage, quotas and retention.
const historyLevel = 2

// Why history is dropped, unless on request.
const (
	droppedForAge   = "age"
	droppedForQuota = "quota"
	droppedForSpace = "space"
)

func init() {
	declareCommand((*commandTx).dropHistory, commandKind{changesImages: true, level: historyLevel, deletesInBulk: true, invalidatesEdges: true})
}

// deletedPrefix is what a scope's keys in bucketDeletedByTime begin with.
func deletedPrefix(scope policy.Scope) string { return string(keyOf(scope.String(), "")) }

// deleted returns a manifest that history keeps, or nil.
func (v view) deleted(repository, digest string) (*proto.DeletedManifest, error) {
	if level, err := v.Level(); err != nil || level < historyLevel {
		return nil, err
	}
	return v.findRecord[*proto.DeletedManifest](bucketDeleted, keyOf(repository, digest))
}

// anyManifest returns a manifest of the repository or of its history, without content, or nil.
func (v view) anyManifest(repository, digest string) (manifest *proto.Manifest, live bool, err error) {
	manifest = &proto.Manifest{}
	if live, err = v.Record(bucketManifests, keyOf(repository, digest), manifest); err != nil || live {
		return manifest, live, err
	}
	deleted, err := v.deleted(repository, digest)
	return deleted.GetManifest(), false, err
}

// keepDeleted puts a manifest that is being dropped into history, if the command, a pin or an index says so and no client has deleted its blobs.
func (c *commandTx) keepDeleted(repository string, deleted *proto.DeletedManifest) (kept bool, err error) {
	manifest := deleted.GetManifest()
	pinned, pinnedErr := c.isPinned(repository, manifest.GetDigest())
	listed, listedErr := c.isKeptForIndex(repository, manifest.GetDigest())
	isNeeded := pinned || listed && deleted.GetSingledOut()
	wanted := c.command.GetKeepHistory() || isNeeded && !c.command.GetForever()
	if err := errors.Join(pinnedErr, listedErr); err != nil || !wanted {
		return false, err
	}
	if missing, err := c.missingOf(bucketLinks, repository, manifest.GetBlobs()); err != nil || len(missing) > 0 {
		return false, err
	}
	for _, blob := range blobsOf(manifest) {
		if err := c.keepBlob(repository, blob, manifest.GetDigest()); err != nil {
			return false, err
		}
	}
	if !c.command.GetFromBackup() { // which says what was absent
		if deleted.Absent, err = c.absentParts(repository, manifest); err != nil {
			return false, err
		}
	}
	return true, c.indexDeleted(repository, deleted, true)
}

func (c *commandTx) keepBlob(repository, blob, manifest string) error {
	if linked, err := c.Has(bucketLinks, keyOf(repository, blob)); err != nil || !linked {
		return err
	}
	return c.claimForDeleted(repository, blob, manifest)
}

func (c *commandTx) claimForDeleted(repository, blob, manifest string) error {
	if added, err := c.setClaim(blob, repository, manifest, true); err != nil || !added {
		return err
	}
	return c.addReference(blob)
}

// absentParts returns what an image index lists and neither the repository nor its history has.
func (v view) absentParts(repository string, index *proto.Manifest) (absent []string, err error) {
	for _, part := range index.GetManifests() {
		found, err := v.Has(bucketManifestAges, keyOf(repository, part.GetDigest()))
		if err == nil && !found {
			found, err = v.Has(bucketDeleted, keyOf(repository, part.GetDigest()))
		}
		if err != nil {
			return nil, err
		}
		if !found {
			absent = append(absent, part.GetDigest())
		}
	}
	return absent, nil
}

// indexDeleted writes or removes the records of a deleted manifest, and counts its own bytes.
func (c *commandTx) indexDeleted(repository string, deleted *proto.DeletedManifest, present bool) (err error) {
	manifest := deleted.GetManifest()
	digest, size := manifest.GetDigest(), int64(manifest.GetSize())
	if present {
		err = c.put(bucketDeleted, keyOf(repository, digest), deleted)
	} else {
		size = -size
		err = c.Remove(bucketDeleted, keyOf(repository, digest))
	}
	c.grow(repository, growth{bytes: size, own: size, history: size})
	err = errors.Join(err, c.orderDeleted(repository, deleted, present))
	for _, part := range DirectParts(manifest) {
		err = errors.Join(err, c.setMark(bucketDeletedParents, keyOf(repository, part, digest), present))
	}
	if err != nil || subjectOfDeleted(deleted) == "" {
		return err
	}
	return c.setMark(bucketDeletedReferrers, keyOf(repository, subjectOfDeleted(deleted), digest), present)
}

// subjectOfDeleted returns the image that a deleted manifest is attached to, or an empty string.
func subjectOfDeleted(deleted *proto.DeletedManifest) string {
	return cmp.Or(deleted.GetManifest().GetSubject(), attachment.NamedAfter(deleted.GetAttachedBy()))
}

// orderDeleted keeps the order in which history goes. A manifest that is pinned, or kept for an index, has no place in it.
func (c *commandTx) orderDeleted(repository string, deleted *proto.DeletedManifest, present bool) error {
	digest := deleted.GetManifest().GetDigest()
	pinned, pinnedErr := c.isPinned(repository, digest)
	listed, listedErr := c.isKeptForIndex(repository, digest)
	err := errors.Join(pinnedErr, listedErr)
	if c.level >= familyLevel {
		err = errors.Join(err, c.setMark(bucketListedDeleted, keyOf(repository, digest), present && listed))
	}
	for _, scope := range scopesOf(repository) {
		key := append([]byte(deletedPrefix(scope)), manifestTimeKey(deleted.GetSinceUnixMs(), repository, digest)...)
		err = errors.Join(err, c.setMark(bucketDeletedByTime, key, present && !pinned && !listed))
	}
	return err
}

// releaseDeleted undoes keepDeleted. Blobs that lose their last reference count as unreferenced since the given time.
func (c *commandTx) releaseDeleted(repository string, deleted *proto.DeletedManifest, since int64) error {
	for _, blob := range blobsOf(deleted.GetManifest()) {
		removed, err := c.setClaim(blob, repository, deleted.GetManifest().GetDigest(), false)
		if err == nil && removed {
			err = c.dropReference(blob, since)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(c.indexDeleted(repository, deleted, false), c.releaseDescription(repository))
}

// replaceDeleted takes a manifest that is pushed again out of history, if it is there.
func (c *commandTx) replaceDeleted(repository, digest string) error {
	if c.level < historyLevel {
		return nil
	}
	deleted, err := c.deleted(repository, digest)
	if err != nil || deleted == nil {
		return err
	}
	return errors.Join(c.releaseDeleted(repository, deleted, c.now), c.dropManifestBytes(repository, deleted.GetManifest()), c.forgetSourcePush(repository, digest))
}

// dropDeleted drops a manifest from history for good. If it is for its age, its blobs have had their grace.
func (c *commandTx) dropDeleted(repository, digest, reason string) error {
	deleted := &proto.DeletedManifest{}
	if err := c.MustRecord(bucketDeleted, keyOf(repository, digest), deleted); err != nil {
		return err
	}
	if c.level >= keptAdmissionsLevel {
		if err := c.dropAdmission(repository, digest); err != nil {
			return err
		}
	}
	since := c.now
	if reason == droppedForAge {
		since = deleted.GetSinceUnixMs()
	} else if err := c.dropLinksOf(repository, deleted.GetManifest()); err != nil {
		return err
	}
	return errors.Join(
		c.releaseDeleted(repository, deleted, since),
		c.dropManifestBytes(repository, deleted.GetManifest()),
		c.forgetActivity(repository, digest),
		c.noteGoneForGood(repository, digest),
		c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED, Repository: repository, OldDigest: digest, Subject: reason}),
	)
}

func (c *commandTx) redateDeleted(repository, digest string) error {
	deleted := &proto.DeletedManifest{}
	if err := c.MustRecord(bucketDeleted, keyOf(repository, digest), deleted); err != nil {
		return err
	}
	if err := c.indexDeleted(repository, deleted, false); err != nil {
		return err
	}
	deleted.SinceUnixMs = c.now
	return c.indexDeleted(repository, deleted, true)
}

func historyOrder(scope policy.Scope) *span { return &span{Prefix: []byte(deletedPrefix(scope))} }

// oldestHistory returns the keys of at most limit manifests that were deleted before a time, and that no report holds. It moves the
// beginning of the order past those that one does.
func (v view) oldestHistory(order *span, before int64, limit int) (keys []string, err error) {
	err = v.Scan(bucketDeletedByTime, *order, func(rest, _ []byte) error {
		unixMS, key, err := splitTimeKey(rest)
		if err != nil || unixMS >= before || len(keys) == limit {
			return cmp.Or(err, errStop)
		}
		held, heldErr := v.holdsManifest(splitRepositoryKey(key))
		listed, err := v.isKeptForIndex(splitRepositoryKey(key)) // It is in the order until the backfill has come to it.
		if err = errors.Join(heldErr, err); !held && !listed {
			keys = append(keys, key)
		} else if len(keys) == 0 {
			order.After = slices.Clone(rest)
		}
		return err
	})
	return keys, err
}

// expireHistory drops what history has kept since before a time; 0 keeps all.
func (c *commandTx) expireHistory(before int64, limit int) (dropped int, err error) {
	if before == 0 {
		return 0, nil
	}
	keys, err := c.oldestHistory(historyOrder(everything), before, limit)
	for ; err == nil && dropped < len(keys) && !c.isOverBudget(dropped); dropped++ {
		repository, digest := splitRepositoryKey(keys[dropped])
		err = c.dropDeleted(repository, digest, droppedForAge)
	}
	return dropped, err
}

func (c *commandTx) dropHistory(command *proto.DropHistory) error {
	scope := scopeOf(command.GetScope())
	onRequest := !scope.Tree && command.GetReason() != droppedForQuota // Full disks evict from all repositories.
	if command.GetReason() == "" {
		if more, err := c.giveUpAwaitedHistory(command.GetScope()); err != nil || more {
			c.result.Unfinished = true
			return err
		}
	}
	order := historyOrder(scope)
	for dropped := 0; !c.isOverBudget(dropped); dropped++ {
		usage, err := c.grownUsage(scope)
		if err != nil || usage.GetBytes() <= command.GetDownToBytes() {
			return err
		}
		repository, digest, err := c.nextToDrop(scope, order, onRequest)
		if err != nil || digest == "" {
			return err
		}
		if err := c.dropImageOf(repository, digest, command.GetReason(), onRequest); err != nil {
			return err
		}
		c.result.Expired++
		c.result.Bytes = uint64(-c.growth[scope].bytes)
	}
	c.result.Unfinished = true
	return nil
}

// nextToDrop returns the oldest manifest in a scope's history, if there is one. Pinned and running ones go only on request.
func (v view) nextToDrop(scope policy.Scope, order *span, onRequest bool) (repository, digest string, _ error) {
	oldest, err := v.oldestHistory(order, math.MaxInt64, 1)
	if err != nil || len(oldest) > 0 || !onRequest {
		repository, digest = splitRepositoryKey(cmp.Or(oldest...))
		return repository, digest, err
	}
	err = v.Scan(bucketDeleted, span{Prefix: keyOf(scope.Name, "")}, func(rest, _ []byte) error {
		if listed, err := v.isKeptForIndex(scope.Name, string(rest)); err != nil || listed {
			return err
		}
		digest = string(rest)
		return errStop
	})
	return scope.Name, digest, err
}

// deletedOwner returns a deleted index or subject that a deleted manifest would come back with, or an empty string.
func (v view) deletedOwner(repository string, deleted *proto.DeletedManifest) (string, error) {
	manifest := deleted.GetManifest()
	indexes, _, err := v.Suffixes(bucketDeletedParents, span{Prefix: keyOf(repository, manifest.GetDigest(), "")}, 1)
	if err != nil || len(indexes) > 0 || deleted.GetSingledOut() {
		return cmp.Or(indexes...), err
	}
	subject, err := v.deleted(repository, manifest.GetSubject())
	return subject.GetManifest().GetDigest(), err
}

// dropImageOf drops the whole deleted image that a manifest belongs to, as far as one command may. Dropping manifests one
// by one would ruin many images before the first layer is free.
func (c *commandTx) dropImageOf(repository, digest, reason string, onRequest bool) error {
	isSpared := func(manifest string) (bool, error) {
		pinned, pinnedErr := c.isPinned(repository, manifest)
		held, heldErr := c.holdsManifest(repository, manifest)
		listed, listedErr := c.isKeptForIndex(repository, manifest)
		return listed || (pinned || held) && !onRequest, errors.Join(pinnedErr, heldErr, listedErr)
	}
	for owner, seen := digest, map[string]bool{}; owner != "" && !seen[owner]; {
		if spared, err := isSpared(owner); err != nil {
			return err
		} else if spared {
			break
		}
		digest, seen[owner] = owner, true
		deleted, err := c.deleted(repository, digest)
		if err == nil {
			owner, err = c.deletedOwner(repository, deleted)
		}
		if err != nil {
			return err
		}
	}
	judge := pruneJudge{view: c.view, Prune: &proto.Prune{Repository: repository, Named: digest}}
	for queue, done := []string{digest}, 0; done < len(queue) && !c.isOverBudget(done); done++ {
		goes, goesErr := judge.leavesHistory(queue[done])
		spared, sparedErr := isSpared(queue[done])
		if err := errors.Join(goesErr, sparedErr); err != nil {
			return err
		}
		if !goes || spared {
			continue
		}
		next, err := c.membersOf(repository, queue[done])
		if err := errors.Join(err, c.dropDeleted(repository, queue[done], reason)); err != nil {
			return err
		}
		queue = append(queue, next.manifests()...)
	}
	return nil
}

// dropHistory proposes the command until it is done.
func (s *Store) dropHistory(ctx context.Context, command *proto.DropHistory) (released uint64, err error) {
	for begun := false; ; begun = true {
		result, err := s.propose(ctx, &proto.Command{Body: &proto.Command_DropHistory{DropHistory: command}})
		if begun {
			err = cutShort(err)
		}
		if released += result.GetBytes(); err != nil || !result.GetUnfinished() {
			return released, err
		}
	}
}

// DeleteHistory deletes a repository's history for good, with what a restore has yet to bring of it. Errors: those of GiveWay, ErrAwaited.
func (s *Store) DeleteHistory(ctx context.Context, repository string) error {
	_, err := s.dropHistory(ctx, &proto.DropHistory{Scope: repository})
	return err
}

// GiveWay drops a scope's history, oldest first, until the scope has so many bytes fewer or no history. The blobs go after
// the grace, or with CollectNow. Errors: ErrCounting, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) GiveWay(ctx context.Context, scope string, bytes uint64) (released uint64, err error) {
	usage, err := s.Usage(ctx, scope)
	if err != nil || usage.GetHistoryBytes() == 0 {
		return 0, err
	}
	return s.dropHistory(ctx, &proto.DropHistory{Scope: scope, DownToBytes: usage.GetBytes() - min(bytes, usage.GetBytes()), Reason: droppedForSpace})
}

// DeletedImage is a manifest that only history keeps.
type DeletedImage struct {
	// Manifest has no content.
	Manifest *proto.Manifest
	// Since is the time from which Ages.History counts.
	Since time.Time
}

// DeletedImages returns at most limit manifests from a repository's history, after the given digest in byte order, and
// whether there are more. Error: ErrUnavailable.
func (s *Store) DeletedImages(ctx context.Context, repository, after string, limit int) (images []DeletedImage, more bool, err error) {
	err = s.readNamed(ctx, func(v view) error {
		return v.Scan(bucketDeleted, span{Prefix: keyOf(repository, ""), After: []byte(after)}, func(key, value []byte) error {
			if more = len(images) == pageLimit(limit); more {
				return errStop
			}
			var deleted proto.DeletedManifest
			err := state.Decode(bucketDeleted, key, value, &deleted)
			images = append(images, DeletedImage{deleted.GetManifest(), time.UnixMilli(deleted.GetSinceUnixMs())})
			return err
		})
	})
	return images, more, err
}

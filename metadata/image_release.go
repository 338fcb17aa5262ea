package metadata

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/family"
	"github.com/atollregistry/atoll/proto"
)

// This file records what makes a manifest a release of its own, and has ceased to show: a tag that has moved on, or a download from
// before an index listed it. Somebody may run that manifest by its digest for years, so the record lasts as long as the manifest.
// Package family draws the conclusions.

const (
	// releasesLevel is the level from which these facts are recorded, a blob that a manifest needs is not unlinked, and a restore
	// leaves out a signature that was withdrawn.
	releasesLevel = 8
	// maxFormerTags bounds the former tags in the record of a manifest.
	maxFormerTags = 8
	// historyLooks bounds the changes of a repository's tags that trailTags reads.
	historyLooks = 10_000
	// maxSharers is how many manifests may have a layer whose download still tells something. A layer of more is that of a base image.
	maxSharers = 8
)

// noteFormerTag records that a tag has left a manifest. A restore and a standby get that record from their source.
func (c *commandTx) noteFormerTag(repository, tag, digest string) error {
	if c.level < releasesLevel || c.command.GetFromBackup() || c.command.GetFromPrimary() {
		return nil
	}
	prune := c.command.GetPrune()
	return c.editActivity(repository, digest, func(a *proto.Activity) {
		a.RetiredUnixMs = 0
		if prune.GetBasis() != nil {
			a.RetiredUnixMs = c.nonZeroNow()
		}
		dropFormerTag(a, tag)
		if !c.command.GetForever() || prune.GetBasis() != nil {
			addFormerTag(a, &proto.FormerTag{Name: tag, Taken: c.takesWithImage(tag)})
		}
	})
}

func dropFormerTag(a *proto.Activity, name string) {
	a.FormerTags = slices.DeleteFunc(a.GetFormerTags(), func(former *proto.FormerTag) bool { return former.GetName() == name })
}

// addFormerTag makes room in a full record by dropping the last tag that was taken, since a platform that many releases share collects
// those. The earlier entries stay, so no number of later tags hides one that has made the manifest a release.
func addFormerTag(a *proto.Activity, former *proto.FormerTag) {
	if len(a.GetFormerTags()) < maxFormerTags {
		a.FormerTags = append(a.FormerTags, former)
		return
	}
	for i, earlier := range slices.Backward(a.GetFormerTags()) {
		if earlier.GetTaken() {
			a.FormerTags[i] = former
			return
		}
	}
}

// importRelease adds what a backup knows of a manifest's past.
func (c *commandTx) importRelease(a, old *proto.Activity) {
	a.Downloaded = a.GetDownloaded() || old.GetDownloaded()
	a.RetiredUnixMs = max(a.GetRetiredUnixMs(), min(old.GetRetiredUnixMs(), c.now))
	for _, former := range old.GetFormerTags() {
		dropFormerTag(a, former.GetName())
		addFormerTag(a, former)
	}
}

// trailTags returns the former tags that a repository's history has, by digest. They count beside those in the manifests' records,
// which lack what has happened below releasesLevel.
func (s *Store) trailTags(v view, repository string) (map[string][]family.FormerTag, error) {
	changes, err := s.tagLosses(v, namedChanges{repository: repository, limit: historyLooks}, func(string) bool { return true })
	tags := map[string][]family.FormerTag{}
	for _, c := range changes {
		isTaken := slices.Contains(c.GetDetails(), detailWithImage)
		tags[c.GetOldDigest()] = append(tags[c.GetOldDigest()], family.FormerTag{Name: c.GetTag(), Taken: isTaken})
	}
	return tags, err
}

// tagLosses returns the changes in which a wanted tag has left a manifest, newest first, as far back as the tag's history goes.
func (s *Store) tagLosses(v view, query namedChanges, wanted func(tag string) bool) (losses []RecordedChange, _ error) {
	begins, err := s.historyBegins(v)
	if err != nil {
		return nil, err
	}
	endsHistory := func(c RecordedChange) bool { return c.GetAction() == proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED }
	query.view = v
	query.ends = func(c RecordedChange) bool { return c.GetTimeUnixMs() < begins }
	query.skips = func(c RecordedChange) bool {
		return c.GetTag() == "" || c.GetOldDigest() == "" && !endsHistory(c) || !wanted(c.GetTag())
	}
	err = query.read()
	forgotten := map[string]bool{}
	for _, c := range query.found {
		if endsHistory(c) {
			forgotten[c.GetTag()] = true
		} else if !forgotten[c.GetTag()] {
			losses = append(losses, c)
		}
	}
	return losses, err
}

// formerTagsOf returns the former tags of a manifest: those on the trail, which are the newest, and then those in its record.
func formerTagsOf(activity *proto.Activity, onTrail []family.FormerTag) []family.FormerTag {
	tags := slices.Clone(onTrail)
	for _, former := range activity.GetFormerTags() {
		tags = append(tags, family.FormerTag{Name: former.GetName(), Taken: former.GetTaken()})
	}
	return tags
}

// statedPlatforms returns what an index of the repository or of its history states. One that is stored as a blob states nothing here.
func (v view) statedPlatforms(repository string, index *proto.Manifest) (family.Platforms, error) {
	if len(index.GetManifests()) == 0 {
		return nil, nil
	}
	content, _, err := v.Value(bucketManifestContents, keyOf(repository, index.GetDigest()))
	return family.ReadPlatforms(content), err
}

// NoteDownload is told of each blob that a client fetches. If that shows that somebody runs an image which no tag or index names, it
// records this at once, since an index may list the image a moment later. That takes one command in the life of an image. Like a pull,
// it goes on without a quorum, and the next download makes up for it.
func (s *Store) NoteDownload(ctx context.Context, account, repository, blob string) {
	if s.Level() < releasesLevel || s.Uncounted(account) {
		return
	}
	digests, _ := s.readLocal(func(v view) ([]string, error) { return v.downloadedWith(repository, blob) }) // A damaged state ends the node.
	for _, digest := range digests {
		mark := &proto.RenewManifest{Repository: repository, Digest: digest, Downloaded: true}
		_ = s.renew(ctx, false, &proto.Command{Body: &proto.Command_RenewManifest{RenewManifest: mark}}) // It was deleted meanwhile.
	}
}

// downloadedWith returns the untagged images that a blob's download is of, unless that is on record.
//
// Only a manifest's last layer counts. Tools that merge indexes read manifests and configs, and the layers below are those of base
// images. If several manifests have that layer, it counts for those that were asked for by their digests.
func (v view) downloadedWith(repository, blob string) (digests []string, _ error) {
	sharers, more, err := v.Suffixes(bucketBlobReferences, span{Prefix: keyOf(repository, blob, "")}, maxSharers)
	if err != nil || more {
		return nil, err
	}
	for _, sharer := range sharers {
		top, err := v.untaggedTop(repository, sharer)
		if err != nil {
			return nil, err
		}
		if top == "" {
			continue
		}
		activity, activityErr := v.activity(repository, top)
		manifest, _, err := v.anyManifest(repository, sharer)
		if err := errors.Join(activityErr, err); err != nil {
			return nil, err
		}
		isMeant := len(sharers) == 1 || activity.GetPulledByDigestUnixMs() != 0
		if isMeant && !activity.GetDownloaded() && lastLayer(manifest) == blob {
			digests = append(digests, top)
		}
	}
	return digests, nil
}

// lastLayer is empty for a signature or an attestation, which nobody runs.
func lastLayer(manifest *proto.Manifest) string {
	blobs := manifest.GetBlobs()
	if len(blobs) < 2 || artifact.KindOf(manifest).IsStatement() { // The config comes first.
		return ""
	}
	return blobs[len(blobs)-1].GetDigest()
}

// untaggedTop returns a manifest if nothing names it. If only untagged indexes do, it returns the newest, since the others may be those
// of its build's jobs. Otherwise it returns an empty string.
func (v view) untaggedTop(repository, digest string) (top string, _ error) {
	since, _, err := v.untaggedSince(repository, digest)
	if err != nil || since != 0 {
		return digest, err
	}
	indexes, more, err := v.Suffixes(bucketManifestParents, span{Prefix: keyOf(repository, digest, "")}, maxSharers)
	if err != nil || more {
		return "", err
	}
	var newest int64
	for _, candidate := range indexes {
		if since, _, err := v.untaggedSince(repository, candidate); err != nil || since == 0 {
			return "", err
		}
		index, _, err := v.anyManifest(repository, candidate)
		if err != nil {
			return "", err
		}
		if index.GetCreatedUnixMs() >= newest {
			top, newest = candidate, index.GetCreatedUnixMs()
		}
	}
	return top, nil
}

// isUnwanted reports whether collect.untagged may take a manifest: nobody has ever tagged or pulled it, or it is an index of which no
// part is left.
//
// The age of an untagged manifest begins anew whenever it loses a tag, or somebody asks for it. So an age that begins after the push
// shows a use, also one from before releasesLevel. What an import, a restore or a standby has brought may have had a tag elsewhere.
func (v view) isUnwanted(repository string, manifest *proto.Manifest, activity *proto.Activity) (bool, error) {
	since, _, sinceErr := v.untaggedSince(repository, manifest.GetDigest())
	counting, countingErr := v.countingSince()
	pushed := manifest.GetCreatedUnixMs()
	wasPulled := activity.GetDownloaded() || !pulledOf(activity, pushed, counting).Last.IsZero()
	mayHaveHadTag := len(activity.GetFormerTags()) > 0 || trulyUntagged(since, activity) > pushed || activity.GetSourcePushedUnixMs() != 0
	if err := errors.Join(sinceErr, countingErr); err != nil || !wasPulled && !mayHaveHadTag {
		return err == nil, err
	}
	for _, part := range DirectParts(manifest) {
		if isHere, err := v.Has(bucketManifestAges, keyOf(repository, part)); err != nil || isHere {
			return false, err
		}
	}
	return len(manifest.GetManifests()) > 0, nil
}

package metadata

import (
	"bytes"
	"errors"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// Repositories, blobs, manifests and tags reach a standby by the steps of pushes and deletions, without their checks of rules.
func init() {
	declareFollowing(bucketRepositories, following[*proto.Repository]{
		stage: stageRepositories, served: true, drifts: true, adopt: (*commandTx).adoptRepository,
	})
	declareFollowing(bucketLinks, following[*proto.Link]{
		stage: stageLinks, served: true, share: shareLink, describe: view.describeLink, adopt: (*commandTx).adoptLink,
		unsurveyed: "a manifest stands for its blobs",
	})
	declareFollowing(bucketDeleted, following[*proto.DeletedManifest]{
		stage: stageHistory, served: true, share: shareDeleted, describe: view.describeDeleted, adopt: (*commandTx).adoptDeleted,
	})
	declareFollowing(bucketManifests, following[*proto.Manifest]{
		stage: stageManifests, served: true, describe: view.describeManifest, adopt: (*commandTx).adoptManifest,
	})
	declareFollowing(bucketTags, following[*proto.Tag]{stage: stageTags, describe: view.describeTag, adopt: (*commandTx).adoptTag})
	declareNotFollowed(bucketBlobs)
	declareNotFollowed(bucketListings)
}

// namesOf returns the repository of a record, and its tag or digest.
func namesOf(record *proto.FollowedRecord) (repository, name string) {
	return splitRepositoryKey(string(record.GetKey().GetKey()))
}

// need makes a record wait for another one, if the primary has that.
func (v view) need(b bucket, key []byte, into *proto.FollowedRecord) error {
	found, err := v.Has(b, key)
	if found {
		into.Needs = append(into.Needs, &proto.FollowedKey{Kind: string(b), Key: key})
	}
	return err
}

func (v view) needBlob(digest string, into *proto.FollowedRecord) error {
	var blob proto.BlobRecord
	if err := v.MustRecord(bucketBlobs, keyOf(digest), &blob); err != nil {
		return err
	}
	if into.Blobs == nil {
		into.Blobs = map[string]uint64{}
	}
	into.Blobs[digest] = blob.GetSize()
	return nil
}

// requireRecord refuses a command whose proposer has seen a record that is gone.
func (c *commandTx) requireRecord(b bucket, key []byte) error {
	found, err := c.Has(b, key)
	if err == nil && !found {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "%q is not among the %s", key, b)
	}
	return err
}

// adoptRepository leaves a repository that is not empty to the next comparison.
func (c *commandTx) adoptRepository(record *proto.Repository, from *proto.FollowedRecord) error {
	repository, _ := namesOf(from)
	if record != nil {
		return errors.Join(c.ensureRepository(repository), c.copyRecord(from))
	}
	for _, b := range []bucket{bucketManifestAges, bucketLinks} {
		if used, err := c.HasPrefix(b, keyOf(repository, "")); err != nil || used {
			return err
		}
	}
	if exists, err := c.Has(bucketRepositories, keyOf(repository)); err != nil || !exists {
		return err
	}
	return c.dropRepository(repository)
}

// shareLink leaves only the link's existence.
func shareLink(link *proto.Link, _ *proto.Site) bool {
	link.Reset()
	return true
}

func (v view) describeLink(_ *proto.Link, into *proto.FollowedRecord) error {
	_, digest := namesOf(into)
	return v.needBlob(digest, into)
}

func (c *commandTx) adoptLink(link *proto.Link, from *proto.FollowedRecord) error {
	repository, digest := namesOf(from)
	if link != nil {
		return c.ensureLink(repository, digest)
	}
	if linked, err := c.Has(bucketLinks, keyOf(repository, digest)); err != nil || !linked {
		return err
	}
	referenced, err := c.HasPrefix(bucketBlobReferences, keyOf(repository, digest, ""))
	if referenced { // So it has not just expired.
		err = c.beginEdgeReview()
	}
	return errors.Join(err, c.deleteAnyLink(repository, digest))
}

func (c *commandTx) ensureLink(repository, digest string) error {
	if linked, err := c.Has(bucketLinks, keyOf(repository, digest)); err != nil || linked {
		return err
	}
	if err := c.requireRecord(bucketBlobs, keyOf(digest)); err != nil {
		return err
	}
	if err := c.link(repository, digest); err != nil {
		return err
	}
	referenced, err := c.HasPrefix(bucketBlobReferences, keyOf(repository, digest, ""))
	if err != nil {
		return err
	}
	return c.claimLink(repository, digest, referenced)
}

// describeBytes adds a manifest's own bytes, and those of its blobs for which has is true.
func (v view) describeBytes(manifest *proto.Manifest, into *proto.FollowedRecord, has func(blob string) (bool, error)) error {
	for _, blob := range blobsOf(manifest) {
		found, err := has(blob)
		if found {
			err = v.needBlob(blob, into)
		} else {
			into.AbsentBlobs = append(into.AbsentBlobs, blob)
		}
		if err != nil {
			return err
		}
	}
	if manifest.GetStoredAsBlob() {
		return v.needBlob(manifest.GetDigest(), into)
	}
	content, _, err := v.Value(bucketManifestContents, into.GetKey().GetKey())
	into.Content = bytes.Clone(content)
	return err
}

func (v view) describeManifest(manifest *proto.Manifest, into *proto.FollowedRecord) error {
	repository, _ := namesOf(into)
	for _, part := range manifest.GetManifests() {
		if err := v.need(bucketManifests, keyOf(repository, part.GetDigest()), into); err != nil {
			return err
		}
	}
	return v.describeBytes(manifest, into, func(blob string) (bool, error) { return v.Has(bucketLinks, keyOf(repository, blob)) })
}

// presentBlobs returns the blobs that the primary has of a manifest.
func presentBlobs(manifest *proto.Manifest, from *proto.FollowedRecord) []string {
	return slices.DeleteFunc(blobsOf(manifest), func(blob string) bool { return slices.Contains(from.GetAbsentBlobs(), blob) })
}

// NoteRemovedLinks keeps waiting manifests from bringing back the links that later restrictions remove.
func NoteRemovedLinks(waiting, restrictions []*proto.FollowedRecord) {
	removed := map[recordName]bool{}
	for _, record := range restrictions {
		removed[nameOfKey(record.GetKey())] = record.GetRemoved()
	}
	for _, record := range waiting {
		repository, _ := namesOf(record)
		for blob := range record.GetBlobs() {
			if record.GetKey().GetKind() == string(bucketManifests) && removed[recordName{string(bucketLinks), string(keyOf(repository, blob))}] {
				record.AbsentBlobs = append(record.AbsentBlobs, blob)
			}
		}
	}
}

// adoptBytes stores the bytes of a manifest that neither the repository nor its history has.
func (c *commandTx) adoptBytes(manifest *proto.Manifest, from *proto.FollowedRecord) error {
	_, digest := namesOf(from)
	if digest != manifest.GetDigest() || !manifest.GetStoredAsBlob() && !matchesDigest(from.GetContent(), digest) {
		return invalid("the primary's manifest does not match digest %s", digest)
	}
	if !manifest.GetStoredAsBlob() {
		return c.PutValue(bucketManifestContents, from.GetKey().GetKey(), from.GetContent())
	}
	if err := c.requireRecord(bucketBlobs, keyOf(digest)); err != nil {
		return err
	}
	return c.addReference(digest)
}

func (c *commandTx) adoptManifest(manifest *proto.Manifest, from *proto.FollowedRecord) error {
	if manifest == nil {
		return c.retireManifest(from)
	}
	repository, digest := namesOf(from)
	for _, blob := range presentBlobs(manifest, from) {
		if err := c.ensureLink(repository, blob); err != nil {
			return err
		}
	}
	old, err := c.view.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, digest))
	switch {
	case err != nil || pb.Equal(old, manifest):
		return err
	case old == nil:
		err = errors.Join(c.ensureRepository(repository), c.forgetDeleted(repository, digest))
	default:
		err = errors.Join(c.countManifest(repository, old, -1), c.markReferences(repository, old, false), c.dropManifestBytes(repository, old))
	}
	if err != nil {
		return err
	}
	if err := c.adoptBytes(manifest, from); err != nil {
		return err
	}
	return errors.Join(
		c.copyRecord(from),
		c.enterManifest(repository, manifest),
		c.markReferences(repository, manifest, true),
		c.recheckManifest(repository, digest),
	)
}

func (v view) describeTag(tag *proto.Tag, into *proto.FollowedRecord) error {
	repository, _ := namesOf(into)
	return v.need(bucketManifests, keyOf(repository, tag.GetDigest()), into)
}

func (c *commandTx) adoptTag(tag *proto.Tag, from *proto.FollowedRecord) error {
	repository, name := namesOf(from)
	if tag != nil {
		if err := c.requireRecord(bucketManifestAges, keyOf(repository, tag.GetDigest())); err != nil {
			return err
		}
		return errors.Join(c.putTag(repository, name, tag), c.recheckManifest(repository, tag.GetDigest()))
	}
	old, err := c.view.findRecord[*proto.Tag](bucketTags, keyOf(repository, name))
	if err != nil || old == nil {
		return err
	}
	return errors.Join(c.dropTag(repository, name, old.GetDigest()), c.recheckManifest(repository, old.GetDigest()))
}

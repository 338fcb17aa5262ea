package metadata

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// What a manifest refers to is kept from collection while the manifest exists: blobs by bucketBlobReferences, manifests
// in an image index by bucketManifestParents. Both have entries even for content that is missing, so that the order of
// pushes and deletions does not matter.

// markReferences records a manifest's references and queues its layers, or removes the references.
func (c *commandTx) markReferences(repository string, manifest *proto.Manifest, present bool) error {
	digest := manifest.GetDigest()
	for _, blob := range blobsOf(manifest) {
		if err := c.setMark(bucketBlobReferences, keyOf(repository, blob, digest), present); err != nil {
			return err
		}
		if err := c.recheckLink(repository, blob); err != nil {
			return err
		}
	}
	if present {
		if err := c.queueLayers(manifest, false); err != nil {
			return err
		}
	}
	for _, child := range manifest.GetManifests() {
		if err := c.setMark(bucketManifestParents, keyOf(repository, child.GetDigest(), digest), present); err != nil {
			return err
		}
		if err := c.recheckManifest(repository, child.GetDigest()); err != nil {
			return err
		}
		if err := c.recheckDeletedPart(repository, child.GetDigest()); err != nil {
			return err
		}
	}
	if manifest.GetSubject() == "" {
		return nil
	}
	return c.setMark(bucketReferrers, keyOf(repository, manifest.GetSubject(), digest), present)
}

// blobsOf returns the digests of the blobs that a manifest keeps.
func blobsOf(manifest *proto.Manifest) []string {
	digests := make([]string, 0, len(manifest.GetBlobs())+len(manifest.GetOptionalBlobs()))
	for _, blob := range manifest.GetBlobs() {
		digests = append(digests, blob.GetDigest())
	}
	for _, blob := range manifest.GetOptionalBlobs() {
		digests = append(digests, blob.GetDigest())
	}
	return digests
}

// sameReferences reports whether two parsed forms of one manifest have the same references.
func sameReferences(a, b *proto.Manifest) bool {
	same := func(x, y *proto.Descriptor) bool { return x.GetDigest() == y.GetDigest() }
	return slices.Equal(blobsOf(a), blobsOf(b)) && a.GetSubject() == b.GetSubject() &&
		slices.EqualFunc(a.GetManifests(), b.GetManifests(), same)
}

// Each manifest's age has a record of its own, because it changes with the tags and image indexes that point at the
// manifest, and the manifest's record can be large.

// untaggedSince returns since when no tag points at a manifest and no image index lists it, or 0 while one does.
func (v view) untaggedSince(repository, digest string) (since int64, found bool, err error) {
	value, found, err := v.Value(bucketManifestAges, keyOf(repository, digest))
	if err != nil || !found {
		return 0, false, err
	}
	if len(value) != 8 {
		return 0, false, fmt.Errorf("%w: age of manifest %s in repository %q has %d bytes", ErrCorrupt, digest, repository, len(value))
	}
	return int64(binary.BigEndian.Uint64(value)), true, nil
}

// setUntagged sets the time since which a manifest is untagged; 0 means that it is not.
func (c *commandTx) setUntagged(repository, digest string, since int64) error {
	if err := c.forgetUntagged(repository, digest); err != nil {
		return err
	}
	if since != 0 {
		if err := c.PutValue(bucketUntagged, manifestTimeKey(since, repository, digest), nil); err != nil {
			return err
		}
	}
	return c.PutValue(bucketManifestAges, keyOf(repository, digest), binary.BigEndian.AppendUint64(nil, uint64(since)))
}

// forgetUntagged removes a manifest from the list of untagged ones.
func (c *commandTx) forgetUntagged(repository, digest string) error {
	since, _, err := c.untaggedSince(repository, digest)
	if err != nil || since == 0 {
		return err
	}
	return c.Remove(bucketUntagged, manifestTimeKey(since, repository, digest))
}

// recheckManifest records whether a manifest is untagged: no tag points at it, and no image index of the repository
// lists it. Without the manifest it does nothing.
func (c *commandTx) recheckManifest(repository, digest string) error {
	since, found, err := c.untaggedSince(repository, digest)
	if err != nil || !found {
		return err
	}
	kept, err := c.HasPrefix(bucketTagsByManifest, keyOf(repository, digest, ""))
	if err == nil && !kept {
		kept, err = c.HasPrefix(bucketManifestParents, keyOf(repository, digest, ""))
	}
	switch {
	case err != nil || kept == (since == 0):
		return err
	case kept:
		return c.setUntagged(repository, digest, 0)
	default:
		return c.setUntagged(repository, digest, c.nonZeroNow())
	}
}

// touchManifest restarts the age of an untagged manifest, since whoever pushes it or asks for it is about to refer to
// it.
func (c *commandTx) touchManifest(repository, digest string) error {
	since, _, err := c.untaggedSince(repository, digest)
	if err != nil || since == 0 || since >= c.nonZeroNow() {
		return err
	}
	return c.setUntagged(repository, digest, c.nonZeroNow())
}

func manifestTimeKey(since int64, repository, digest string) []byte {
	return timeKey(since, string(keyOf(repository, digest)))
}

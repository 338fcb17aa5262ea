package metadata

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

func init() {
	declareCommand((*commandTx).putManifest, commandKind{changesImages: true, addsContent: true, obeysQuotas: true})
	declareCommand((*commandTx).deleteManifest, commandKind{changesImages: true, deletesManifests: true})
	declareCommand((*commandTx).renewManifest, commandKind{})
}

// putManifest stores a manifest, new or known, and points tags at it.
func (c *commandTx) putManifest(command *proto.PutManifest) error {
	repository, manifest := command.GetRepository(), command.GetManifest()
	if err := checkManifest(command); err != nil {
		return err
	}
	if err := c.checkPut(command); err != nil {
		return err
	}
	if err := c.checkListed(command); err != nil {
		return err
	}
	if err := c.checkTagMoves(repository, command.GetTags(), manifest.GetDigest()); err != nil {
		return err
	}
	if err := c.checkReferences(command); err != nil {
		return err
	}
	var old proto.Manifest
	known, err := c.Record(bucketManifests, keyOf(repository, manifest.GetDigest()), &old)
	if err != nil {
		return err
	}
	if !known && command.GetMustBeKnown() {
		return refuse(proto.Refusal_REFUSAL_MANIFEST_UNKNOWN, "%s in repository %q", manifest.GetDigest(), repository)
	}
	if err := c.checkNotGoneForGood(command); err != nil {
		return err
	}
	changesType := known && old.GetMediaType() != manifest.GetMediaType()
	if changesType {
		// Content without a media type of its own can be pushed again as another type, unless it is immutable.
		if err := c.checkDeletable(repository, manifest.GetDigest()); err != nil {
			return err
		}
	}
	if err := c.ensureRepository(repository); err != nil {
		return err
	}
	header := pb.Clone(manifest).(*proto.Manifest)
	header.Content = nil
	header.CreatedUnixMs = c.now
	if known {
		// The digest is the same, so the bytes are, and stay where they are. A newer gateway may have parsed them
		// better.
		header.StoredAsBlob, header.CreatedUnixMs = old.GetStoredAsBlob(), old.GetCreatedUnixMs()
	} else if err := c.replaceDeleted(repository, header.GetDigest()); err != nil {
		return err
	}
	if err := c.storeManifest(command, header.GetStoredAsBlob(), known); err != nil {
		return err
	}
	if err := c.put(bucketManifests, keyOf(repository, header.GetDigest()), header); err != nil {
		return err
	}
	if !known || changesType {
		err := c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED, Repository: repository, NewDigest: header.GetDigest(), Tagged: !known && len(command.GetTags()) > 0})
		if err != nil {
			return err
		}
	}
	changesReferences := known && !sameReferences(&old, header)
	if changesReferences {
		if err := c.markReferences(repository, &old, false); err != nil {
			return err
		}
	}
	if !known {
		if err := c.enterManifest(repository, header); err != nil {
			return err
		}
	}
	if !known || changesReferences {
		if err := c.markReferences(repository, header, true); err != nil {
			return err
		}
	}
	for _, tag := range command.GetTags() {
		if err := c.putTag(repository, tag, c.pushedTag(header.GetDigest(), c.now)); err != nil {
			return err
		}
	}
	if err := c.recheckManifest(repository, header.GetDigest()); err != nil {
		return err
	}
	return errors.Join(c.touchManifest(repository, header.GetDigest()), c.notePush(command, known), c.noteSourceUse(command, known))
}

// enterManifest indexes and counts a manifest that is new in the repository.
func (c *commandTx) enterManifest(repository string, manifest *proto.Manifest) error {
	digest := manifest.GetDigest()
	return errors.Join(c.setUntagged(repository, digest, 0), c.indexDigest(repository, digest), c.countManifest(repository, manifest, 1),
		c.noteArrival(repository, digest, AwaitedManifest, AwaitedDeleted), c.liftTombstone(ImageTombstone(repository, digest)))
}

// checkPut refuses a manifest if the command's precondition does not hold.
func (c *commandTx) checkPut(command *proto.PutManifest) error {
	if len(command.GetTags()) == 0 {
		return c.checkManifestPrecondition(command.GetPrecondition(), command.GetRepository(), command.GetManifest().GetDigest())
	}
	return c.checkTagPreconditions(command.GetPrecondition(), command.GetRepository(), command.GetTags())
}

func (c *commandTx) renewManifest(command *proto.RenewManifest) error {
	_, found, err := c.untaggedSince(command.GetRepository(), command.GetDigest())
	if err != nil {
		return err
	}
	if !found {
		return refuse(proto.Refusal_REFUSAL_MANIFEST_UNKNOWN, "%s in repository %q", command.GetDigest(), command.GetRepository())
	}
	if command.GetDownloaded() {
		return c.editActivity(command.GetRepository(), command.GetDigest(), func(a *proto.Activity) { a.Downloaded = true })
	}
	return errors.Join(c.touchManifest(command.GetRepository(), command.GetDigest()), c.confirmManifest(command.GetRepository(), command.GetDigest()))
}

// checkManifest refuses manifests that no correct gateway proposes.
func checkManifest(command *proto.PutManifest) error {
	manifest := command.GetManifest()
	switch {
	case !isName(command.GetRepository()) || !isName(manifest.GetDigest()):
		return invalid("repository %q, digest %q", command.GetRepository(), manifest.GetDigest())
	case manifest.GetMediaType() == "":
		return invalid("manifest %s has no media type", manifest.GetDigest())
	case manifest.GetSubject() != "" && !isName(manifest.GetSubject()):
		return invalid("subject %q", manifest.GetSubject())
	case slices.ContainsFunc(command.GetTags(), func(tag string) bool { return !isName(tag) }):
		return invalid("tags %q", command.GetTags())
	}
	for _, list := range [][]*proto.Descriptor{manifest.GetBlobs(), manifest.GetOptionalBlobs(), manifest.GetManifests()} {
		for _, descriptor := range list {
			if !isName(descriptor.GetDigest()) {
				return invalid("manifest %s refers to %q", manifest.GetDigest(), descriptor.GetDigest())
			}
		}
	}
	if manifest.GetStoredAsBlob() {
		size, ok := sizeOf(0, command.GetExtents())
		if len(manifest.GetContent()) > 0 || !ok || size != manifest.GetSize() {
			return invalid("manifest %s has %d bytes, but its extents have %d", manifest.GetDigest(), manifest.GetSize(), size)
		}
		if slices.ContainsFunc(command.GetExtents(), isInline) {
			return invalid("manifest %s is stored as a blob and can't have inline extents", manifest.GetDigest())
		}
		return nil
	}
	if len(command.GetExtents()) > 0 || uint64(len(manifest.GetContent())) != manifest.GetSize() {
		return invalid("manifest %s has %d bytes, but its content has %d", manifest.GetDigest(), manifest.GetSize(), len(manifest.GetContent()))
	}
	if !matchesDigest(manifest.GetContent(), manifest.GetDigest()) {
		return invalid("content does not match digest %s", manifest.GetDigest())
	}
	return nil
}

// matchesDigest reports whether content has the digest, for the two algorithms that the image spec registers and that
// are in use.
func matchesDigest(content []byte, digest string) bool {
	algorithm, sum, _ := strings.Cut(digest, ":")
	switch algorithm {
	case "sha256":
		actual := sha256.Sum256(content)
		return sum == hex.EncodeToString(actual[:])
	case "sha512":
		actual := sha512.Sum512(content)
		return sum == hex.EncodeToString(actual[:])
	default:
		return false
	}
}

// checkReferences refuses a manifest whose config or layers are not linked in the repository. The manifests that an
// image index lists may be missing unless the command requires them, and the subject may be missing (distribution spec,
// "Pushing Manifests").
func (c *commandTx) checkReferences(command *proto.PutManifest) error {
	repository := command.GetRepository()
	if c.policy.Cached(repository) {
		return nil
	}
	missing, err := c.missingOf(bucketLinks, repository, command.GetManifest().GetBlobs())
	if err != nil {
		return err
	}
	if command.GetRequireManifests() {
		manifests, err := c.missingOf(bucketManifestAges, repository, command.GetManifest().GetManifests())
		if err != nil {
			return err
		}
		missing = append(missing, manifests...)
	}
	if len(missing) == 0 {
		return nil
	}
	return &refusal{&proto.Result{
		Refusal: proto.Refusal_REFUSAL_REFERENCE_UNKNOWN,
		Detail:  fmt.Sprintf("%d blobs or manifests are not in repository %q", len(missing), repository),
		Digests: missing,
	}}
}

// missingOf returns the digests that a repository's bucket does not have.
func (v view) missingOf(b bucket, repository string, descriptors []*proto.Descriptor) (missing []string, err error) {
	for _, d := range descriptors {
		found, err := v.Has(b, keyOf(repository, d.GetDigest()))
		if err != nil {
			return nil, err
		}
		if !found && !slices.Contains(missing, d.GetDigest()) {
			missing = append(missing, d.GetDigest())
		}
	}
	return missing, nil
}

// storeManifest stores the manifest's bytes, in a record or in a blob. A known manifest's blob is checked again, since
// it may have lost shards and need the new ones.
func (c *commandTx) storeManifest(command *proto.PutManifest, asBlob, known bool) error {
	manifest := command.GetManifest()
	switch {
	case !asBlob && known:
		return nil // Its record has the bytes already.
	case asBlob && !manifest.GetStoredAsBlob():
		return nil // It is stored as a blob already, and this push brings no shards to heal that with.
	case !asBlob:
		return c.PutValue(bucketManifestContents, keyOf(command.GetRepository(), manifest.GetDigest()), manifest.GetContent())
	}
	content := blobContent{digest: manifest.GetDigest(), size: manifest.GetSize(), fresh: command.GetExtents()}
	if err := c.storeBlob(content); err != nil || known {
		return err
	}
	return c.addReference(manifest.GetDigest())
}

// checkManifestDeletion returns the manifest that a command may delete. It writes nothing.
func (c *commandTx) checkManifestDeletion(command *proto.DeleteManifest) (*proto.Manifest, error) {
	repository, digest := command.GetRepository(), command.GetDigest()
	if err := c.checkArrived(repository, digest, ""); err != nil {
		return nil, err
	}
	if err := c.requireRepository(repository); err != nil {
		return nil, err
	}
	if err := c.checkManifestPrecondition(command.GetPrecondition(), repository, digest); err != nil {
		return nil, err
	}
	manifest, err := c.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, digest))
	if err != nil {
		return nil, err
	}
	if manifest == nil {
		return nil, refuse(proto.Refusal_REFUSAL_MANIFEST_UNKNOWN, "%s in repository %q", digest, repository)
	}
	if err := c.spareFeed(repository, digest); err != nil {
		return nil, err
	}
	return manifest, c.checkDeletable(repository, digest)
}

func (c *commandTx) deleteManifest(command *proto.DeleteManifest) error {
	repository, digest := command.GetRepository(), command.GetDigest()
	manifest, err := c.checkManifestDeletion(command)
	if err != nil {
		return err
	}
	deleted := &proto.DeletedManifest{Manifest: manifest, SinceUnixMs: c.now, SingledOut: true}
	if err := c.dropManifest(repository, deleted, proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED); err != nil {
		return err
	}
	return c.announceTorn(repository, digest)
}

// dropManifest removes a manifest and its tags, and records why. Whatever only this manifest referred to begins its
// grace. If the command says so, history keeps the manifest.
func (c *commandTx) dropManifest(repository string, deleted *proto.DeletedManifest, why proto.ChangeAction) error {
	manifest := deleted.GetManifest()
	digest := manifest.GetDigest()
	if err := c.forgetUntagged(repository, digest); err != nil {
		return err
	}
	if err := c.Remove(bucketManifestAges, keyOf(repository, digest)); err != nil {
		return err
	}
	if err := c.Remove(bucketManifests, keyOf(repository, digest)); err != nil {
		return err
	}
	if err := errors.Join(c.unindexDigest(repository, digest), c.countManifest(repository, manifest, -1)); err != nil {
		return err
	}
	if _, err := c.deleteTagsOf(repository, digest, math.MaxInt); err != nil {
		return err
	}
	if err := c.recordChange(&proto.Change{Action: why, Repository: repository, OldDigest: digest}); err != nil {
		return err
	}
	if err := c.markReferences(repository, manifest, false); err != nil {
		return err
	}
	kept, err := c.keepDeleted(repository, deleted)
	keepsAdmission := kept && c.level >= keptAdmissionsLevel
	if err == nil && !keepsAdmission {
		err = c.dropAdmission(repository, digest)
	}
	if err != nil || kept {
		return err
	}
	if c.command.GetForever() {
		if err := c.dropLinksOf(repository, manifest); err != nil {
			return err
		}
	}
	return errors.Join(c.dropManifestBytes(repository, manifest), c.forgetActivity(repository, digest), c.noteGoneForGood(repository, digest))
}

// dropManifestBytes undoes storeManifest.
func (c *commandTx) dropManifestBytes(repository string, manifest *proto.Manifest) error {
	if manifest.GetStoredAsBlob() {
		return c.dropReference(manifest.GetDigest(), c.now)
	}
	return c.Remove(bucketManifestContents, keyOf(repository, manifest.GetDigest()))
}

// PutManifest stores a manifest and points tags at it. Its config and layers must be linked in the repository; so must
// the manifests that it lists, if put requires that or as checkParts says. Errors: ErrPrecondition, ErrTagImmutable, ErrReferenceUnknown,
// ErrQuota, ErrTombstone, ErrHolderUnknown, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutManifest(ctx context.Context, put *proto.PutManifest) error {
	put.Copied = put.GetCopied() && s.Level() >= TombstonesLevel
	if err := s.noteExtended(ctx, put); err != nil {
		return err
	}
	if err := s.checkParts(ctx, put); err != nil {
		return err
	}
	_, err := s.proposeWithinQuota(ctx, &proto.Command{Body: &proto.Command_PutManifest{PutManifest: put}})
	return err
}

// DeleteManifest deletes a manifest and all tags that point at it, if the precondition holds for the manifest; nil
// means no precondition. If there are very many tags, it first deletes them in several commands. If one of them is
// immutable, it deletes nothing. Errors: ErrPrecondition, ErrTagImmutable, ErrRepositoryUnknown, ErrManifestUnknown,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteManifest(ctx context.Context, repository, digest string, wanted *proto.Precondition) error {
	return s.deleteManifest(ctx, repository, digest, wanted, false)
}

func (s *Store) deleteManifest(ctx context.Context, repository, digest string, wanted *proto.Precondition, forever bool) error {
	for {
		many, err := s.readLocal(func(v view) (bool, error) {
			_, more, err := v.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(repository, digest, "")}, tagsAtOnce)
			return more, err
		})
		if err != nil {
			return fmt.Errorf("delete manifest %s: %w", digest, err)
		}
		if !many {
			break
		}
		result, err := s.propose(ctx, &proto.Command{Forever: forever, Body: &proto.Command_DeleteTagsOf{DeleteTagsOf: &proto.DeleteTagsOf{
			Repository: repository, Digest: digest, Limit: tagsAtOnce, Precondition: wanted,
		}}})
		if err != nil {
			return err
		}
		if result.GetExpired() < tagsAtOnce {
			break // Another node has deleted the rest, which this one has not applied yet.
		}
	}
	_, err := s.propose(ctx, &proto.Command{Forever: forever, KeepHistory: forever, Body: &proto.Command_DeleteManifest{DeleteManifest: &proto.DeleteManifest{
		Repository: repository, Digest: digest, Precondition: wanted,
	}}})
	return err
}

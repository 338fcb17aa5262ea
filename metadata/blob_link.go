package metadata

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func init() {
	declareCommand((*commandTx).mountBlob, commandKind{changesImages: true, addsContent: true, obeysQuotas: true})
	declareCommand((*commandTx).unlinkBlob, commandKind{changesImages: true, invalidatesEdges: true, record: (*commandTx).recordUnlink})
	declareCommand((*commandTx).renewBlob, commandKind{})
}

// link makes a blob readable in a repository. Linking again restarts the grace of a blob that no manifest
// refers to, since whoever links it is about to refer to it.
func (c *commandTx) link(repository, digest string) error {
	if err := c.ensureRepository(repository); err != nil {
		return err
	}
	key := keyOf(repository, digest)
	linked, err := c.Has(bucketLinks, key)
	if err != nil {
		return err
	}
	if linked {
		return errors.Join(c.renewLink(repository, digest), c.claimLink(repository, digest, true))
	}
	if err := errors.Join(c.put(bucketLinks, key, &proto.Link{CreatedUnixMs: c.now}), c.noteArrival(repository, digest, AwaitedBlob)); err != nil {
		return err
	}
	if err := c.PutValue(bucketRepositoriesByBlob, keyOf(digest, repository), nil); err != nil {
		return err
	}
	if err := c.addReference(digest); err != nil {
		return err
	}
	_, referenced, err := c.dateLink(repository, digest)
	if err == nil && referenced {
		err = c.queueLateLayer(repository, digest)
	}
	if err != nil {
		return err
	}
	return c.claimLink(repository, digest, !c.command.GetFromBackup()) // A backup has links that wait for collection too.
}

// unlink undoes link. If this was the blob's last reference, the blob counts as unreferenced since the given time.
func (c *commandTx) unlink(repository, digest string, link *proto.Link, since int64) error {
	if link.GetUnreferencedUnixMs() != 0 {
		if err := c.Remove(bucketUnreferencedLinks, linkTimeKey(link, repository, digest)); err != nil {
			return err
		}
	}
	if err := c.Remove(bucketLinks, keyOf(repository, digest)); err != nil {
		return err
	}
	if err := c.Remove(bucketRepositoriesByBlob, keyOf(digest, repository)); err != nil {
		return err
	}
	return errors.Join(c.claimLink(repository, digest, false), c.dropReference(digest, since))
}

// recheckLink records whether a manifest of the repository refers to a linked blob. Without a link it does nothing.
func (c *commandTx) recheckLink(repository, digest string) error {
	changed, referenced, err := c.dateLink(repository, digest)
	if err != nil || !changed {
		return err
	}
	return c.claimLink(repository, digest, referenced)
}

// dateLink starts the grace of a link that no manifest refers to, and ends that of one that a manifest refers to.
func (c *commandTx) dateLink(repository, digest string) (changed, referenced bool, err error) {
	referenced, err = c.HasPrefix(bucketBlobReferences, keyOf(repository, digest, ""))
	if err != nil {
		return false, false, err
	}
	var link proto.Link
	linked, err := c.Record(bucketLinks, keyOf(repository, digest), &link)
	if err != nil || !linked || referenced == (link.GetUnreferencedUnixMs() == 0) {
		return false, referenced, err
	}
	since := c.nonZeroNow()
	if referenced {
		since, link.Used = 0, c.level >= historyLevel
	}
	return true, referenced, c.moveLink(repository, digest, &link, since)
}

// renewLink notes that a client relies on a linked blob, and restarts its grace if no manifest refers to it.
func (c *commandTx) renewLink(repository, digest string) error {
	var link proto.Link
	if err := c.MustRecord(bucketLinks, keyOf(repository, digest), &link); err != nil {
		return err
	}
	if c.level >= historyLevel {
		link.ConfirmedUnixMs = c.now
	}
	if since := link.GetUnreferencedUnixMs(); since == 0 || since >= c.nonZeroNow() {
		return c.put(bucketLinks, keyOf(repository, digest), &link)
	}
	return c.moveLink(repository, digest, &link, c.nonZeroNow())
}

// moveLink sets the time since which a link is unreferenced; 0 means that it is referenced.
func (c *commandTx) moveLink(repository, digest string, link *proto.Link, since int64) error {
	if link.GetUnreferencedUnixMs() != 0 {
		if err := c.Remove(bucketUnreferencedLinks, linkTimeKey(link, repository, digest)); err != nil {
			return err
		}
	}
	link.UnreferencedUnixMs = since
	if since != 0 {
		if err := c.PutValue(bucketUnreferencedLinks, linkTimeKey(link, repository, digest), nil); err != nil {
			return err
		}
	}
	return c.put(bucketLinks, keyOf(repository, digest), link)
}

func linkTimeKey(link *proto.Link, repository, digest string) []byte {
	return timeKey(link.GetUnreferencedUnixMs(), string(keyOf(repository, digest)))
}

// addReference adds a reference to a blob, by a link or by a manifest stored in it.
func (c *commandTx) addReference(digest string) error {
	var record proto.BlobRecord
	if err := c.MustRecord(bucketBlobs, keyOf(digest), &record); err != nil {
		return err
	}
	if record.GetReferences() == 0 {
		if err := c.Remove(bucketUnreferenced, timeKey(record.GetUnreferencedUnixMs(), digest)); err != nil {
			return err
		}
		record.UnreferencedUnixMs = 0
	}
	record.References++
	return c.put(bucketBlobs, keyOf(digest), &record)
}

// dropReference removes a reference. If it was the last one, the blob counts as unreferenced since the given time.
func (c *commandTx) dropReference(digest string, since int64) error {
	var record proto.BlobRecord
	if err := c.MustRecord(bucketBlobs, keyOf(digest), &record); err != nil {
		return err
	}
	if record.GetReferences() == 0 {
		return corruptReferences(digest)
	}
	record.References--
	if record.GetReferences() == 0 {
		record.UnreferencedUnixMs = since
		if err := c.PutValue(bucketUnreferenced, timeKey(since, digest), nil); err != nil {
			return err
		}
	}
	return c.put(bucketBlobs, keyOf(digest), &record)
}

func (c *commandTx) mountBlob(command *proto.MountBlob) error {
	if !isName(command.GetRepository()) || !isName(command.GetDigest()) {
		return invalid("repository %q, digest %q", command.GetRepository(), command.GetDigest())
	}
	if err := c.requireLink(command.GetFrom(), command.GetDigest(), &proto.Link{}); err != nil {
		return err
	}
	var record proto.BlobRecord
	if err := c.MustRecord(bucketBlobs, keyOf(command.GetDigest()), &record); err != nil {
		return err
	}
	lost, err := c.areLost(record.GetExtentIds())
	if err != nil {
		return err
	}
	if lost {
		return refuse(proto.Refusal_REFUSAL_BLOB_UNKNOWN, "%s in repository %q is lost", command.GetDigest(), command.GetFrom())
	}
	known, err := c.Has(bucketLinks, keyOf(command.GetRepository(), command.GetDigest()))
	if err != nil {
		return err
	}
	if err := c.link(command.GetRepository(), command.GetDigest()); err != nil || known {
		return err
	}
	return c.recordChange(&proto.Change{
		Action: proto.ChangeAction_CHANGE_ACTION_BLOB_MOUNTED, Repository: command.GetRepository(), NewDigest: command.GetDigest(),
		Size: record.GetSize(), FromRepository: command.GetFrom(),
	})
}

func (c *commandTx) unlinkBlob(command *proto.UnlinkBlob) error {
	if err := c.requireRepository(command.GetRepository()); err != nil {
		return err
	}
	var link proto.Link
	if err := c.requireLink(command.GetRepository(), command.GetDigest(), &link); err != nil {
		return err
	}
	if err := c.spareFeed(command.GetRepository(), command.GetDigest()); err != nil {
		return err
	}
	if err := c.checkUnlinkable(command.GetRepository(), command.GetDigest()); err != nil {
		return err
	}
	if c.level >= releasesLevel {
		if err := c.checkUnneeded(command.GetRepository(), command.GetDigest()); err != nil {
			return err
		}
	}
	return c.unlink(command.GetRepository(), command.GetDigest(), &link, c.now)
}

// checkUnneeded refuses to take a blob from under a manifest. A cache fetches it again.
func (c *commandTx) checkUnneeded(repository, digest string) error {
	manifests, _, err := c.Suffixes(bucketBlobReferences, span{Prefix: keyOf(repository, digest, "")}, 1)
	if err != nil || len(manifests) == 0 || c.policy.Cached(repository) {
		return err
	}
	return refuse(proto.Refusal_REFUSAL_BLOB_IN_USE, "%s@%s", repository, manifests[0])
}

func (c *commandTx) recordUnlink() error {
	unlink := c.command.GetUnlinkBlob()
	return c.recordChange(&proto.Change{
		Action: proto.ChangeAction_CHANGE_ACTION_BLOB_DELETED, Repository: unlink.GetRepository(), OldDigest: unlink.GetDigest(),
	})
}

// renewBlob keeps a blob from collection for another grace, or tells the caller that it is already gone.
func (c *commandTx) renewBlob(command *proto.RenewBlob) error {
	var link proto.Link
	if err := c.requireLink(command.GetRepository(), command.GetDigest(), &link); err != nil {
		return err
	}
	return errors.Join(c.renewLink(command.GetRepository(), command.GetDigest()), c.claimRenewed(command.GetRepository(), command.GetDigest()))
}

// requireLink refuses a command on a blob that is not linked in the repository.
func (c *commandTx) requireLink(repository, digest string, link *proto.Link) error {
	linked, err := c.Record(bucketLinks, keyOf(repository, digest), link)
	if err == nil && !linked {
		err = refuse(proto.Refusal_REFUSAL_BLOB_UNKNOWN, "%s in repository %q", digest, repository)
	}
	return err
}

// Blob returns a blob that is linked in the repository. Without a quorum it may
// return one whose deletion this node has not seen. Errors: ErrBlobUnknown,
// ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) Blob(ctx context.Context, repository, digest string) (*proto.Blob, error) {
	blob, _, err := s.linkedBlob(ctx, repository, digest, false)
	return blob, err
}

// RetainBlob is Blob for a caller who is about to refer to the blob in a manifest. It keeps the blob from collection
// for at least half of StoreConfig.BlobGrace. A blob that is lost by the records counts as unknown, so that the client
// pushes it again. Errors: those of Blob, and ErrOutcomeUnknown.
func (s *Store) RetainBlob(ctx context.Context, repository, digest string) (*proto.Blob, error) {
	blob, link, err := s.linkedBlob(ctx, repository, digest, true)
	if err != nil {
		return nil, err
	}
	over, err := s.isHalfOver(link.GetUnreferencedUnixMs(), s.Ages().Grace)
	if err != nil {
		return nil, err
	}
	if !over && !s.needsConfirming(lastConfirmed(link, link.GetUsed())) {
		return blob, nil
	}
	err = s.renew(ctx, over, &proto.Command{Body: &proto.Command_RenewBlob{RenewBlob: &proto.RenewBlob{
		Repository: repository, Digest: digest,
	}}})
	if err != nil {
		return nil, err
	}
	return blob, nil
}

// isHalfOver reports whether more than half of a grace has passed since a time, by this node's clock or the
// state's, whichever is later. A time of 0 means that no grace is running.
func (s *Store) isHalfOver(since int64, grace time.Duration) (over bool, err error) {
	if since == 0 {
		return false, nil
	}
	err = s.machine.view(func(v view) error {
		clock, err := v.clock()
		over = max(s.cfg.Now().UnixMilli(), clock)-since > grace.Milliseconds()/2
		return err
	})
	return over, err
}

// linkedBlob returns a blob and its link. If sound is set, a blob that is lost by the records counts as unknown.
func (s *Store) linkedBlob(ctx context.Context, repository, digest string, sound bool) (blob *proto.Blob, link *proto.Link, err error) {
	err = s.readContent(ctx, func(v view) error {
		link = &proto.Link{}
		linked, err := v.Record(bucketLinks, keyOf(repository, digest), link)
		if err != nil {
			return err
		}
		if !linked {
			return v.notFound(repository, ErrBlobUnknown)
		}
		if blob, err = v.blob(digest); err != nil || !sound {
			return err
		}
		lost, err := v.isLost(blob.GetExtents())
		if err == nil && lost {
			err = fmt.Errorf("%w: %s is lost", ErrBlobUnknown, digest)
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return blob, link, nil
}

// MountBlob links a blob of the repository from in another repository. Errors: ErrBlobUnknown, also for a blob that is
// lost by the records, ErrQuota, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) MountBlob(ctx context.Context, repository, from, digest string) error {
	_, err := s.proposeWithinQuota(ctx, &proto.Command{Body: &proto.Command_MountBlob{MountBlob: &proto.MountBlob{
		Repository: repository, Digest: digest, From: from,
	}}})
	return err
}

// DeleteBlob unlinks a blob from the repository, unless a manifest there refers to it. Errors: ErrRepositoryUnknown, ErrBlobUnknown,
// ErrBlobInUse, ErrTagImmutable, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteBlob(ctx context.Context, repository, digest string) error {
	if s.Level() == releasesLevel-1 { // Until the upgrade is final, Apply does not look.
		err := s.read(ctx, func(v view) error { return s.judge(v).checkUnneeded(repository, digest) })
		if refused, isRefused := errors.AsType[*refusal](err); isRefused {
			return refusalError(refused.result)
		} else if err != nil {
			return err
		}
	}
	return s.submit(ctx, &proto.UnlinkBlob{Repository: repository, Digest: digest})
}

// BlobRepositories returns at most limit repositories that have the blob, after the given one in byte order, and
// whether there are more. Error: ErrUnavailable.
func (s *Store) BlobRepositories(ctx context.Context, digest, after string, limit int) (repositories []string, more bool, err error) {
	if !isName(digest) {
		return nil, false, nil
	}
	return readPage(ctx, s.read, bucketRepositoriesByBlob, span{Prefix: keyOf(digest, ""), After: []byte(after)}, limit)
}

// Links returns at most limit digests of the repository's blobs, after the given one in byte order, and whether
// there are more. Error: ErrUnavailable.
func (s *Store) Links(ctx context.Context, repository, after string, limit int) (digests []string, more bool, err error) {
	return readPage(ctx, s.read, bucketLinks, span{Prefix: keyOf(repository, ""), After: []byte(after)}, limit)
}

// nonZeroNow returns the command's time for records in which 0 means never.
func (c *commandTx) nonZeroNow() int64 {
	if c.now == 0 {
		return 1
	}
	return c.now
}

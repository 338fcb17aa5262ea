package metadata

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// A client that was told "it is there" won't push it. The grace covers that for ordinary collection, but CollectNow and
// retention have none, and what a manifest refers to now may be garbage in a second. So the answer goes on record.

// confirmEvery is how often that is done for one blob or manifest at most.
const confirmEvery = 5 * time.Minute

// lastConfirmed returns when a client last relied on a link. The push that made it counts, unless it is over.
func lastConfirmed(link *proto.Link, pushIsOver bool) int64 {
	if pushIsOver {
		return link.GetConfirmedUnixMs()
	}
	return max(link.GetCreatedUnixMs(), link.GetConfirmedUnixMs())
}

// dropLinksOf unlinks the blobs of a manifest that goes for its space or its secrets, however new they are, unless another
// manifest or another push needs them.
func (c *commandTx) dropLinksOf(repository string, manifest *proto.Manifest) error {
	for _, blob := range blobsOf(manifest) {
		link := &proto.Link{}
		_, err := c.Record(bucketLinks, keyOf(repository, blob), link)
		if err == nil && link.GetUnreferencedUnixMs() != 0 && c.now-lastConfirmed(link, link.GetUsed()) > (confirmedFor+confirmEvery).Milliseconds() {
			err = c.collectLink(repository, blob, link, c.now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) needsConfirming(last int64) bool {
	return s.cfg.Now().UnixMilli()-last > confirmEvery.Milliseconds()
}

// isUnconfirmed reports whether a manifest needs confirming, since retention rules or the deletion of an index may take it.
func (s *Store) isUnconfirmed(v view, repository, digest string) (bool, error) {
	listed, err := v.isKeptForIndex(repository, digest)
	if err != nil || !listed && !s.LocalPolicy().Retention(repository).Any() {
		return false, err
	}
	activity, err := v.activity(repository, digest)
	return s.needsConfirming(activity.GetConfirmedUnixMs()), err
}

// renew proposes a RenewBlob or RenewManifest. Unless the grace depends on it, it may fail: clients that pull ask too, and
// pulls go on without a quorum.
func (s *Store) renew(ctx context.Context, needed bool, command *proto.Command) error {
	if !s.IsPrimary() { // It collects nothing by itself.
		return nil
	}
	if needed {
		if _, err := s.propose(ctx, command); !errors.Is(err, ErrStandby) {
			return err
		}
		return nil
	}
	if stale := requestOf(ctx).stale; stale != nil && stale.Happened() {
		return nil
	}
	short, cancel := context.WithTimeout(ctx, s.cfg.LocalReadAfter)
	defer cancel()
	if _, err := s.propose(short, command); IsAbsent(err) {
		return err
	}
	return nil
}

func (c *commandTx) confirmManifest(repository, digest string) error {
	return c.editActivity(repository, digest, func(a *proto.Activity) { a.ConfirmedUnixMs = c.now })
}

// notePush counts a push by tag. A manifest that comes by digest is confirmed until its index or its tag follows, if
// rules apply or it may be part of another image.
// A promoted site confirms one that it has already, since nothing else would show a rescue that push.
func (c *commandTx) notePush(command *proto.PutManifest, known bool) error {
	if c.level < historyLevel || c.command.GetFromBackup() {
		return nil
	}
	repository, manifest, tagged := command.GetRepository(), command.GetManifest(), len(command.GetTags()) > 0
	if tagged {
		c.grow(repository, growth{pushes: 1})
	}
	if known && !tagged && c.level >= RemovalsLevel && c.site.GetPromotion() != nil {
		if err := c.confirmManifest(repository, manifest.GetDigest()); err != nil {
			return err
		}
	}
	hasRules := c.policy.Retention(repository).Any()
	if !hasRules && c.level < familyLevel {
		return nil
	}
	named := DirectParts(manifest)
	if tagged {
		named = append(named, manifest.GetDigest())
	}
	for _, digest := range named {
		if err := c.editActivity(repository, digest, func(a *proto.Activity) { a.ConfirmedUnixMs = 0 }); err != nil {
			return err
		}
	}
	if attached, err := c.hasSubject(repository, manifest); err != nil || attached || tagged || !hasRules && !known {
		return err
	}
	return c.confirmManifest(repository, manifest.GetDigest())
}

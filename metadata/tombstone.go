package metadata

import (
	"encoding/binary"
	"errors"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A tombstone stays where somebody has taken something away. Whatever brings things in from elsewhere reads it: files for apply,
// imports, mirrors, caches and the restore of a project. It goes when a person lifts it, or pushes the image again.
//
// Apply leaves tombstones and checks them, so no proposer can forget one or overtake one. Proposers read them first only to skip the
// thing and say why. A standby leaves none by itself, since it gets those of its primary.

const (
	// TombstonesLevel is the level from which there are tombstones.
	TombstonesLevel = 8
	// MaxTombstones bounds those of one kind in one project. Beyond it the oldest goes, so no team displaces another's.
	MaxTombstones = 100_000
	// tombstonesAtOnce bounds those in one command.
	tombstonesAtOnce = 250
)

var (
	// bucketTombstones has the records by tombstoneKey.
	bucketTombstones = declareBucket("tombstones", TombstonesLevel, &proto.Tombstone{}, restored(), NotDumped)
	// bucketTombstonesByTime has an empty value for share 0 time key.
	bucketTombstonesByTime = declareRawBucket("tombstones-by-time", TombstonesLevel, restored())
	// bucketTombstoneCounts has the number in each share, as 8 bytes.
	bucketTombstoneCounts = declareRawBucket("tombstone-counts", TombstonesLevel, restored())
)

func init() {
	declareFollowing(bucketTombstones, following[*proto.Tombstone]{
		unsurveyed: "a rescue repeats the removal, which leaves its own", adopt: (*commandTx).adoptTombstone,
	})
	declareCommand((*commandTx).putTombstones, commandKind{level: TombstonesLevel})
	declareCommand((*commandTx).liftTombstones, commandKind{
		level:   TombstonesLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_TOMBSTONES_LIFTED,
		subject: func(c *proto.Command) string { return c.GetLiftTombstones().GetName() },
	})
}

// TombstoneKind returns the word for a kind, like image. Keys begin with it.
func TombstoneKind(kind proto.Tombstone_Kind) string { return strings.ToLower(kind.String()) }

// tombstoneKey leaves the subject out for a secret, which stays revoked whichever robot is to get it.
func tombstoneKey(t *proto.Tombstone) []byte {
	if t.GetKind() == proto.Tombstone_SECRET {
		return keyOf(TombstoneKind(t.GetKind()), t.GetId())
	}
	return keyOf(TombstoneKind(t.GetKind()), t.GetSubject(), t.GetId())
}

// tombstoneShare names those that are counted together.
func tombstoneShare(t *proto.Tombstone) string {
	return TombstoneKind(t.GetKind()) + " " + t.GetProject()
}

func tombstoneTimeKey(t *proto.Tombstone) []byte {
	key := binary.BigEndian.AppendUint64(keyOf(tombstoneShare(t), ""), uint64(t.GetCreatedUnixMs()))
	return append(key, tombstoneKey(t)...)
}

// ImageTombstone returns the one that a manifest's deletion for good leaves.
func ImageTombstone(repository, digest string) *proto.Tombstone {
	return &proto.Tombstone{Kind: proto.Tombstone_IMAGE, Subject: repository, Id: digest, Project: policy.ProjectName(repository)}
}

func nameTombstone(repository string) *proto.Tombstone {
	return &proto.Tombstone{Kind: proto.Tombstone_NAME, Subject: repository, Project: policy.ProjectName(repository)}
}

// tombstone returns the stored one that is about the same thing as another, or nil.
func (v view) tombstone(like *proto.Tombstone) (*proto.Tombstone, error) {
	if level, err := v.Level(); err != nil || level < TombstonesLevel {
		return nil, err
	}
	return v.findRecord[*proto.Tombstone](bucketTombstones, tombstoneKey(like))
}

func (c *commandTx) keepsTombstones() bool {
	return c.level >= TombstonesLevel && !c.command.GetFromPrimary()
}

// leaveTombstone records that the current command takes something away. An earlier tombstone stays as it is.
func (c *commandTx) leaveTombstone(t *proto.Tombstone) error {
	if !c.keepsTombstones() {
		return nil
	}
	t.CreatedUnixMs, t.CreatedBy = c.now, c.account
	return c.addTombstone(t)
}

func (c *commandTx) addTombstone(t *proto.Tombstone) error {
	if found, err := c.Has(bucketTombstones, tombstoneKey(t)); err != nil || found {
		return err
	}
	if err := c.makeRoomInShare(tombstoneShare(t)); err != nil {
		return err
	}
	return c.writeTombstone(t)
}

func (c *commandTx) makeRoomInShare(share string) error {
	if count, err := c.Number(bucketTombstoneCounts, share); err != nil || count < MaxTombstones {
		return err
	}
	oldest, _, err := c.Suffixes(bucketTombstonesByTime, span{Prefix: keyOf(share, "")}, 1)
	if err != nil || len(oldest) == 0 {
		return err
	}
	const timeBytes = 8
	return c.removeTombstone([]byte(oldest[0][timeBytes:]))
}

func (c *commandTx) writeTombstone(t *proto.Tombstone) error {
	return errors.Join(
		c.put(bucketTombstones, tombstoneKey(t), t),
		c.setMark(bucketTombstonesByTime, tombstoneTimeKey(t), true),
		c.count(bucketTombstoneCounts, tombstoneShare(t), 1),
	)
}

// liftTombstone records that the current command brings something back.
func (c *commandTx) liftTombstone(like *proto.Tombstone) error {
	if !c.keepsTombstones() {
		return nil
	}
	return c.removeTombstone(tombstoneKey(like))
}

func (c *commandTx) removeTombstone(key []byte) error {
	t, err := c.view.findRecord[*proto.Tombstone](bucketTombstones, key)
	if err != nil || t == nil {
		return err
	}
	if err := errors.Join(c.Remove(bucketTombstones, key), c.setMark(bucketTombstonesByTime, tombstoneTimeKey(t), false)); err != nil {
		return err
	}
	share := tombstoneShare(t)
	if count, err := c.Number(bucketTombstoneCounts, share); err != nil || count > 1 {
		return errors.Join(err, c.count(bucketTombstoneCounts, share, -1))
	}
	return c.Remove(bucketTombstoneCounts, []byte(share))
}

func (c *commandTx) adoptTombstone(t *proto.Tombstone, from *proto.FollowedRecord) error {
	if err := c.removeTombstone(from.GetKey().GetKey()); err != nil || t == nil {
		return err
	}
	return c.writeTombstone(t)
}

func checkTombstones(all []*proto.Tombstone) error {
	if len(all) > tombstonesAtOnce {
		return invalid("the command has %d tombstones, more than %d", len(all), tombstonesAtOnce)
	}
	for _, t := range all {
		isKnown := t.GetKind() >= proto.Tombstone_IMAGE && t.GetKind() <= proto.Tombstone_PASSWORD
		if !isKnown || t.GetSubject() == "" || max(len(t.GetSubject()), len(t.GetId()), len(t.GetProject())) > 2*nameBytes {
			return invalid("the tombstone of %.80q is malformed", t.GetSubject())
		}
	}
	return nil
}

func (c *commandTx) putTombstones(command *proto.PutTombstones) error {
	if err := checkTombstones(command.GetTombstones()); err != nil {
		return err
	}
	for _, t := range command.GetTombstones() {
		isBack, err := c.isBack(t)
		if err == nil && !isBack {
			err = c.addTombstone(t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isBack reports whether the cluster has the image or the repository that a backup's tombstone is about.
func (v view) isBack(t *proto.Tombstone) (bool, error) {
	switch t.GetKind() {
	case proto.Tombstone_IMAGE:
		return v.Has(bucketManifests, keyOf(t.GetSubject(), t.GetId()))
	case proto.Tombstone_NAME:
		return v.Has(bucketRepositories, keyOf(t.GetSubject()))
	default:
		return false, nil
	}
}

func (c *commandTx) liftTombstones(command *proto.LiftTombstones) error {
	if err := checkTombstones(command.GetTombstones()); err != nil {
		return err
	}
	for _, t := range command.GetTombstones() {
		if err := c.liftTombstone(t); err != nil {
			return err
		}
	}
	return nil
}

// noteGoneForGood leaves a manifest's tombstone if a person has asked for its end. What a rule, its age or a lack of space ends has none,
// and neither has what goes with the history of a cache, which only frees space.
func (c *commandTx) noteGoneForGood(repository, digest string) error {
	emptiesHistory := c.command.GetDropHistory() != nil && c.command.GetDropHistory().GetReason() == "" && !c.policy.Cached(repository)
	if !emptiesHistory && (!c.command.GetForever() || c.command.GetPrune().GetBasis() != nil) {
		return nil
	}
	return c.leaveTombstone(ImageTombstone(repository, digest))
}

// checkNotGoneForGood refuses a manifest with a tombstone, unless a client pushes it.
func (c *commandTx) checkNotGoneForGood(put *proto.PutManifest) error {
	if !put.GetCopied() && c.command.GetUpstreamRevision() == 0 {
		return nil
	}
	repository, digest := put.GetRepository(), put.GetManifest().GetDigest()
	if t, err := c.tombstone(ImageTombstone(repository, digest)); t == nil {
		return err
	}
	return refuse(proto.Refusal_REFUSAL_TOMBSTONE, "%s", ExplainTombstone(repository, digest))
}

// ExplainTombstone says why a manifest stays away, and what to do.
func ExplainTombstone(repository, digest string) string {
	return "it was deleted for good: an operator can let it back in with 'atoll cluster tombstone lift " + repository + "@" + digest + "'"
}

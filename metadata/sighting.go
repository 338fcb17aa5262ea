package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// The cluster records what it has seen at upstreams, at the sources of mirrors and in imported files. gateway/upstream/sighting/DESIGN.md
// has the design.

const (
	// SightingsLevel is the level from which there are sightings, the accounts of pulls, and bans of derived images.
	SightingsLevel = 6
	// TagMovesLevel is the level from which the sighting of a tag has the times of its moves, and an image's second withdrawal is announced.
	TagMovesLevel = 7
	// DefinesSightings is the kind of Definition that has some of them, as a proto.NoteSightings.
	DefinesSightings = "sightings"
	// MaxSightingsAtOnce bounds the records of one command.
	MaxSightingsAtOnce = 200
	// WholeRepository is the reference of a sighting that is about no single tag or digest.
	WholeRepository = "*"
	// ImportSource is the source of what files have brought.
	ImportSource = "import"

	maxSightingBytes = 8 << 10
)

// SightingOrder names some sightings that are kept in the order of a time.
type SightingOrder string

// Digests are in one of the first two orders, and whole repositories in the third.
const (
	BySeen      SightingOrder = "s"
	ByWithdrawn SightingOrder = "w"
	ByAsked     SightingOrder = "a"
)

var (
	// bucketSightings holds the sightings. Key: repository NUL reference NUL source.
	bucketSightings = declareBucket("sightings", SightingsLevel, &proto.Sighting{}, restored(), NotDumped)
	// bucketSightingsByTime has an empty value for a SightingOrder, a time and such a key.
	bucketSightingsByTime = declareRawBucket("sightings-by-time", SightingsLevel, restored())
)

func init() {
	declareDefinitions(DefinesSightings, (*Store).defineSightings)
	declareFollowing(bucketSightings, following[*proto.Sighting]{
		stage: stageRest, unsurveyed: "the new primary looks at the sources itself", adopt: (*commandTx).adoptSighting,
	})
	declareCommand((*commandTx).noteSightings, commandKind{level: SightingsLevel})
}

func sightingKey(s *proto.Sighting) []byte {
	return keyOf(s.GetRepository(), s.GetReference(), s.GetSource())
}

// sightingTimeKey returns nil for a sighting that is in no order.
func sightingTimeKey(s *proto.Sighting) []byte {
	order, at := BySeen, s.GetSeenUnixMs()
	switch {
	case s.GetSource() == ImportSource:
		return nil
	case s.GetReference() == WholeRepository:
		order = ByAsked
	case !isDigest(s.GetReference()):
		return nil
	case s.GetWithdrawnUnixMs() != 0:
		order, at = ByWithdrawn, s.GetWithdrawnUnixMs()
	}
	return append([]byte(order), timeKey(at, string(sightingKey(s)))...)
}

func (c *commandTx) noteSightings(command *proto.NoteSightings) error {
	for i, next := range slices.Concat(command.GetPut(), command.GetRemove()) {
		isNamed := isName(next.GetRepository()) && isName(next.GetReference()) && isName(next.GetSource())
		if i == MaxSightingsAtOnce || !isNamed || pb.Size(next) > maxSightingBytes {
			return invalid("sighting %d, of %.300q", i+1, next.GetRepository())
		}
		old, err := c.view.findRecord[*proto.Sighting](bucketSightings, sightingKey(next))
		switch {
		case err != nil:
		case c.command.GetFromBackup():
			err = c.replaceSighting(old, cmp.Or(old, next))
		case old.GetRevision() != next.GetRevision():
			err = refuse(proto.Refusal_REFUSAL_CHANGED, "the sighting of %s in %s", next.GetReference(), next.GetRepository())
		case i < len(command.GetPut()):
			err = c.changeSighting(old, pb.CloneOf(next))
		default:
			err = c.replaceSighting(old, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// changeSighting announces the withdrawal of an image that was served.
func (c *commandTx) changeSighting(old, next *proto.Sighting) error {
	next.Revision++
	wasAnnounced := old.GetAnnounced() && (old.GetWithdrawnUnixMs() != 0 || c.level < TagMovesLevel)
	next.Announced = wasAnnounced || next.GetServed() && next.GetWithdrawnUnixMs() != 0
	if err := c.replaceSighting(old, next); err != nil || next.GetAnnounced() == wasAnnounced {
		return err
	}
	return c.recordChange(&proto.Change{
		Action: proto.ChangeAction_CHANGE_ACTION_IMAGE_WITHDRAWN, Repository: next.GetRepository(), NewDigest: next.GetReference(),
		Subject: next.GetSource(), Details: next.GetTags(),
	})
}

// replaceSighting takes nil for a record that comes or goes.
func (c *commandTx) replaceSighting(old, next *proto.Sighting) (err error) {
	if key := sightingTimeKey(old); key != nil {
		err = c.Remove(bucketSightingsByTime, key)
	}
	if key := sightingTimeKey(next); key != nil {
		err = errors.Join(err, c.PutValue(bucketSightingsByTime, key, nil))
	}
	if next == nil {
		return errors.Join(err, c.Remove(bucketSightings, sightingKey(old)))
	}
	return errors.Join(err, c.put(bucketSightings, sightingKey(next), next))
}

func (c *commandTx) adoptSighting(next *proto.Sighting, from *proto.FollowedRecord) error {
	old, err := c.view.findRecord[*proto.Sighting](bucketSightings, from.GetKey().GetKey())
	if err != nil {
		return err
	}
	return c.replaceSighting(old, next)
}

// NoteSightings writes and removes records. Errors: ErrChanged, ErrInvalid, ErrStandby, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) NoteSightings(ctx context.Context, command *proto.NoteSightings) error {
	return s.submit(ctx, command)
}

func (s *Store) defineSightings(define defineFunc) error {
	all, err := s.LocalSightings(context.Background(), "")
	for batch := range slices.Chunk(all, MaxSightingsAtOnce) {
		define("from "+batch[0].GetRepository(), &proto.NoteSightings{Put: batch})
	}
	return err
}

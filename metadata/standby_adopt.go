package metadata

import (
	"context"
	"fmt"
	"maps"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// One command adopts at most so many records and bytes, or a single larger record.
const (
	adoptRecords = 256
	adoptBytes   = 256 << 10
)

var keyStandbyProgress = declareKey("standby-progress", StandbyLevel, &proto.StandbyProgress{}, leftOut(ofLog), NotDumped)

func init() { declareCommand((*commandTx).adoptRecords, commandKind{level: StandbyLevel}) }

func (v view) standbyProgress() (*proto.StandbyProgress, error) {
	return v.recordOrEmpty[*proto.StandbyProgress](bucketCluster, []byte(keyStandbyProgress))
}

// adoptRecords refuses the late command of an earlier leader, which would bring old values back.
func (c *commandTx) adoptRecords(command *proto.AdoptRecords) error {
	progress, err := c.standbyProgress()
	next := pb.CloneOf(command.GetProgress())
	switch {
	case err != nil:
		return err
	case next == nil || !c.command.GetFromPrimary():
		return invalid("the records are not from the primary")
	case command.GetSiteRevision() != c.site.GetRevision() || next.GetSequence() != progress.GetSequence():
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the standby's progress")
	}
	before := c.policy
	for _, record := range command.GetRecords() {
		if err := c.adoptRecord(record); err != nil {
			c.policy = before
			return err
		}
	}
	for _, change := range command.GetTrail() {
		change.Imported = true
		if err := c.appendChange(change); err != nil {
			return err
		}
	}
	c.recorded = c.recorded || len(command.GetRecords()) > 0 // An image may arrive long after its entry on the trail.
	next.Sequence++
	return c.put(bucketCluster, []byte(keyStandbyProgress), next)
}

func (c *commandTx) adoptRecord(from *proto.FollowedRecord) error {
	k, err := kindOfKey(from.GetKey())
	if err != nil || k.Level > c.level {
		return invalid("the cluster follows no record %q of the kind %q", from.GetKey().GetKey(), from.GetKey().GetKind())
	}
	var record pb.Message
	if !from.GetRemoved() && k.Message != nil {
		if record, err = k.decode(from.GetKey().GetKey(), from.GetValue()); err != nil {
			return invalid("the primary's record %q of the kind %q can't be decoded", from.GetKey().GetKey(), k.name())
		}
	}
	workBefore := c.Work
	if k.adopt == nil {
		err = c.copyRecord(from)
	} else {
		err = k.adopt(c, record, from)
	}
	if err != nil || k.stage != stageRules || c.Work == workBefore {
		return err
	}
	return c.beginEdgeReview()
}

// copyRecord writes or removes the record alone.
func (c *commandTx) copyRecord(from *proto.FollowedRecord) error {
	b, key := bucket(followedKinds()[from.GetKey().GetKind()].Bucket), from.GetKey().GetKey()
	if tables[b] != nil {
		c.noteWritten(b, string(key))
	}
	if from.GetRemoved() {
		return c.Remove(b, key)
	}
	return c.PutValue(b, key, from.GetValue())
}

// LocalStandbyProgress returns how far this standby has come.
func (s *Store) LocalStandbyProgress() (*proto.StandbyProgress, error) {
	return s.readLocal(view.standbyProgress)
}

// Adopt makes records equal to the primary's, in as many commands as that takes, and raises the sequence of the progress. The progress
// must hold before the first record, so a trail comes without records. Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) Adopt(ctx context.Context, all *proto.AdoptRecords) error {
	left := inAdoptionOrder(all.GetRecords())
	for first := true; first || len(left) > 0; first = false {
		part := &proto.AdoptRecords{SiteRevision: all.GetSiteRevision(), Progress: all.GetProgress(), Trail: all.GetTrail()}
		part.Records = firstToAdopt(left)
		left = left[len(part.Records):]
		for _, record := range part.GetRecords() {
			if err := s.sealFollowed(record); err != nil {
				return err
			}
		}
		command := &proto.Command{KeepHistory: true, Body: &proto.Command_AdoptRecords{AdoptRecords: part}}
		if _, err := s.AsStandby().propose(ctx, command); err != nil {
			return err
		}
		all.Progress.Sequence++
	}
	return s.CatchUp(ctx)
}

// sealFollowed seals the secrets in one of the primary's records with this site's key. If the primary can't open them, this site keeps
// its own, which may be the last copy.
func (s *Store) sealFollowed(followed *proto.FollowedRecord) error {
	k, key := followedKinds()[followed.GetKey().GetKind()], followed.GetKey().GetKey()
	if k == nil || k.Level > s.Level() || !k.holdsSecrets() { // Apply refuses an unknown kind.
		return nil
	}
	record, own := k.Message.ProtoReflect().New().Interface(), k.Message.ProtoReflect().New().Interface()
	if err := pb.Unmarshal(followed.GetValue(), record); err != nil {
		return fmt.Errorf("%w: the primary's record %q of the kind %q can't be decoded", ErrInvalid, key, k.name())
	}
	_, err := s.readLocal(func(v view) (bool, error) { return v.Record(bucket(k.Bucket), key, own) })
	if err != nil {
		return err
	}
	s.SealKeys().OpenFields(own)
	seal.FillIn(record, own)
	id := s.LocalSealing().GetKeyId()
	if k.Key == keySettings {
		id = s.sealKeyOfSettings()
	}
	if err := s.SealKeys().SealFields(id, record); err != nil {
		return err
	}
	followed.Value, err = encode(record)
	return err
}

// firstToAdopt returns the records of the next command.
func firstToAdopt(records []*proto.FollowedRecord) (part []*proto.FollowedRecord) {
	size := 0
	for _, record := range records[:min(len(records), adoptRecords)] {
		record = pb.CloneOf(record)
		record.Needs, record.Blobs = nil, nil
		if size += pb.Size(record); size > adoptBytes && len(part) > 0 {
			break
		}
		part = append(part, record)
	}
	return part
}

// LocalAdoptable returns the records that wait for nothing but each other, in their order, and the sizes of the blobs that the rest lacks.
func (s *Store) LocalAdoptable(records []*proto.FollowedRecord) (ready []*proto.FollowedRecord, blobs map[string]uint64, err error) {
	blobs = map[string]uint64{}
	coming := map[recordName]bool{}
	err = s.machine.view(func(v view) error {
		candidates, err := v.withoutUnjudgeable(inAdoptionOrder(records))
		if err != nil {
			return err
		}
		for _, record := range candidates {
			waits, err := v.waits(record, coming, blobs)
			if err != nil {
				return err
			}
			if !waits {
				ready = append(ready, record)
				coming[nameOfKey(record.GetKey())] = true
			}
		}
		return nil
	})
	return ready, blobs, err
}

func nameOfKey(key *proto.FollowedKey) recordName {
	return recordName{key.GetKind(), string(key.GetKey())}
}

// waits reports whether a record lacks anything, and adds the blobs that it lacks.
func (v view) waits(record *proto.FollowedRecord, coming map[recordName]bool, blobs map[string]uint64) (waits bool, _ error) {
	for digest, size := range record.GetBlobs() {
		found, err := v.hasSoundBlob(digest)
		if err != nil {
			return false, err
		}
		if !found {
			waits = true
			blobs[digest] = size
		}
	}
	for _, need := range record.GetNeeds() {
		k, err := kindOfKey(need)
		if err != nil {
			return false, err
		}
		if found, err := v.Has(bucket(k.Bucket), need.GetKey()); err != nil || !found && !coming[nameOfKey(need)] {
			return true, err
		}
	}
	return waits, nil
}

// hasSoundBlob is false for a lost or unreadable blob too, which the primary's copy heals.
func (v view) hasSoundBlob(digest string) (bool, error) {
	blob, lost, err := v.extentsToRefill(digest)
	return blob != nil && len(lost) == 0, err
}

// LocalHasSoundBlob reports whether this node knows that the cluster can read a blob.
func (s *Store) LocalHasSoundBlob(digest string) bool {
	sound, err := s.readLocal(func(v view) (bool, error) { return v.hasSoundBlob(digest) })
	return err == nil && sound
}

// LocalLostLayer returns the digest of a repository's blob that is lost or unreadable, or an empty string.
func (s *Store) LocalLostLayer() (digest string, _ error) {
	lost, err := s.FindLostBlobs(context.Background())
	for _, digest := range slices.Sorted(maps.Keys(lost)) {
		linked, err := s.readLocal(func(v view) (bool, error) { return v.HasPrefix(bucketRepositoriesByBlob, keyOf(digest, "")) })
		if err != nil || linked {
			return digest, err
		}
	}
	return "", err
}

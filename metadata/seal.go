package metadata

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// Secrets are sealed by the node that proposes them, and opened by the node that reads them. seal/DESIGN.md has the design.

const (
	// SealLevel is the level from which secrets can be sealed.
	SealLevel = 6
	// sealedSettingsLevel is that from which the cluster's settings can be sealed too.
	sealedSettingsLevel = 7
	// sealingName is that of the only record in sealingTable.
	sealingName = "own"
)

var sealingTable = declareTable(&table[*proto.Sealing]{
	bucket: "sealing", level: SealLevel, noun: "sealing", backup: neverBackedUp, dump: NotDumped,
})

func init() { declareCommand((*commandTx).reseal, commandKind{level: SealLevel, atStandby: true}) }

func (c *commandTx) reseal(command *proto.Reseal) error {
	next := pb.CloneOf(command.GetSealing())
	if next.GetKeyId() == "" {
		return invalid("the sealing names no key")
	}
	old, oldErr := sealingTable.unchanged(c, sealingName, next.GetRevision())
	nodes, err := c.nodes()
	if err := cmp.Or(err, oldErr); err != nil {
		return err
	}
	if next.GetKeyId() != old.GetKeyId() {
		if !slices.Equal(memberIDs(nodes), command.GetMembers()) {
			return refuse(proto.Refusal_REFUSAL_CHANGED, "the list of nodes")
		}
		next.KeySinceUnixMs = c.now
	}
	for _, record := range command.GetRecords() {
		if err := c.resealRecord(record); err != nil {
			return err
		}
	}
	return c.putSealing(next)
}

func (c *commandTx) putSealing(next *proto.Sealing) error {
	next.Name = sealingName
	next.Revision = c.At.LogIndex
	next.SinceUnixMs = cmp.Or(next.GetSinceUnixMs(), c.now)
	return sealingTable.put(c, next)
}

func (c *commandTx) resealRecord(record *proto.ResealedRecord) error {
	b, key := bucket(record.GetBucket()), record.GetKey()
	if !slices.Contains(stateBuckets(c.level), b) {
		return invalid("there is no bucket %q", b)
	}
	value, found, err := c.Value(b, key)
	if hash, _ := state.RecordHash(b, key, value); err != nil || !found || hash != record.GetPreviousHash() {
		return err
	}
	if tables[b] != nil {
		c.noteWritten(b, string(key))
	}
	c.republish = true
	return c.PutValue(b, key, record.GetValue())
}

// opened opens the secrets of a record for its readers, and returns it. A key that stays sealed gets a random stand-in, since anybody
// could sign with an empty one.
func opened[M pb.Message](keys *seal.Keys, record M) M {
	keys.OpenFields(record)
	if holder, is := any(record).(seal.Holder); !is || holder.GetSealed() == nil {
		return record
	}
	switch r := any(record).(type) {
	case *proto.SigningKey:
		r.Secret = newSeed()
	case *proto.TokenKey:
		r.Seed = newSeed()
	case *proto.EdgeGroup:
		r.Seed = newSeed()
		r.Tokens = nil
	}
	return record
}

func allOpened[M pb.Message](keys *seal.Keys, records []M) []M {
	for _, record := range records {
		opened(keys, record)
	}
	return records
}

// newSeed returns a key for Ed25519 or HMAC-SHA256.
func newSeed() []byte {
	seed := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(seed) // It never fails.
	return seed
}

// sealCommand returns a command as it may enter the log. It runs the checks that Apply can't make on sealed fields.
func (s *Store) sealCommand(command *proto.Command) (*proto.Command, error) {
	kind := kindOf(command)
	if kind.field == nil || !seal.CanHold(kind.field.Message()) || command.GetPutSettings() != nil { // changeSettings seals those.
		return command, nil
	}
	id := cmp.Or(command.GetReseal().GetSealing().GetKeyId(), s.LocalSealing().GetKeyId())
	if command.GetImport() != nil {
		id = s.sealKeyOfSettings()
	}
	if id != "" && kind.precheck != nil {
		if err := kind.precheck(command); err != nil {
			return nil, asInvalid(err)
		}
	}
	sealed := pb.CloneOf(command)
	if err := s.SealKeys().SealFields(id, sealed); err != nil {
		return nil, invalidError{err}
	}
	return sealed, nil
}

// sealKeyOfSettings returns the id of the key that seals the cluster's settings; empty while they are stored in the clear.
func (s *Store) sealKeyOfSettings() string {
	if s.Level() < sealedSettingsLevel {
		return ""
	}
	return s.LocalSealing().GetKeyId()
}

// SealKeys returns those of this node; nil for none.
func (s *Store) SealKeys() *seal.Keys { return s.machine.cfg.SealKeys }

// LocalSealing returns nil unless this node knows that the cluster seals its secrets. Callers must not change the record.
func (s *Store) LocalSealing() *proto.Sealing { return sealingTable.localNamed(s.machine, sealingName) }

// RequireSealKeys fails with seal.ErrNoKey if the node lacks one of NeededSealKeys.
func (m *Machine) RequireSealKeys() error {
	ids, err := m.NeededSealKeys()
	return cmp.Or(err, m.cfg.SealKeys.RequireAll(ids))
}

// NeededSealKeys returns the ids of those without which the node does not start: the cluster's key, and in a rotation the one that
// still seals its own keys.
func (m *Machine) NeededSealKeys() (ids []string, err error) {
	err = m.view(func(v view) error {
		tokenKeys, err := v.tokenKeys()
		for _, key := range tokenKeys { // Of those, these are resealed last.
			ids = append(ids, key.GetSealed().GetKeyId())
		}
		return err
	})
	return append(ids, sealingTable.localNamed(m, sealingName).GetKeyId()), err
}

// SealingChanged returns a channel that is closed when LocalSealing has changed.
func (s *Store) SealingChanged() <-chan struct{} { return sealingTable.changed(s.machine).Next() }

// PutSealing replaces the record that has this one's revision. A new key requires that all nodes, as from LocalNodes, have it.
// Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutSealing(ctx context.Context, next *proto.Sealing, nodes []*proto.Node) error {
	if err := s.submit(ctx, &proto.Reseal{Sealing: next, Members: memberIDs(nodes)}); err != nil {
		return err
	}
	return s.CatchUp(ctx)
}

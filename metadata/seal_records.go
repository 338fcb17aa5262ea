package metadata

import (
	"bytes"
	"context"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// resealBytes is the size from which a command takes no further record.
const resealBytes = 64 << 10

// StoredSecret is a record with secrets, or such a part of one.
type StoredSecret struct {
	// Holder is open, unless this node lacks the key.
	Holder seal.Holder
	// KeyID is empty if it is stored in the clear.
	KeyID string
	// Exposed says that one of its secrets has been stored in the clear.
	Exposed bool
}

// eachSecretRecord visits the records that can have secrets, as they are stored.
func (v view) eachSecretRecord(visit func(place *proto.ResealedRecord, record pb.Message) error) error {
	level, err := v.Level()
	for _, kind := range RecordKinds() {
		b := bucket(kind.Bucket)
		if kind.Key == keySettings {
			kind.Level = sealedSettingsLevel
		}
		if err != nil || kind.Level > level || !kind.holdsSecrets() || b == sealingTable.bucket {
			continue
		}
		err = v.Scan(b, span{}, func(key, value []byte) error {
			if kind.Key != "" && kind.Key != string(key) {
				return nil
			}
			record, err := kind.decode(key, value)
			if err != nil {
				return err
			}
			hash, _ := state.RecordHash(b, key, value)
			return visit(&proto.ResealedRecord{Bucket: kind.Bucket, Key: bytes.Clone(key), PreviousHash: hash}, record)
		})
	}
	return err
}

// LocalSecrets returns all that this node's state has. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalSecrets() (secrets []StoredSecret, err error) {
	isExposed := func(fingerprint uint64) bool { return slices.Contains(s.LocalSealing().GetExposed(), fingerprint) }
	add := func(_ *proto.ResealedRecord, record pb.Message) error {
		for _, holder := range seal.Holders(record) {
			id := holder.GetSealed().GetKeyId()
			s.SealKeys().OpenFields(holder)
			if prints := seal.Fingerprints(holder); id != "" || len(prints) > 0 {
				secrets = append(secrets, StoredSecret{holder, id, id == "" || slices.ContainsFunc(prints, isExposed)})
			}
		}
		return nil
	}
	err = s.machine.view(func(v view) error { return v.eachSecretRecord(add) })
	return secrets, err
}

// ResealSome seals records with the cluster's key that are in the clear or have another key. If it finds none, it changes nothing.
// Errors: those of PutSealing, and seal.ErrNoKey.
func (s *Store) ResealSome(ctx context.Context) error {
	command := &proto.Reseal{Sealing: pb.CloneOf(s.LocalSealing())}
	size := 0
	add := func(place *proto.ResealedRecord, record pb.Message) (err error) {
		if size >= resealBytes || !s.prepareReseal(record, command.GetSealing()) {
			return nil
		}
		if err := s.SealKeys().SealFields(command.GetSealing().GetKeyId(), record); err != nil {
			return err
		}
		place.Value, err = encode(record)
		command.Records = append(command.Records, place)
		size += pb.Size(place)
		return err
	}
	err := s.machine.view(func(v view) error { return v.eachSecretRecord(add) })
	if err != nil || size == 0 {
		return err
	}
	return s.submit(ctx, command)
}

// prepareReseal opens what is not sealed with the cluster's key, and reports whether the record has to be written. It notes secrets
// that are in the clear as exposed.
func (s *Store) prepareReseal(record pb.Message, sealing *proto.Sealing) (due bool) {
	for _, holder := range seal.Holders(record) {
		id := holder.GetSealed().GetKeyId()
		if id == sealing.GetKeyId() {
			continue
		}
		if s.SealKeys().IsLost(id) && s.replaceLostKey(record) {
			return true
		}
		sealing.Exposed = append(sealing.Exposed, seal.Fingerprints(holder)...)
		s.SealKeys().OpenFields(holder)
		due = due || len(seal.Fingerprints(holder)) > 0
	}
	return due
}

// replaceLostKey reports whether a record had a key that the cluster can make itself. Other secrets stay, in case their key is found.
func (s *Store) replaceLostKey(record pb.Message) bool {
	switch r := record.(type) {
	case *proto.SigningKey, *proto.TokenKey, *proto.EdgeGroup:
		opened(s.SealKeys(), record) // The stand-in becomes the key.
	case *proto.ClusterAuthority:
		r.Revision++
		r.Certificates = []*proto.AuthorityCertificate{pb.CloneOf(s.SealKeys().Authority())}
	case *proto.RegistryCertificate:
		*r = proto.RegistryCertificate{Revision: r.GetRevision() + 1}
	default:
		return false
	}
	return true
}

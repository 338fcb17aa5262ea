package metadata

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const (
	// signingKeyBytes is the length of a secret, all of which HMAC-SHA256 uses.
	signingKeyBytes = 32
	// signingKeysKept is how many keys are valid at a time. Signatures are valid for minutes, so two would do if all
	// clocks were right.
	signingKeysKept = 3
	// signingKeyAge is the age at which the newest key gets a successor.
	signingKeyAge = 30 * 24 * time.Hour
)

func init() { declareCommand((*commandTx).putSigningKey, commandKind{atStandby: true}) }

// putSigningKey adds the successor of the newest key.
func (c *commandTx) putSigningKey(command *proto.PutSigningKey) error {
	key := command.GetKey()
	if len(key.GetSecret()) != signingKeyBytes && key.GetSealed() == nil {
		return invalid("signing key has %d bytes", len(key.GetSecret()))
	}
	keys, err := c.signingKeys()
	if err != nil {
		return err
	}
	if err := c.makeRoomForKey(bucketSigningKeys, "signing key", keys, key.GetId(), signingKeysKept); err != nil {
		return err
	}
	return c.put(bucketSigningKeys, signingKeyKey(key.GetId()), &proto.SigningKey{
		Id: key.GetId(), Secret: key.GetSecret(), Sealed: key.GetSealed(), CreatedUnixMs: c.now,
	})
}

// numberedKey is a signing key or a token key. Lists of them begin with the newest.
type numberedKey interface{ GetId() uint32 }

// newestKeyID returns 0 if there are no keys.
func newestKeyID[K numberedKey](keys []K) uint32 {
	if len(keys) == 0 {
		return 0
	}
	return keys[0].GetId()
}

// makeRoomForKey checks that id follows the newest key, and removes the oldest keys until fewer than kept remain.
func (c *commandTx) makeRoomForKey[K numberedKey](b bucket, noun string, keys []K, id uint32, kept int) error {
	if newest := newestKeyID(keys); id != newest+1 {
		return refuse(proto.Refusal_REFUSAL_KEY_KNOWN, "%s %d does not follow the newest, %d", noun, id, newest)
	}
	for count := len(keys); count >= kept; count-- {
		if err := c.Remove(b, signingKeyKey(keys[count-1].GetId())); err != nil {
			return err
		}
	}
	return nil
}

func signingKeyKey(id uint32) []byte { return binary.BigEndian.AppendUint32(nil, id) }

// signingKeys returns the keys, newest first.
func (v view) signingKeys() (keys []*proto.SigningKey, err error) {
	keys, err = v.recordsIn[*proto.SigningKey](bucketSigningKeys, span{})
	slices.Reverse(keys)
	return keys, err
}

// SigningKeys returns the keys in this node's state, newest first, without asking other nodes. To look for a missing
// key, call CatchUp and try again. Errors: ErrCorrupt, ErrClosed.
func (s *Store) SigningKeys() ([]*proto.SigningKey, error) {
	keys, err := s.readLocal(view.signingKeys)
	return allOpened(s.SealKeys(), keys), err
}

// renewSigningKey adds a signing key if there is none, or the newest is old.
func (s *Store) renewSigningKey(ctx context.Context) error {
	keys, err := s.SigningKeys()
	if err != nil {
		return err
	}
	if len(keys) > 0 && s.isKeyFresh(keys[0].GetCreatedUnixMs(), signingKeyAge) {
		return nil
	}
	return s.addSigningKey(ctx)
}

// addSigningKey adds the successor of the newest key, unless another node does.
func (s *Store) addSigningKey(ctx context.Context) error {
	keys, err := s.SigningKeys()
	if err != nil {
		return err
	}
	next := &proto.SigningKey{Id: newestKeyID(keys) + 1, Secret: newSeed()}
	err = s.submit(ctx, &proto.PutSigningKey{Key: next})
	if err != nil && !errors.Is(err, errKeyKnown) {
		return fmt.Errorf("make signing key %d: %w", next.GetId(), err)
	}
	return nil
}

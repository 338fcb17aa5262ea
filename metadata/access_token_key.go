package metadata

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Token keys sign the tokens that clients get when they log in, so that every node can verify every token.

const (
	// tokenKeyAge is the age at which the newest key gets a successor.
	tokenKeyAge = 30 * 24 * time.Hour
	// tokenKeysKept is how many keys are valid at a time. What the newest key signs on its last day can be verified for
	// another three ages.
	tokenKeysKept = 4
	// TokenKeyLife bounds how long a token can be valid: after that its key may be gone.
	TokenKeyLife = (tokenKeysKept - 1) * tokenKeyAge
)

func init() { declareCommand((*commandTx).putTokenKey, commandKind{atStandby: true}) }

// putTokenKey adds the successor of the newest key.
func (c *commandTx) putTokenKey(command *proto.PutTokenKey) error {
	key := command.GetKey()
	if len(key.GetSeed()) != ed25519.SeedSize && key.GetSealed() == nil {
		return invalid("token key's seed has %d bytes, not %d", len(key.GetSeed()), ed25519.SeedSize)
	}
	keys, err := c.tokenKeys()
	if err != nil {
		return err
	}
	if err := c.makeRoomForKey(bucketTokenKeys, "token key", keys, key.GetId(), tokenKeysKept); err != nil {
		return err
	}
	c.republish = true
	return c.put(bucketTokenKeys, signingKeyKey(key.GetId()), &proto.TokenKey{
		Id: key.GetId(), Seed: key.GetSeed(), Sealed: key.GetSealed(), CreatedUnixMs: c.now,
	})
}

// tokenKeys returns the keys, newest first.
func (v view) tokenKeys() (keys []*proto.TokenKey, err error) {
	keys, err = v.recordsIn[*proto.TokenKey](bucketTokenKeys, span{})
	slices.Reverse(keys)
	return keys, err
}

// TokenKeys returns the keys in this node's state, newest first, without asking other nodes. A new cluster has none for
// a moment. To look for a missing key, call CatchUp and try again. The keys are secret, and shared: callers must not
// change them.
func (s *Store) TokenKeys() []*proto.TokenKey { return *s.machine.access.tokenKeys.Load() }

// renewTokenKey adds a token key if there is none, or the newest is old.
func (s *Store) renewTokenKey(ctx context.Context) error {
	if keys := s.TokenKeys(); len(keys) > 0 && s.isKeyFresh(keys[0].GetCreatedUnixMs(), tokenKeyAge) {
		return nil
	}
	return s.addTokenKey(ctx)
}

// addTokenKey adds the successor of the newest key, unless another node does.
func (s *Store) addTokenKey(ctx context.Context) error {
	next := &proto.TokenKey{Id: newestKeyID(s.TokenKeys()) + 1, Seed: newSeed()}
	err := s.submit(ctx, &proto.PutTokenKey{Key: next})
	if err != nil && !errors.Is(err, errKeyKnown) {
		return fmt.Errorf("make token key %d: %w", next.GetId(), err)
	}
	return nil
}

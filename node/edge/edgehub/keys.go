package edgehub

import (
	"bytes"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

// acceptedSeeds returns the keys whose passes and grants are valid, newest first. A group that is nil has none.
func acceptedSeeds(group *proto.EdgeGroup) [][]byte {
	if group == nil {
		return nil
	}
	seeds := [][]byte{group.GetSeed()}
	for _, key := range group.GetRetiredKeys() {
		if time.Now().UnixMilli() < key.GetUntilUnixMs() {
			seeds = append(seeds, key.GetSeed())
		}
	}
	return seeds
}

func acceptsSeed(group *proto.EdgeGroup, seed []byte) bool {
	return slices.ContainsFunc(acceptedSeeds(group), func(accepted []byte) bool { return bytes.Equal(accepted, seed) })
}

// verifySigned reads what an accepted key has signed into claims, and returns that key's seed; nil if it is not valid.
func verifySigned(group *proto.EdgeGroup, purpose, signed string, claims any) []byte {
	for _, seed := range acceptedSeeds(group) {
		if edgewire.NewAuthority(group.GetName(), seed).Verify(purpose, signed, claims) == nil {
			return seed
		}
	}
	return nil
}

// issuerOf returns the Issuer of a group's new credentials.
func issuerOf(store *metadata.Store, group *proto.EdgeGroup) string {
	return versionOf(store.Family(), edgewire.NewAuthority(group.GetName(), group.GetSeed()).PublicKey())
}

// HasRetiredKey reports whether the edge has yet to move to its group's new key. Until then it can't talk to its neighbours.
func (c *Caller) HasRetiredKey() bool { return !bytes.Equal(c.pass.seed, c.group.GetSeed()) }

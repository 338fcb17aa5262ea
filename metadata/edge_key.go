package metadata

import (
	"crypto/ed25519"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

const (
	// edgeKeysLevel is the level from which a group of edges has the age of its key, and its retired keys.
	edgeKeysLevel      = 4
	maxRetiredEdgeKeys = 32
)

// ResetEdgeKey gives a group's record a new key, and ends all its earlier keys and its tokens. Its edges have to enrol again.
func (s *Store) ResetEdgeKey(group *proto.EdgeGroup) {
	group.RetiredKeys = nil
	group.Tokens = nil
	s.setEdgeKey(group)
}

// RotateEdgeKey gives a group's record a new key. The old one is accepted for as long as an edge may have a pass from it.
func (s *Store) RotateEdgeKey(group *proto.EdgeGroup) {
	now := s.cfg.Now()
	kept := group.GetRetiredKeys()
	if len(kept) == maxRetiredEdgeKeys && kept[len(kept)-1].GetUntilUnixMs() <= now.UnixMilli() {
		kept = kept[:len(kept)-1]
	}
	retired := &proto.RetiredEdgeKey{Seed: group.GetSeed(), UntilUnixMs: now.Add(EdgePassLife).UnixMilli()}
	group.RetiredKeys = slices.Insert(kept, 0, retired)
	group.Epoch++
	s.setEdgeKey(group)
}

func (s *Store) setEdgeKey(group *proto.EdgeGroup) {
	group.Seed = newSeed()
	group.KeyCreatedUnixMs = s.cfg.Now().UnixMilli()
}

func checkRetiredEdgeKeys(g *proto.EdgeGroup) error {
	if len(g.GetRetiredKeys()) > maxRetiredEdgeKeys {
		return invalid("group %s still accepts %d earlier keys, its limit: wait until the oldest has expired, or end them all with --revoke",
			g.GetName(), maxRetiredEdgeKeys)
	}
	for _, key := range g.GetRetiredKeys() {
		if len(key.GetSeed()) != ed25519.SeedSize {
			return invalid("an earlier key of group %s has %d bytes, not %d", g.GetName(), len(key.GetSeed()), ed25519.SeedSize)
		}
	}
	return nil
}

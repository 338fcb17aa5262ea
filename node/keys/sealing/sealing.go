// Package sealing brings all nodes and records of a cluster to one seal key. metadata/seal/DESIGN.md has the design.
package sealing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/proto"
)

const (
	// retryPause is the pause while a step waits or fails, and searchPause that between two searches for records with another key.
	retryPause, searchPause = time.Second, 30 * time.Second
	// reportLife is how long a heartbeat proves that a node has a key.
	reportLife = 5 * time.Second
)

// Sealer is one node's part.
type Sealer struct {
	Store *metadata.Store
	Peers *peers.Watcher
	// File is nil without seal-key-file, and Keyring if the node's certificate is from files.
	File    *follow.Files
	Keyring *identity.Keyring
	// Sync makes the state durable.
	Sync func() error
	Log  zerolog.Logger

	durableRevision atomic.Uint64
}

// Report is for this node's heartbeat. It names only keys that a restart would find.
func (s *Sealer) Report() *proto.SealReport {
	report := &proto.SealReport{DurableRevision: s.durableRevision.Load()}
	if s.File != nil && s.File.Problem() == "" {
		report.KeyIds = s.Store.SealKeys().IDs()
	}
	return report
}

// reportOf returns false for a member that does not answer.
func (s *Sealer) reportOf(member *proto.Node) (_ *proto.SealReport, answers bool) {
	if member.GetId() == s.Peers.Self() {
		return s.Report(), true
	}
	stats, age, known := s.Peers.LastHeartbeat(member.GetId())
	if !known || age > reportLife {
		return nil, false
	}
	return stats.GetSeal(), true
}

// Follow keeps a member's disk sealed with the cluster's key, until ctx ends. It fails if the node lacks that key.
func (s *Sealer) Follow(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := s.Store.SealingChanged()
		err := s.follow(ctx)
		if errors.Is(err, seal.ErrNoKey) {
			return err
		}
		var retry <-chan time.Time
		if err != nil { // A lost quorum and a failing disk are reported elsewhere.
			retry = loop.Tick(retryPause)
		}
		await(ctx, changed, retry)
	}
	return nil
}

func await(ctx context.Context, changed <-chan struct{}, pause <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-changed:
	case <-pause:
	}
}

func (s *Sealer) follow(ctx context.Context) error {
	if err := s.Store.CatchUp(ctx); err != nil { // The log may begin with keys that are long gone.
		return err
	}
	sealing := s.Store.LocalSealing()
	if err := s.Store.SealKeys().Require(sealing.GetKeyId()); err != nil || s.File == nil {
		return err
	}
	if err := s.Sync(); err != nil {
		return err
	}
	if s.Keyring != nil {
		if err := s.Keyring.SealWith(sealing.GetKeyId()); err != nil {
			return err
		}
	}
	s.durableRevision.Store(sealing.GetRevision())
	return nil
}

// Lead takes each step once it is due, until ctx ends. The state alone says which one is next.
func (s *Sealer) Lead(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.Store.SealingChanged()
		err := s.step(ctx)
		if err != nil && ctx.Err() == nil {
			s.Log.Warn().Err(err).Msg("could not seal the secrets, trying again")
		}
		pause := searchPause
		if err != nil || s.nextKey(s.Store.LocalSealing()) != "" {
			pause = retryPause
		}
		await(ctx, changed, loop.Tick(pause))
	}
}

// nextKey returns the id of the key that takes over once all members have it; empty for none.
func (s *Sealer) nextKey(sealing *proto.Sealing) string {
	if sealing != nil {
		return sealing.GetNextKeyId()
	}
	for _, member := range s.Peers.Members() {
		if report, _ := s.reportOf(member); len(report.GetKeyIds()) > 0 {
			return report.GetKeyIds()[len(report.GetKeyIds())-1]
		}
	}
	return ""
}

func (s *Sealer) step(ctx context.Context) error {
	sealing, members := s.Store.LocalSealing(), s.Peers.Members()
	if key := s.nextKey(sealing); key != "" && len(s.obstacles(key, members)) == 0 {
		next := cmp.Or(pb.CloneOf(sealing), &proto.Sealing{})
		next.KeyId = key
		next.NextKeyId = ""
		s.Log.Info().Str("id", key).Msg("sealing the secrets with a new key")
		return s.Store.PutSealing(ctx, next, members)
	}
	if sealing == nil || s.Store.SealKeys().IsLost(sealing.GetKeyId()) {
		return nil
	}
	return s.Store.ResealSome(ctx)
}

// obstacles says what keeps a key from taking over. Even a node that is down counts, since it could not start again.
func (s *Sealer) obstacles(key string, members []*proto.Node) (found []string) {
	for _, member := range members {
		switch report, answers := s.reportOf(member); {
		case !answers:
			found = append(found, fmt.Sprintf("node %s does not answer: start it or remove it; 'atoll cluster seal save FILE' has a key that it lacks", member.GetName()))
		case !slices.Contains(report.GetKeyIds(), key):
			found = append(found, fmt.Sprintf("node %s lacks the key %s: put it into its seal-key-file", member.GetName(), key))
		}
	}
	return found
}

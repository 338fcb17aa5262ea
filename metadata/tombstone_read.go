package metadata

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// DefinesTombstones is the kind of Definition that has a proto.PutTombstones.
const DefinesTombstones = "tombstones"

func init() { declareDefinitions(DefinesTombstones, (*Store).defineTombstones) }

// LocalTombstone returns the one in this node's state that is about the same thing as one of some others, or nil.
func (s *Store) LocalTombstone(like ...*proto.Tombstone) (*proto.Tombstone, error) {
	return s.readLocal(func(v view) (*proto.Tombstone, error) { return v.firstTombstone(like) })
}

func (v view) firstTombstone(like []*proto.Tombstone) (*proto.Tombstone, error) {
	for _, one := range like {
		if found, err := v.tombstone(one); err != nil || found != nil {
			return found, err
		}
	}
	return nil, nil
}

// IsGoneForGood reports whether a manifest has a tombstone in this node's state.
func (s *Store) IsGoneForGood(repository, digest string) (bool, error) {
	found, err := s.LocalTombstone(ImageTombstone(repository, digest))
	return found != nil, err
}

// LocalReplacedPasswords returns the slow hashes of the passwords that files must not give a user again.
func (s *Store) LocalReplacedPasswords(user *proto.Account) (hashes []string, err error) {
	if s.Level() < TombstonesLevel {
		return nil, nil
	}
	prefix := tombstoneKey(&proto.Tombstone{Kind: proto.Tombstone_PASSWORD, Subject: subjectWord(user)})
	return s.readLocal(func(v view) ([]string, error) {
		hashes, _, err := v.Suffixes(bucketTombstones, span{Prefix: prefix}, MaxTombstones)
		return hashes, err
	})
}

// VisitTombstones calls visit for those of a kind whose subjects begin with a prefix, in the order of their keys, until it returns
// false. Error: ErrUnavailable.
func (s *Store) VisitTombstones(ctx context.Context, kind proto.Tombstone_Kind, prefix string, visit func(*proto.Tombstone) bool) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	keys := keyOf(TombstoneKind(kind), prefix)
	if kind == proto.Tombstone_SECRET {
		keys = keyOf(TombstoneKind(kind), "")
	}
	return s.visitTombstones(keys, func(t *proto.Tombstone) bool { return !strings.HasPrefix(t.GetSubject(), prefix) || visit(t) })
}

// visitTombstones reads in pages, so that visit runs outside any transaction.
func (s *Store) visitTombstones(prefix []byte, visit func(*proto.Tombstone) bool) error {
	for rest := (span{Prefix: prefix}); s.Level() >= TombstonesLevel; {
		var page []*proto.Tombstone
		err := s.machine.view(func(v view) error {
			return v.scanRecords(bucketTombstones, rest, func(_ []byte, t *proto.Tombstone) error {
				if page = append(page, t); len(page) == tombstonesAtOnce {
					return errStop
				}
				return nil
			})
		})
		if err != nil || len(page) == 0 {
			return err
		}
		for _, t := range page {
			if !visit(t) {
				return nil
			}
		}
		rest.After = tombstoneKey(page[len(page)-1])[len(prefix):]
	}
	return nil
}

// LocalTombstoneCount returns how many this node's state has.
func (s *Store) LocalTombstoneCount() (count uint64, err error) {
	if s.Level() < TombstonesLevel {
		return 0, nil
	}
	err = s.machine.view(func(v view) error {
		return v.Scan(bucketTombstoneCounts, span{}, func(_, value []byte) error {
			count += binary.BigEndian.Uint64(value)
			return nil
		})
	})
	return count, err
}

// LiftTombstones removes some, in as many commands as that takes. name is for the trail. Errors: ErrLevel, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) LiftTombstones(ctx context.Context, name string, all []*proto.Tombstone) error {
	for some := range slices.Chunk(all, tombstonesAtOnce) {
		if err := s.submit(ctx, &proto.LiftTombstones{Name: name, Tombstones: some}); err != nil {
			return err
		}
	}
	return nil
}

// RestoreTombstones adds some of a backup. Errors: those of LiftTombstones.
func (s *Store) RestoreTombstones(ctx context.Context, command *proto.PutTombstones) error {
	return s.AsRestore().submit(ctx, command)
}

// AddTombstones is RestoreTombstones for any number of them.
func (s *Store) AddTombstones(ctx context.Context, all []*proto.Tombstone) error {
	for some := range slices.Chunk(all, tombstonesAtOnce) {
		if err := s.RestoreTombstones(ctx, &proto.PutTombstones{Tombstones: some}); err != nil {
			return err
		}
	}
	return nil
}

// LocalTombstonesSince returns those in this node's state that were left at a time or later.
func (s *Store) LocalTombstonesSince(unixMs int64) (all []*proto.Tombstone, err error) {
	err = s.visitTombstones(nil, func(t *proto.Tombstone) bool {
		if t.GetCreatedUnixMs() >= unixMs {
			all = append(all, t)
		}
		return true
	})
	return all, err
}

func (s *Store) defineTombstones(define defineFunc) error {
	all, err := s.LocalTombstonesSince(0)
	part := 0
	for some := range slices.Chunk(all, tombstonesAtOnce) {
		part++
		define(fmt.Sprint("part ", part), &proto.PutTombstones{Tombstones: some})
	}
	return err
}

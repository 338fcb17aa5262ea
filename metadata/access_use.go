package metadata

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Each node gathers in memory which accounts are used, and proposes that in batches. The times have a bucket of their own, so they never
// make a change of an account fail, and leave nothing on the trail.

const (
	// accountUseStep is by how much a use must be later than the one on record to be written.
	accountUseStep = time.Hour
	// accountUseBatch bounds the accounts in one command.
	accountUseBatch = 200
)

// DefinesAccountUse is the kind of Definition whose record is a proto.RecordAccountUse.
const DefinesAccountUse = "account-use"

// gatheredUses is safe for concurrent use.
type gatheredUses struct {
	mu sync.Mutex
	// last has Unix milliseconds by name. Only accounts that have logged in get here, which bounds it.
	last map[string]int64
}

// bucketAccountUse has each account's last use, by its name.
var bucketAccountUse = declareBucket("account-use", AccountOriginLevel, &proto.AccountUse{}, restored(), NotDumped)

func init() {
	declareDefinitions(DefinesAccountUse, (*Store).defineAccountUse)
	declareCommand((*commandTx).recordAccountUse, commandKind{level: AccountOriginLevel})
}

func (g *gatheredUses) add(name string, unixMS int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last == nil {
		g.last = map[string]int64{}
	}
	g.last[name] = unixMS
}

func (g *gatheredUses) get(name string) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.last[name]
}

func (g *gatheredUses) all() map[string]int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.last)
}

// forget drops the uses that are still the last ones of their accounts.
func (g *gatheredUses) forget(done map[string]int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.last, func(name string, unixMS int64) bool { return done[name] == unixMS })
}

// NoteAccountUse notes in memory that a request has come from an account, by its name as it is stored.
func (s *Store) NoteAccountUse(name string) {
	s.uses.add(name, s.cfg.Now().UnixMilli())
}

// isNewUse reports whether a use is worth writing down.
func isNewUse(unixMS, recorded int64) bool { return unixMS-recorded >= accountUseStep.Milliseconds() }

// FlushAccountUse puts what this node has gathered on record. After an error it is kept for the next call. Errors: ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) FlushAccountUse(ctx context.Context) error {
	gathered := s.uses.all()
	var uses []*proto.AccountUse
	for _, name := range slices.Sorted(maps.Keys(gathered)) {
		recorded, err := s.recordedUse(name)
		if err != nil {
			return err
		}
		if isNewUse(gathered[name], recorded) {
			uses = append(uses, &proto.AccountUse{Name: name, UsedUnixMs: gathered[name]})
		}
	}
	for batch := range slices.Chunk(uses, accountUseBatch) {
		if err := s.RecordAccountUse(ctx, &proto.RecordAccountUse{Uses: batch}); err != nil {
			return fmt.Errorf("record the use of accounts: %w", err)
		}
	}
	s.uses.forget(gathered)
	return nil
}

// RecordAccountUse moves the last use of accounts forward. Errors: ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RecordAccountUse(ctx context.Context, batch *proto.RecordAccountUse) error {
	if s.forwardsUse() {
		return s.forwardUse(ctx, &proto.SiteUse{Accounts: batch})
	}
	return s.submit(ctx, batch)
}

// LocalLastUse returns when an account was last used, by this node's state and what it has yet to write; zero if no use is known.
// Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalLastUse(account *proto.Account) (time.Time, error) {
	gathered := s.uses.get(account.GetName()) // first, since a flush moves it to the record
	last, err := s.recordedUse(account.GetName())
	if isNewUse(gathered, last) && gathered >= account.GetCreatedUnixMs() {
		last = gathered
	}
	if last == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(last), err
}

// recordedUse returns Unix milliseconds, or 0.
func (s *Store) recordedUse(name string) (int64, error) {
	use, err := s.localRecord[*proto.AccountUse](bucketAccountUse, keyOf(name))
	return use.GetUsedUnixMs(), err
}

// defineAccountUse adds all uses to a backup's definitions, in batches.
func (s *Store) defineAccountUse(define defineFunc) error {
	return s.machine.view(func(v view) error {
		uses, err := v.recordsIn[*proto.AccountUse](bucketAccountUse, span{})
		for batch := range slices.Chunk(uses, accountUseBatch) {
			define("from "+batch[0].GetName(), &proto.RecordAccountUse{Uses: batch})
		}
		return err
	})
}

func (c *commandTx) recordAccountUse(command *proto.RecordAccountUse) error {
	if len(command.GetUses()) > accountUseBatch {
		return invalid("uses of %d accounts, more than %d", len(command.GetUses()), accountUseBatch)
	}
	for _, use := range command.GetUses() {
		if !isFoldedAccountName(use.GetName()) {
			continue
		}
		account, err := c.view.account(use.GetName())
		if errors.Is(err, ErrAccountUnknown) {
			continue
		}
		key, recorded := keyOf(use.GetName()), &proto.AccountUse{}
		if err == nil {
			_, err = c.Record(bucketAccountUse, key, recorded)
		}
		// A use from before the account was created is that of an earlier one with its name.
		if used := min(use.GetUsedUnixMs(), c.now); err == nil && used >= account.GetCreatedUnixMs() && used > recorded.GetUsedUnixMs() {
			err = c.put(bucketAccountUse, key, &proto.AccountUse{Name: use.GetName(), UsedUnixMs: used})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropAccount removes an account's records.
func (c *commandTx) dropAccount(name, project string) error {
	if err := c.moveRobot(name, project, ""); err != nil {
		return err
	}
	if err := c.Remove(bucketAccounts, keyOf(name)); err != nil || c.level < AccountOriginLevel {
		return err
	}
	return c.Remove(bucketAccountUse, keyOf(name))
}

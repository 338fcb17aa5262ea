package consensus

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
)

// Recovery of one stopped node after the majority of the voters was lost for good. It does what the library's
// RecoverCluster does, for a state that is on disk and never copied.
//
// Recover takes these steps. A crash after any of them is safe: the next call takes all of them again, from what it finds.
//
//  1. The mark of an install is created: from now on the state may be ahead of log and record.
//  2. The state applies all entries of the log, committed or not. Nobody is left to tell them apart, and all that was
//     acknowledged is committed.
//  3. The term is raised above all earlier ones.
//  4. The state applies one more entry, which comes from the caller and is in no log.
//  5. The record is replaced by one at that entry, with this node as the only voter. It counts as installed, so that Open
//     drops the log before it.
//  6. The log and the mark are deleted.

// Offline gives access to the log and state of a node that does not run.
type Offline struct {
	cfg     Config
	sm      StateMachine
	life    *life.Life
	storage *logstore.Store
}

// OpenOffline opens the log of a node that does not run. It ignores Raft's timeouts in cfg. Errors are those of Open.
func OpenOffline(cfg Config, sm StateMachine) (*Offline, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	o := &Offline{cfg: cfg, sm: sm, life: life.New(cfg.Fatal)}
	var err error
	if o.storage, err = openStorage(&o.cfg, sm, o.life); err != nil {
		return nil, err
	}
	return o, nil
}

// OfflineStatus tells how much of the log a node has.
type OfflineStatus struct {
	// LastIndex and LastTerm are those of the last entry in the node's log or state. Of two nodes the one with the higher
	// LastTerm has more, and with equal terms the one with the higher LastIndex.
	LastIndex, LastTerm uint64
	// AppliedIndex is the log index up to which the state has applied it.
	AppliedIndex uint64
	// Term is the latest term that the node has seen.
	Term uint64
	// Appended is when the leader appended the last entry, by its clock; zero if the log is empty.
	Appended time.Time
	// Members are the nodes in the last configuration of the log, sorted by id. Fields that only a leader knows are not set.
	Members []Member
}

// Status tells how much of the log the node has. Errors: ErrChecksum, and those of the disk.
func (o *Offline) Status() (status OfflineStatus, err error) {
	err = o.life.Try(func() error {
		status, _, err = o.status()
		return err
	})
	return status, err
}

// status also returns the last log index of the log itself, 0 if it is empty.
func (o *Offline) status() (status OfflineStatus, lastOfLog uint64, err error) {
	s := o.storage
	if status.Term, err = s.Stable.Term(); err != nil {
		return status, 0, err
	}
	if r := s.Record(); r != nil {
		status.LastIndex, status.LastTerm = r.Index, r.Term
	}
	if lastOfLog, err = s.LastStored(); err != nil {
		return status, 0, fmt.Errorf("read Raft log: %w", err)
	}
	if lastOfLog > 0 {
		var entry raft.Log
		if err := s.GetLog(lastOfLog, &entry); err != nil {
			return status, 0, fmt.Errorf("read last entry: %w", err)
		}
		status.Appended = entry.AppendedAt
		if entry.Index > status.LastIndex {
			status.LastIndex, status.LastTerm = entry.Index, entry.Term
		}
	}
	index, term := o.sm.Applied()
	status.AppliedIndex = index
	if index > status.LastIndex { // a snapshot was being installed
		status.LastIndex, status.LastTerm = index, term
	}
	status.Term = max(status.Term, status.LastTerm)
	status.Members, err = o.members(lastOfLog)
	return status, lastOfLog, err
}

// members reads the last configuration.
func (o *Offline) members(lastOfLog uint64) ([]Member, error) {
	var servers []raft.Server
	var after uint64
	if r := o.storage.Record(); r != nil {
		servers, after = r.Servers.Servers, r.Index
	}
	for index := lastOfLog; index > after; index-- {
		var entry raft.Log
		if err := o.storage.GetLog(index, &entry); err != nil {
			return nil, fmt.Errorf("read entry at log index %d: %w", index, err)
		}
		if entry.Type == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(entry.Data).Servers
			break
		}
	}
	members := make([]Member, 0, len(servers))
	for _, server := range servers {
		members = append(members, memberOf(server))
	}
	slices.SortFunc(members, byID)
	return members, nil
}

// Recover makes this node the only voter of a new group, with all data that it has. It applies one more entry to the state: the one
// that last returns, which is called when the state has applied the whole log. That entry must give the group a new id (Config.GroupID), so
// that nodes of the old group are refused, and must be safe to apply twice. done is called after each step. After an error or a
// crash the caller must call Recover again; the node must not be opened before it has returned nil.
func (o *Offline) Recover(last func() ([]byte, error), done func(step string)) error {
	return o.life.Try(func() error { return o.recover(last, done) })
}

func (o *Offline) recover(last func() ([]byte, error), done func(step string)) error {
	status, lastOfLog, err := o.status()
	if err != nil {
		return err
	}
	if err := logstore.BeginInstall(o.cfg.Dir); err != nil {
		return err
	}
	done("recovery begun")
	if err := o.replay(lastOfLog); err != nil {
		return err
	}
	done(fmt.Sprintf("log applied to the state up to log index %d", status.LastIndex))
	data, err := last()
	if err != nil {
		return err
	}
	entry := Entry{Index: status.LastIndex + 1, Term: status.Term + 1, Data: data}
	if err := o.storage.Stable.SetTerm(entry.Term); err != nil {
		return err
	}
	done(fmt.Sprintf("term raised to %d", entry.Term))
	if _, err := o.sm.Apply([]Entry{entry}); err != nil {
		return fmt.Errorf("apply the recovery's entry at log index %d: %w", entry.Index, err)
	}
	if err := o.sm.Sync(); err != nil { // the record must not be ahead of the state on disk
		return err
	}
	done(fmt.Sprintf("recovery recorded in the state at log index %d", entry.Index))
	record := &logstore.Record{Index: entry.Index, Term: entry.Term, Servers: o.cfg.soleVoter(), ServersIndex: entry.Index, Installed: true}
	if err := o.storage.SaveRecord(record); err != nil {
		return err
	}
	done("this node made the only voter")
	if err := o.storage.Cache.DeleteRange(0, lastOfLog); err != nil {
		return fmt.Errorf("drop the log: %w", err)
	}
	if err := logstore.EndInstall(o.cfg.Dir); err != nil {
		return err
	}
	done("old log dropped")
	return nil
}

// replay applies the entries that the state has not applied yet.
func (o *Offline) replay(lastOfLog uint64) error {
	applied, _ := o.sm.Applied()
	for first := applied + 1; first <= lastOfLog; first += maxAppendEntries {
		var entries []Entry
		for index := first; index <= min(lastOfLog, first+maxAppendEntries-1); index++ {
			var log raft.Log
			if err := o.storage.GetLog(index, &log); err != nil {
				return fmt.Errorf("read entry at log index %d: %w", index, err)
			}
			entry := Entry{Index: log.Index, Term: log.Term}
			if log.Type == raft.LogCommand {
				entry.Data = log.Data
			}
			entries = append(entries, entry)
		}
		if _, err := o.sm.Apply(entries); err != nil {
			return fmt.Errorf("apply log from log index %d: %w", first, err)
		}
	}
	return nil
}

// Close closes the log.
func (o *Offline) Close() error {
	o.life.End()
	if err := o.storage.Close(); err != nil {
		return errors.Join(fmt.Errorf("close Raft log: %w", err), o.life.Failure())
	}
	return nil
}

package metadata

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// MachineConfig configures a Machine.
type MachineConfig struct {
	// Dir is the folder of the state database. It is created if missing.
	Dir string
	// Logger receives what is worth knowing besides returned errors.
	Logger zerolog.Logger
	// Fatal is called once if a read or a sync finds that the state is damaged, after which the node must stop. Apply
	// and Restore only return their errors. It may be nil.
	Fatal func(error)
	// Published is called when the results of Nodes, ClusterID, Recoveries and Authority may have changed. It must not
	// block. It may be nil.
	Published func()
	// Dropped is called with extents that have become garbage, once they are off the records. After a crash it may be
	// called again for the same extents, or never. It must not block. It may be nil.
	Dropped func([]DroppedExtent)
	// Replaced is like Dropped, for the shards that repair has moved away from a node, or whose extent it has stored again.
	Replaced func([]*proto.ShardRef)
	// Stored is like Dropped, for blobs that are new on record. They have only their digests and sizes.
	Stored func([]*proto.Blob)
	// NodeID is this node's. When a snapshot replaces the state, Replaced gets those of its shards that have left the records.
	NodeID string
	// Verify makes OpenMachine read and check the whole state, which takes time in proportion to its size.
	Verify bool
	// CheckRoom is called before ReceiveState writes each few MiB, which gives up with its error. It may be nil.
	CheckRoom func() error
	// SealKeys seal and open secrets. It may be nil.
	SealKeys *seal.Keys
	// AfterCommand lets tests add a bug to commands: it runs in their transaction, and may fail or panic. It may be nil.
	AfterCommand func(*proto.Command) error
}

// Machine is the replicated state on this node's disk. Reads may run concurrently with everything.
type Machine struct {
	cfg  MachineConfig
	db   *state.DB
	feed writtenKeys

	// These let the machine survive its own bugs.
	halt          atomic.Pointer[halt]
	refusals      entryRefusals
	everApplied   appliedMark
	suspectChecks suspectChecks

	// What readers need all the time, published after each transaction.
	at          atomic.Pointer[state.Position]
	nodes       atomic.Pointer[[]*proto.Node]
	clusterID   atomic.Pointer[string]
	settings    atomic.Pointer[proto.Settings]
	eraSeen     atomic.Pointer[eraSeen]
	level       atomic.Uint32
	collected   collected
	names       repositoryNames
	moreChanges loop.Signal
	// advanced is raised after every change of the state.
	advanced loop.Signal

	tables      map[bucket]*tableCache
	rulings     atomic.Pointer[gate.Rulings]
	edgeReviews atomic.Uint64

	recoveries atomic.Pointer[[]*proto.Recovery]
	access     access
	// clusterAuthority is secret.
	clusterAuthority atomic.Pointer[proto.ClusterAuthority]
}

var _ consensus.StateMachine = (*Machine)(nil)

// OpenMachine opens the state in cfg.Dir, or creates an empty one. The time that it takes does not depend on the size
// of the state, unless cfg.Verify is set. Errors: ErrLocked, ErrCorrupt.
func OpenMachine(cfg MachineConfig) (*Machine, error) {
	schema := state.Schema{
		NewestLevel: NewestLevel,
		Buckets:     stateBuckets,
		Appended:    []bucket{bucketRequests, bucketRequestOrder, bucketExtentContents, bucketChanges},
	}
	db, err := state.Open(state.Config{Dir: cfg.Dir, Schema: schema, Fatal: cfg.Fatal})
	if err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	m := &Machine{cfg: cfg, db: db, tables: map[bucket]*tableCache{}}
	for b := range tables {
		m.tables[b] = &tableCache{}
	}
	if cfg.Verify {
		err = db.VerifyUnused()
	}
	if err == nil {
		m.everApplied.load(cfg.Dir)
		err = m.refusals.load(cfg.Dir)
	}
	if err == nil {
		err = m.explainFailedOpen(db.Write(func(w state.Writer) error { return m.publish(w, nil) }))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open state: %w", err), db.Close())
	}
	return m, nil
}

// publish copies from the database what readers need all the time. after is the transaction that has changed it, or nil if the state
// was opened or replaced.
func (m *Machine) publish(w state.Writer, after *commandTx) error {
	err := w.View(func(records state.View) error {
		v := view{records, m.cfg.SealKeys}
		at, err := v.Position()
		if err != nil {
			return err
		}
		nodes, err := v.nodes()
		if err != nil {
			return err
		}
		id, err := v.clusterID()
		if err != nil {
			return err
		}
		settings, err := v.settings()
		if err != nil {
			return err
		}
		era, err := v.era()
		if err != nil {
			return err
		}
		m.publishEra(era)
		level, err := v.Level()
		if err != nil {
			return err
		}
		recoveries, err := v.recoveries()
		if err != nil {
			return err
		}
		authority, err := v.authority()
		if err != nil {
			return err
		}
		if after == nil { // After a transaction, the feed and the rulings are up to date already.
			m.feed.restart(at.LogIndex)
			err = m.publishRulings(v)
		}
		err = errors.Join(err, m.access.publish(v, settings, after), m.publishTables(v, after), m.publishEdgeReviews(v), m.refusals.publish(v))
		if err != nil {
			return err
		}
		m.level.Store(level)
		m.settings.Store(opened(v.keys, settings))
		m.clusterAuthority.Store(opened(v.keys, authority))
		m.recoveries.Store(&recoveries)
		m.nodes.Store(&nodes)
		m.clusterID.Store(&id)
		m.at.Store(&at)
		return nil
	})
	if err == nil && m.cfg.Published != nil {
		m.cfg.Published()
	}
	return err
}

// transactionWork bounds the work of one transaction, in the units of state.Tx.Work, since a transaction's writes stay in
// memory until it commits. The last command may exceed it.
const transactionWork = 1 << 15

// Apply carries out committed entries in log order, in one transaction unless they are too much work for that. It
// returns one encoded proto.Result per entry, and nil for entries without data or already in the state. An error is
// final: the transaction was not carried out, and the machine can't be used any more. Applied entries become durable
// with Sync; a crash takes the state back to the last one.
//
// Only ErrHalted is not final. It comes with the results of the entries before the one that has failed (apply_halt.go).
func (m *Machine) Apply(entries []consensus.Entry) (results [][]byte, err error) {
	if err := m.db.Err(); err != nil {
		return nil, err
	}
	results = make([][]byte, len(entries))
	for done := 0; done < len(entries); {
		applied, err := m.applyOrHalt(entries[done:], results[done:])
		if errors.Is(err, ErrHalted) {
			return results[:done+applied], err
		}
		if err != nil {
			return nil, fmt.Errorf("apply after log index %d: %w", m.at.Load().LogIndex, err)
		}
		done += applied
	}
	return results, nil
}

// applySome carries out entries in one transaction and returns their number.
func (m *Machine) applySome(entries []consensus.Entry, results [][]byte) (applied int, err error) {
	err = m.db.Write(func(w state.Writer) error {
		var c *commandTx
		err := w.Update(func(tx *state.Tx) error {
			c = m.beginCommands(tx)
			return guardCommands(func() (err error) {
				applied, err = c.applyAll(entries, results)
				if err == nil && c.feed == nil {
					// The feed for standbys has not noted these writes. Restart it before the commit makes them visible.
					m.feed.restart(c.At.LogIndex)
				}
				return err
			})
		})
		if err == nil {
			err = m.announceOrUndo(w, c)
		}
		if state.IsUndone(err) {
			m.feed.restart(m.at.Load().LogIndex)
		}
		if errors.Is(err, errNoChange) {
			return nil
		}
		return err
	})
	return applied, err
}

func (m *Machine) beginCommands(tx *state.Tx) *commandTx {
	c := &commandTx{
		View:         tx.Reader(),
		Tx:           tx,
		level:        m.Level(),
		policy:       m.access.policy.Load(),
		site:         siteTable.localNamed(m, siteName),
		refused:      m.refusals.all(),
		afterCommand: m.cfg.AfterCommand,
	}
	if len(standbyTokenTable.local(m)) > 0 {
		c.feed = &m.feed
		tx.Changed = c.noteForStandbys
	}
	return c
}

// announce publishes what a transaction has changed, and wakes those who wait for changes.
func (m *Machine) announce(w state.Writer, c *commandTx) (err error) {
	m.names.note(c.names)
	if c.rulings {
		if err := w.View(m.viewOf(m.publishRulings)); err != nil {
			return err
		}
	}
	if c.republish {
		err = m.publish(w, c)
	} else if len(c.written) > 0 {
		err = w.View(m.viewOf(func(v view) error { return m.publishTables(v, c) }))
	}
	if err == nil {
		m.at.Store(&c.At)
	}
	m.advanced.Raise()
	if c.recorded {
		m.moreChanges.Raise()
	}
	m.collected.add(c.collected)
	if err == nil && m.cfg.Dropped != nil && len(c.dropped) > 0 {
		m.cfg.Dropped(c.dropped)
	}
	if err == nil && m.cfg.Replaced != nil && len(c.replaced) > 0 {
		m.cfg.Replaced(c.replaced)
	}
	if err == nil && m.cfg.Stored != nil && len(c.stored) > 0 {
		m.cfg.Stored(c.stored)
	}
	return err
}

// errNoChange ends a transaction without a commit.
var errNoChange = errors.New("nothing to apply")

// applyAll carries out entries until the transaction has done enough work.
func (c *commandTx) applyAll(entries []consensus.Entry, results [][]byte) (applied int, err error) {
	before := c.At.LogIndex
	work := 0
	for i, entry := range entries {
		if work >= transactionWork {
			break
		}
		applied++
		if entry.Index <= c.At.LogIndex {
			continue // replayed after a restart
		}
		result, err := c.apply(entry)
		if err != nil {
			return 0, fmt.Errorf("log index %d, term %d: %w", entry.Index, entry.Term, err)
		}
		results[i] = result
		work += c.Work
	}
	if c.At.LogIndex == before {
		return applied, errNoChange
	}
	return applied, nil
}

// Check implements consensus.StateMachine. It refuses what is not a complete command of this version: in the log, that
// would end every node.
func (m *Machine) Check(command []byte) error {
	_, err := decodeCommand(command)
	return err
}

// Applied returns the log index and term of the last entry in the state.
func (m *Machine) Applied() (logIndex, term uint64) {
	at := m.at.Load()
	return at.LogIndex, at.Term
}

// Checkpoint returns the log index of the newest checkpoint that this node has applied, or 0, and the hash of its state
// there.
func (m *Machine) Checkpoint() (logIndex uint64, hash []byte) {
	at := m.at.Load()
	return at.CheckpointIndex, at.CheckpointHash.Bytes()
}

// StateHash returns the hash of the whole state, and the log index that the state has reached. Nodes at the same log
// index have the same hash.
func (m *Machine) StateHash() (logIndex uint64, hash []byte) {
	at := m.at.Load()
	return at.LogIndex, at.Hash.Bytes()
}

// Close waits for running reads, commits the pending records and closes the database. Closing again does nothing.
func (m *Machine) Close() error {
	defer m.everApplied.close()
	return m.db.Close()
}

package metadata

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/anchor"
	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/metadata/gate"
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
	// NodeID is this node's. When a snapshot replaces the state, Replaced gets those of its shards that have left the records.
	NodeID string
	// Verify makes OpenMachine read and check the whole state, which takes time in proportion to its size.
	Verify bool
	// CheckRoom is called before ReceiveState writes each few MiB, which gives up with its error. It may be nil.
	CheckRoom func() error
	// AfterCommand lets tests add a bug to commands: it runs in their transaction, and may fail or panic. It may be nil.
	AfterCommand func(*proto.Command) error
}

// Machine is the replicated state on this node's disk. Reads may run concurrently with everything.
type Machine struct {
	cfg MachineConfig

	// lock is held for reading while a transaction is open, and for writing while the database is replaced or closed.
	lock sync.RWMutex
	db   *bolt.DB // nil once closed
	// pending is what was applied since the database's last commit.
	pending atomic.Pointer[pending]
	// applying is held while entries are applied or pending records are committed.
	applying sync.Mutex
	// syncTimer runs while records are pending.
	syncTimer *time.Timer
	// syncAfter is the constant, more in tests.
	syncAfter time.Duration

	backlogs backlogs
	feed     writtenKeys
	// sliceRecords is the constant, less in tests.
	sliceRecords int
	// liveSize is the result of the last whole check; nil before the first.
	liveSize atomic.Pointer[liveSize]

	// failure is the first error after which the state may not be used. bbolt itself would carry on after a failed
	// fdatasync, with pages that the kernel has dropped.
	failure   atomic.Pointer[error]
	fatalOnce sync.Once

	// These let the machine survive its own bugs.
	halt          atomic.Pointer[halt]
	refusals      entryRefusals
	everApplied   appliedMark
	suspectChecks suspectChecks

	// What readers need all the time, published after each transaction.
	at          atomic.Pointer[position]
	nodes       atomic.Pointer[[]*proto.Node]
	clusterID   atomic.Pointer[string]
	settings    atomic.Pointer[proto.Settings]
	eraSeen     atomic.Pointer[eraSeen]
	level       atomic.Uint32
	collected   collected
	names       repositoryNames
	moreChanges loop.Signal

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
	path := filepath.Join(cfg.Dir, stateFile)
	if err := removeIncoming(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	if err := removeAnchor(path); err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = createDatabase(cfg.Dir)
	}
	if err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	db, err := openDatabase(path)
	if err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	m := &Machine{cfg: cfg, db: db, syncAfter: syncAfter, sliceRecords: sliceRecords, tables: map[bucket]*tableCache{}}
	m.backlogs.running = map[*backlog]struct{}{}
	for b := range tables {
		m.tables[b] = &tableCache{}
	}
	err = db.Sync() // A process that was killed in a commit may have left it in the page cache.
	if err == nil && cfg.Verify {
		err = m.verifyUnused()
	}
	if err == nil {
		m.everApplied.load(cfg.Dir)
		err = m.refusals.load(cfg.Dir)
	}
	if err == nil {
		err = m.explainFailedOpen(m.publish(nil))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open state: %w", err), db.Close())
	}
	return m, nil
}

// removeAnchor makes an ordinary database of one that a release up to 0.2.0 has left. Errors: ErrLocked, ErrCorrupt.
func removeAnchor(path string) error {
	switch err := anchor.Remove(path, lockTimeout); {
	case errors.Is(err, anchor.ErrLocked):
		return fmt.Errorf("%w: %w", ErrLocked, err)
	case errors.Is(err, anchor.ErrCorrupt):
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	default:
		return err
	}
}

// publish copies from the database what readers need all the time. after is the transaction that has changed it, or nil if the state
// was opened or replaced. It must not overlap with Restore.
func (m *Machine) publish(after *commandTx) error {
	err := viewPending(m.db, m.pending.Load(), func(v view) error {
		at, err := v.position()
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
		level, err := v.level()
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
		if after == nil { // Otherwise announce has seen to them.
			m.feed.restart(at.logIndex)
			err = m.publishRulings(v)
		}
		err = errors.Join(err, m.access.publish(v, settings, after), m.publishTables(v, after), m.publishEdgeReviews(v), m.refusals.publish(v))
		if err != nil {
			return err
		}
		m.level.Store(level)
		m.settings.Store(settings)
		m.clusterAuthority.Store(authority)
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

// transactionWork bounds the work of one transaction, in the units of commandTx.work, since a transaction's writes stay in
// memory until it commits. The last command may exceed it.
const transactionWork = 1 << 15

// Apply carries out committed entries in log order, in one transaction unless they are too much work for that. It
// returns one encoded proto.Result per entry, and nil for entries without data or already in the state. An error is
// final: the transaction was not carried out, and the machine can't be used any more. Applied entries become durable
// with Sync; a crash takes the state back to the last one.
//
// Only ErrHalted is not final. It comes with the results of the entries before the one that has failed (apply_halt.go).
func (m *Machine) Apply(entries []consensus.Entry) (results [][]byte, err error) {
	m.lock.RLock()
	defer m.lock.RUnlock()
	if err := m.usable(); err != nil {
		return nil, err
	}
	results = make([][]byte, len(entries))
	for done := 0; done < len(entries); {
		applied, err := m.applyOrHalt(entries[done:], results[done:])
		if errors.Is(err, ErrHalted) {
			return results[:done+applied], err
		}
		if err != nil {
			return nil, fmt.Errorf("apply after log index %d: %w", m.at.Load().logIndex, err)
		}
		done += applied
	}
	return results, nil
}

// applySome carries out entries in one transaction and returns their number.
func (m *Machine) applySome(entries []consensus.Entry, results [][]byte) (applied int, err error) {
	m.applying.Lock()
	defer m.applying.Unlock()
	if err := m.usable(); err != nil {
		return 0, err
	}
	defer func() { // before the lock is released, so that no commit follows a failed one
		if isUndone(err) {
			m.backlogs.fail(errWritesUndone)
			m.feed.restart(m.at.Load().logIndex)
		} else if err != nil {
			m.fail(err)
		}
	}()
	c := &commandTx{at: *m.at.Load(), level: m.Level(), policy: m.access.policy.Load(), refused: m.refusals.all(), afterCommand: m.cfg.AfterCommand}
	c.pending = m.pending.Load().next()
	c.backlogs = m.backlogs.ifAny()
	c.site = siteTable.localNamed(m, siteName)
	if len(standbyTokenTable.local(m)) > 0 {
		c.feed = &m.feed
	}
	err = guard(func() error {
		return m.db.Update(func(tx *bolt.Tx) error {
			c.tx, c.finders = tx, map[bucket]*bolt.Cursor{}
			err := guardCommands(func() (err error) {
				applied, err = c.applyAll(entries, results)
				return err
			})
			if err == nil && c.pending != nil {
				return errAllPending
			}
			return err
		})
	})
	switch {
	case errors.Is(err, errNoChange):
		return applied, nil
	case err != nil && !errors.Is(err, errAllPending):
		return 0, err
	}
	if c.feed == nil {
		m.feed.restart(c.at.logIndex)
	}
	return applied, m.announceOrUndo(c)
}

// announce tells those who wait for it what a transaction has done.
func (m *Machine) announce(c *commandTx) (err error) {
	m.names.note(c.names)
	if c.rulings {
		if err := viewPending(m.db, m.pending.Load(), m.publishRulings); err != nil {
			return err
		}
	}
	if c.republish {
		err = m.publish(c)
	} else if len(c.written) > 0 {
		err = viewPending(m.db, m.pending.Load(), func(v view) error { return m.publishTables(v, c) })
	}
	if err == nil {
		m.at.Store(&c.at)
	}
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
	return err
}

// These end a transaction without a commit.
var (
	errNoChange   = errors.New("nothing to apply")
	errAllPending = errors.New("all records are pending")
)

// applyAll carries out entries until the transaction has done enough work.
func (c *commandTx) applyAll(entries []consensus.Entry, results [][]byte) (applied int, err error) {
	before, work := c.at.logIndex, 0
	for i, entry := range entries {
		if work >= transactionWork {
			break
		}
		applied++
		if entry.Index <= c.at.logIndex {
			continue // replayed after a restart
		}
		result, err := c.apply(entry)
		if err != nil {
			return 0, fmt.Errorf("log index %d, term %d: %w", entry.Index, entry.Term, err)
		}
		results[i] = result
		work += c.work
	}
	if c.at.logIndex == before {
		return applied, errNoChange
	}
	return applied, c.savePosition()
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
	return at.logIndex, at.term
}

// Checkpoint returns the log index of the newest checkpoint that this node has applied, or 0, and the hash of its state
// there.
func (m *Machine) Checkpoint() (logIndex uint64, hash []byte) {
	at := m.at.Load()
	return at.checkpointIndex, at.checkpointHash.bytes()
}

// StateHash returns the hash of the whole state, and the log index that the state has reached. Nodes at the same log
// index have the same hash.
func (m *Machine) StateHash() (logIndex uint64, hash []byte) {
	at := m.at.Load()
	return at.logIndex, at.hash.bytes()
}

// view reads the current state. If it is damaged, the node has to stop.
func (m *Machine) view(read func(view) error) error {
	return m.runSuspectRead(func() error {
		return viewPending(m.db, m.pending.Load(), read)
	})
}

// viewCommitted is view of the database alone, once it has everything that was applied before the call.
func (m *Machine) viewCommitted(read func(view) error) error {
	if err := m.Sync(); err != nil {
		m.reportFailedSync(err)
		return err
	}
	return m.runRead(func() error { return viewDatabase(m.db, read) })
}

// runRead runs read while the database can't be replaced.
func (m *Machine) runRead(read func() error) error {
	err := m.runReadLocked(read)
	if errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrClosed) && m.cfg.Fatal != nil {
		m.fatalOnce.Do(func() { m.cfg.Fatal(err) }) // not under the lock, since it may close the machine
	}
	return err
}

func (m *Machine) runReadLocked(read func() error) error {
	m.lock.RLock()
	defer m.lock.RUnlock()
	if err := m.usable(); err != nil {
		return err
	}
	err := read()
	if errors.Is(err, ErrCorrupt) {
		m.fail(err)
	}
	return err
}

// usable returns an error if the machine is closed or has failed.
func (m *Machine) usable() error {
	if failure := m.failure.Load(); failure != nil {
		return fmt.Errorf("%w: %w", ErrClosed, *failure)
	}
	if m.db == nil {
		return ErrClosed
	}
	return nil
}

func (m *Machine) fail(err error) { m.failure.CompareAndSwap(nil, &err) }

// Close waits for running reads, commits the pending records and closes the database. Closing again does nothing.
func (m *Machine) Close() error {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.db == nil {
		return nil
	}
	var err error
	if m.failure.Load() == nil {
		err = m.commitPending()
	}
	m.setPending(nil)
	m.everApplied.close()
	err = errors.Join(err, m.db.Close())
	m.db = nil
	if err != nil {
		return fmt.Errorf("close state: %w", err)
	}
	return nil
}

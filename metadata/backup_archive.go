package metadata

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// Archive is a copy of a cluster's state outside the cluster, such as one from a backup. Its Store answers
// all reads from the copy; writes fail with ErrUnavailable.
type Archive struct {
	*Store
	machine *Machine
}

// IsSnapshot reports whether something begins like the output of Machine.Snapshot.
func IsSnapshot(content io.Reader) bool { return state.IsSnapshot(content) }

// OpenArchive restores the output of Machine.Snapshot into dir, which should be empty and is created if
// missing, and verifies every byte and record. Error: ErrCorrupt.
func OpenArchive(dir string, snapshot io.Reader) (*Archive, error) {
	machine, err := OpenMachine(MachineConfig{Dir: dir, Logger: zerolog.Nop()})
	if err != nil {
		return nil, fmt.Errorf("open archive: %w", err)
	}
	if err := machine.Restore(snapshot); err != nil {
		return nil, errors.Join(fmt.Errorf("open archive: %w", err), machine.Close())
	}
	return ArchiveOf(machine), nil
}

// ArchiveConfig says how to make the copy of a state that a backup stores. It lacks the keys that a restore does not need.
type ArchiveConfig struct {
	// Dir should be empty, and is created if missing.
	Dir string
	// Encrypted says that the backup will be, so that it may have the registry's CA.
	Encrypted bool
	// CheckRoom is called before each few MiB are written. It may be nil.
	CheckRoom func() error
}

// Receive makes the copy from the output of Machine.SendState.
func (cfg ArchiveConfig) Receive(sent io.Reader) (*Archive, error) {
	machine, err := OpenMachine(MachineConfig{Dir: cfg.Dir, Logger: zerolog.Nop()})
	if err != nil {
		return nil, err
	}
	options := state.CopyOptions{CheckRoom: cfg.CheckRoom, Censor: censorKeys(cfg.Encrypted)}
	copied, err := machine.db.Receive(sent, options)
	if err == nil {
		defer copied.Discard()
		err = receivedState{copied, machine}.Install()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("copy state: %w", err), machine.Close())
	}
	return ArchiveOf(machine), nil
}

// Snapshot returns the archive's file in the form that OpenArchive reads, and its size.
func (a *Archive) Snapshot() (snapshot io.ReadCloser, size int64, err error) {
	return a.machine.db.Snapshot()
}

// CheckSnapshot reads a stored copy of Snapshot back, and checks every byte. It needs no room. Error: ErrCorrupt.
func (a *Archive) CheckSnapshot(stored io.Reader) error {
	return state.CheckSnapshot(stored, a.LogIndex())
}

// ArchiveOf returns the archive of a state that no longer changes. Closing it closes the machine.
func ArchiveOf(machine *Machine) *Archive {
	return &Archive{Store: NewStore(machine, noLog{}, StoreConfig{}), machine: machine}
}

// LogIndex returns the last log index that the state covers.
func (a *Archive) LogIndex() uint64 {
	logIndex, _ := a.machine.Applied()
	return logIndex
}

// EarlierDigests returns what a tag has pointed at before its last limit changes, the oldest first, however old the archive is.
func (a *Archive) EarlierDigests(repository, tag string, limit int) (digests []string, err error) {
	if a.Level() < historyLevel {
		return nil, nil
	}
	err = a.machine.view(func(v view) error {
		named := namedChanges{view: v, repository: repository, tag: tag, before: lastPlace, limit: limit, ends: func(c RecordedChange) bool {
			return c.GetAction() == proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED
		}}
		err := named.read()
		for _, change := range slices.Backward(named.found) {
			if change.GetOldDigest() != "" {
				digests = append(digests, change.GetOldDigest())
			}
		}
		return err
	})
	return digests, err
}

// Buckets returns the names of all kinds of records that the state can have.
func (a *Archive) Buckets() (names []string) {
	for _, b := range stateBuckets(a.Level()) {
		names = append(names, string(b))
	}
	return names
}

// EachRecord visits the records of one of the Buckets, in the order of their keys. DESIGN.md describes their forms, which change
// with the level. A value is valid only during the call.
func (a *Archive) EachRecord(ctx context.Context, name string, visit func(key string, value []byte) error) error {
	if !slices.Contains(a.Buckets(), name) {
		return fmt.Errorf("%w: the state has no bucket %q", ErrInvalid, name)
	}
	return a.eachRecord(ctx, bucket(name), nil, func(_ view, key string, value []byte) error { return visit(key, value) })
}

// Close closes the copy. Removing its folder is up to the caller.
func (a *Archive) Close() error { return a.machine.Close() }

// noLog is the log of a state that no longer changes.
type noLog struct{}

var errArchive = errors.New("an archive is read-only")

func (noLog) Propose(context.Context, []byte) ([]byte, uint64, error) {
	return nil, 0, fmt.Errorf("%w: %w", ErrUnavailable, errArchive)
}

func (noLog) ReadIndex(context.Context) error { return nil }

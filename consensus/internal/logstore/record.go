package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// recordFile holds the snapshot record, recordTemp a new one being written.
const (
	recordFile = "snapshot"
	recordTemp = recordFile + durable.NewSuffix
)

// installingFile marks that a snapshot from the leader is being installed: from before the state is replaced until the log has
// caught up with it. The new state may be beyond the snapshot's position. At no other time may the state be ahead of log and record.
const installingFile = "installing"

// BeginInstall creates the mark of an install, durably.
func BeginInstall(dir string) error {
	if err := durable.WriteFile(filepath.Join(dir, installingFile), nil); err != nil {
		return fmt.Errorf("start installing snapshot: %w", err)
	}
	return nil
}

// EndInstall deletes the mark. If a crash brings it back, it does no harm and is deleted again once log and state agree.
func EndInstall(dir string) error {
	if err := os.Remove(filepath.Join(dir, installingFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("finish installing snapshot: %w", err)
	}
	return nil
}

// recordMagic begins a snapshot record; its last byte is the format's version.
const recordMagic = "atollsn\x01"

// Record is what a snapshot consists of on disk: a position in the log that the state has reached, and the Raft configuration
// there. The state itself belongs to the state machine, and is at this position or beyond.
type Record struct {
	Index, Term  uint64
	Servers      raft.Configuration
	ServersIndex uint64
	// Installed is set if the leader sent the snapshot. This node's log before it may have had other entries.
	Installed bool
}

// encode returns the file's content: magic, the numbers as 8 bytes each, flag,
// configuration, and the checksum of all of it.
func (r *Record) encode() []byte {
	body := []byte(recordMagic)
	for _, n := range []uint64{r.Index, r.Term, r.ServersIndex} {
		body = binary.BigEndian.AppendUint64(body, n)
	}
	flag := byte(0)
	if r.Installed {
		flag = 1
	}
	body = append(body, flag)
	body = append(body, raft.EncodeConfiguration(r.Servers)...)
	return Seal(nil, body)
}

// decodeRecord is the reverse of encode.
func decodeRecord(file []byte) (r *Record, err error) {
	body, err := Unseal(nil, file)
	if err != nil {
		return nil, err
	}
	rest, ok := bytes.CutPrefix(body, []byte(recordMagic))
	if !ok || len(rest) < 3*8+1 || rest[24] > 1 {
		return nil, errors.New("file has a format that this release does not know")
	}
	r = &Record{
		Index: binary.BigEndian.Uint64(rest), Term: binary.BigEndian.Uint64(rest[8:]),
		ServersIndex: binary.BigEndian.Uint64(rest[16:]), Installed: rest[24] == 1,
	}
	// The decoder panics on what it can't read. A file from elsewhere may be like that in spite of a correct checksum.
	defer func() {
		if p := recover(); p != nil {
			r, err = nil, fmt.Errorf("decode configuration: %v", p)
		}
	}()
	r.Servers = raft.DecodeConfiguration(rest[25:])
	return r, nil
}

// loadRecord reads the record; nil if there is none.
func loadRecord(dir string) (*Record, error) {
	path := filepath.Join(dir, recordFile)
	file, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read snapshot record: %w", err)
	}
	r, err := decodeRecord(file)
	if err != nil {
		return nil, fmt.Errorf("read snapshot record %s: %w", path, err)
	}
	return r, nil
}

// Meta returns the record in the library's form.
func (r *Record) Meta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: fmt.Sprintf("%d-%d", r.Term, r.Index), Index: r.Index, Term: r.Term,
		Configuration: r.Servers, ConfigurationIndex: r.ServersIndex,
	}
}

// Record returns the snapshot record; nil if there is none. The caller must not change it.
func (s *Store) Record() *Record { return s.record.Load() }

// SaveRecord replaces the snapshot record, durably and atomically. Calls must not overlap.
func (s *Store) SaveRecord(r *Record) error {
	if err := durable.WriteFile(filepath.Join(s.dir, recordFile), r.encode()); err != nil {
		return fmt.Errorf("save snapshot record: %w", err)
	}
	s.record.Store(r)
	return nil
}

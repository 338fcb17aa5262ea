// Package disk stores shards in files on this node's disks.
//
// A ShardWriter (shardwriter.go) writes a shard durably, an OpenShard (shardreader.go) reads it, and Verify (verify.go) checks all of
// it on the disk itself. A Disk (disk.go) is one folder. Disks (disks.go) are all folders of a node; each may fail alone and return,
// which watch.go detects. Package layout defines the format of the files.
package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/consensus/util/outside"
)

const (
	// ShardFolders is how many folders the shards are spread over, by the first byte of the extent's id.
	ShardFolders = 256
	// unfinishedFolder has the shards that are being written.
	unfinishedFolder = "tmp"
	// listPageShards is how many shards List passes on at once.
	listPageShards = 1000
	// endRoomBytes is kept free, besides the reserve, for shards that are being written. A disk reports that it is full while it still has
	// that much, so that no upload is placed on it only to fail in the middle.
	endRoomBytes = 16 << 20
)

// Disk is the folder with this node's shards. Safe for concurrent use.
type Disk struct {
	dir           string
	logger        zerolog.Logger
	capacityBytes uint64
	reserveBytes  uint64
	stateBytes    func() uint64
	Calls         Calls
	watchReads    func(folder string, isLookup bool)
	open          *openShards
	load          load
	// readAheads has a token for each read-ahead that is under way.
	readAheads chan struct{}
	// writeBehind is writeBehindBytes, and endRoom endRoomBytes; less in tests.
	writeBehind int64
	endRoom     uint64
	// cachedHead is Config.CachedShardBytes, and directBlock how much is written at once behind it.
	cachedHead  int64
	directBlock int
	// names is held while a file gets or loses a shard's name, so that a decision about one file does not affect its successor.
	names sync.Mutex
	// writers has a token for each shard that is being written.
	writers chan struct{}
	// nodeWriters counts them for all disks of the node.
	nodeWriters *atomic.Int32
	// promised is what this disk's writers were promised and have not written yet.
	promised atomic.Int64
	// writing is what they have written.
	writing atomic.Int64
	// caches are those of all disks of the node.
	caches map[*Disk]Cache
	// halving is held while they shrink for an exhausted disk, which sets ceiling.
	halving sync.Mutex
	ceiling atomic.Pointer[cacheCeiling]
	// fileSystem is asked for its space, and lookups for the names of shards. reads and writes are those of probes.
	fileSystem, lookups, reads, writes outside.Resource
	// opened is when the disk was opened, and failed the time from then to its last error, in nanoseconds; 0 for none. Both are
	// monotonic.
	opened    time.Time
	failed    atomic.Int64
	restCause atomic.Pointer[error]
	closed    atomic.Bool
	// node is this node's id.
	node   string
	volume atomic.Pointer[volume]
	// failure is why the last probe has failed, and retirement why the disk is out of service. Both are nil for a sound disk.
	failure, retirement atomic.Pointer[error]
	// shortage is why the last measurement has found no room for shards, unless that is a lack of bytes.
	shortage atomic.Pointer[error]
	// unreadable says that the last probe has failed in its read.
	unreadable atomic.Bool
	// writtenOff is set once the shards of a disk out of service count as missing.
	writtenOff atomic.Bool
	// probeInterval and grace are Config.ProbeInterval and Config.Grace.
	probeInterval, grace time.Duration
}

// Calls are the system calls that decide about durability, space and what is found in a folder. Tests replace them to inject faults.
type Calls struct {
	Create    func(dir, pattern string) (*os.File, error)
	Write     func(f *os.File, pieces [][]byte) error
	Writeback func(f *os.File, offset, length int64, settle bool) error
	Sync      func(f *os.File) error
	Rename    func(from, to string) error
	SyncDir   func(dir string) error
	Remove    func(path string) error
	Space     func(dir string) (free, total uint64, err error)
	OpenDir   func(dir string) (*os.File, error)
}

// Open opens the folder Config.Dir, creates it if necessary, and deletes unfinished shards. It does not look at the others, so its cost
// does not depend on their number. Error: ErrDisk.
func Open(cfg Config) (*Disk, error) {
	d := newDisk(cfg, diskClaim{})
	if err := d.prepare(diskClaim{}); err != nil {
		return nil, err
	}
	return d, nil
}

// newDisk does not touch the folder. The claim has no id if no disk has been there yet.
func newDisk(cfg Config, expected diskClaim) *Disk {
	d := &Disk{
		node:          expected.Node,
		dir:           cfg.Dir,
		logger:        cfg.Logger,
		capacityBytes: cfg.CapacityBytes,
		reserveBytes:  cfg.ReserveBytes,
		stateBytes:    cfg.StateBytes,
		readAheads:    make(chan struct{}, maxReadAheads),
		Calls: Calls{
			Create: os.CreateTemp, Write: writeVector, Writeback: startWriteback, Sync: (*os.File).Sync,
			Rename: os.Rename, SyncDir: durable.SyncFolder, Remove: os.Remove, Space: fileSystemSpace, OpenDir: os.Open,
		}.watched(cfg.WatchSteps),
		watchReads:  cfg.WatchReads,
		open:        newOpenShards(cfg.MaxOpenShards),
		writeBehind: writeBehindBytes,
		endRoom:     endRoomBytes,
		writers:     make(chan struct{}, cfg.MaxShardWriters),
		nodeWriters: new(atomic.Int32),
		opened:      time.Now(),
		fileSystem:  outside.Resource{Patience: lookupPatience},
		lookups:     outside.Resource{Patience: lookupPatience},
		reads:       outside.Resource{Patience: hangAfter},
		writes:      outside.Resource{Patience: writesHangAfter},

		probeInterval: cfg.ProbeInterval,
		grace:         cfg.Grace,
	}
	if cfg.ChangeCalls != nil {
		cfg.ChangeCalls(d.dir, &d.Calls)
	}
	d.volume.Store(&volume{claim: expected})
	d.cachedHead = cmp.Or(cfg.CachedShardBytes, cachedHeadBytes)
	d.directBlock = int(min(max(d.cachedHead/4/directAlign, 1)*directAlign, directBlockBytes))
	return d
}

// prepare makes the folder ready for new shards.
func (d *Disk) prepare(claim diskClaim) error {
	if err := d.makeFolders(); err != nil {
		return fmt.Errorf("open shard folder %s: %w: %w", d.dir, ErrDisk, err)
	}
	if err := d.dropUnfinished(); err != nil {
		return fmt.Errorf("open shard folder %s: %w: %w", d.dir, ErrDisk, err)
	}
	if _, _, _, err := d.measure(); err != nil {
		return fmt.Errorf("open shard folder %s: read free disk space: %w", d.dir, err)
	}
	info, err := os.Stat(d.dir)
	if err != nil {
		return fmt.Errorf("open shard folder %s: %w: %w", d.dir, ErrDisk, err)
	}
	device, _ := linux.FileID(info)
	d.volume.Store(&volume{claim: claim, folder: info, device: device, pool: cmp.Or(sharedPool(d.dir), fmt.Sprint(device))})
	return nil
}

// folders returns the paths of all folders in the disk's own.
func (d *Disk) folders() []string {
	paths := []string{filepath.Join(d.dir, unfinishedFolder)}
	for i := range ShardFolders {
		paths = append(paths, filepath.Join(d.dir, folderName(byte(i))))
	}
	return paths
}

// makeFolders creates all folders durably, so that no write of a shard has to. Until a new folder is durable, no shard may get a name
// in it, since a power cut would take both.
func (d *Disk) makeFolders() (err error) {
	d.names.Lock()
	defer d.names.Unlock()
	switch err := os.Mkdir(d.dir, 0o700); {
	case err == nil:
		if err := d.Calls.SyncDir(filepath.Dir(d.dir)); err != nil {
			return err
		}
	case !errors.Is(err, fs.ErrExist):
		return err
	}
	var made []string
	for _, folder := range d.folders() {
		if failure := os.Mkdir(folder, 0o700); failure == nil {
			made = append(made, folder)
		} else if !errors.Is(failure, fs.ErrExist) {
			err = failure
		}
	}
	if len(made) == 0 {
		return err
	}
	if err := d.Calls.SyncDir(d.dir); err != nil {
		for _, folder := range made {
			_ = os.Remove(folder) // The next use makes it again.
		}
		return err
	}
	return err
}

// inFolders runs a call that needs the disk's folders. If one is missing although the right disk is mounted, it makes that again.
func (d *Disk) inFolders(call func() error) error {
	err := call()
	if !errors.Is(err, fs.ErrNotExist) || d.checkClaim() != nil {
		return err
	}
	if err := d.makeFolders(); err != nil {
		return err
	}
	return call()
}

// dropUnfinished deletes unfinished shards. No record names them, since a shard is acknowledged only under its final name.
func (d *Disk) dropUnfinished() error {
	dir := filepath.Join(d.dir, unfinishedFolder)
	left, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range left {
		remove := d.Calls.Remove
		if entry.IsDir() { // Other programs leave such folders, like the indexer of a file server.
			remove = os.RemoveAll
		}
		if err := remove(filepath.Join(dir, entry.Name())); err != nil {
			return err
		}
	}
	if len(left) > 0 {
		d.logger.Info().Int("shards", len(left)).Msg("deleted unfinished shards of the last run")
	}
	return nil
}

// Dir returns the folder.
func (d *Disk) Dir() string { return d.dir }

// Has reports whether there is a file for the shard, which may be damaged.
func (d *Disk) Has(extentID []byte, shardNumber uint32) bool {
	id, err := layout.NewShardID(extentID, shardNumber)
	if err != nil {
		return false
	}
	return d.has(id)
}

func (d *Disk) has(id layout.ShardID) bool { return d.lookUp(id) == nil }

// Remove deletes a shard. A power failure may bring it back, and the sweep will find it again. Errors: ErrShardUnknown, ErrDisk,
// ErrInvalid.
func (d *Disk) Remove(extentID []byte, shardNumber uint32) error {
	id, err := layout.NewShardID(extentID, shardNumber)
	if err != nil {
		return fmt.Errorf("remove shard: %w", err)
	}
	return d.remove(id)
}

func (d *Disk) remove(id layout.ShardID) error {
	d.names.Lock()
	defer d.names.Unlock()
	return d.removeNamed(id)
}

// name renames a finished file to the name of its shard.
func (d *Disk) name(file string, id layout.ShardID) error {
	return d.inFolders(func() error {
		d.names.Lock()
		defer d.names.Unlock()
		return d.Calls.Rename(file, d.path(id))
	})
}

// syncName makes the name of a shard durable. Error: ErrDisk.
func (d *Disk) syncName(id layout.ShardID) error {
	if err := d.Calls.SyncDir(filepath.Dir(d.path(id))); err != nil {
		return fmt.Errorf("sync folder of shard %s: %w", id, d.fault(err))
	}
	return nil
}

// FileIdentity distinguishes a shard's file from a later one with the same name.
type FileIdentity struct {
	inode    uint64
	modified int64 // Unix nanoseconds
	Bytes    int64
}

// Age returns how long ago the file was written.
func (f FileIdentity) Age() time.Duration { return time.Since(time.Unix(0, f.modified)) }

// Identify returns the identity of a shard's file. Errors: ErrShardUnknown, ErrDisk.
func (d *Disk) Identify(id layout.ShardID) (FileIdentity, error) {
	info, err := os.Lstat(d.path(id))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return FileIdentity{}, fmt.Errorf("stat shard %s: %w", id, ErrShardUnknown)
	case err != nil:
		return FileIdentity{}, fmt.Errorf("stat shard %s: %w: %w", id, ErrDisk, err)
	}
	_, inode := linux.FileID(info)
	return FileIdentity{inode: inode, modified: info.ModTime().UnixNano(), Bytes: info.Size()}, nil
}

// renew gives a shard's file a new identity, as if it had just been written. Errors: ErrShardUnknown, ErrDisk.
func (d *Disk) renew(id layout.ShardID) error {
	d.names.Lock()
	defer d.names.Unlock()
	before, err := d.Identify(id)
	if err != nil {
		return err
	}
	modified := time.Unix(0, max(time.Now().UnixNano(), before.modified+1))
	if err := os.Chtimes(d.path(id), time.Time{}, modified); err != nil {
		return fmt.Errorf("renew shard %s: %w: %w", id, ErrDisk, err)
	}
	return nil
}

// RemoveFile deletes a shard if it is still this file. Errors: ErrShardUnknown, also if the shard has a new file, and ErrDisk.
func (d *Disk) RemoveFile(id layout.ShardID, file FileIdentity) error {
	d.names.Lock()
	defer d.names.Unlock()
	found, err := d.Identify(id)
	if err != nil {
		return err
	}
	if found != file {
		return fmt.Errorf("remove shard %s: it has been rewritten: %w", id, ErrShardUnknown)
	}
	return d.removeNamed(id)
}

// removeNamed is remove with names held.
func (d *Disk) removeNamed(id layout.ShardID) error {
	err := d.Calls.Remove(d.path(id))
	d.open.forget(id)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("remove shard %s: %w", id, ErrShardUnknown)
	case err != nil:
		return fmt.Errorf("remove shard %s: %w: %w", id, ErrDisk, err)
	}
	return nil
}

// List calls page with the shards of one folder, some at a time and in no particular order. Shards that are added or removed meanwhile may
// be missing. The slice is valid during the call only. An error of page ends the list. Other errors: ErrDisk, and ErrBusy if the
// process has too many files open.
func (d *Disk) List(folder byte, page func([]layout.ShardID) error) error {
	var dir *os.File
	err := d.inFolders(func() (err error) {
		dir, err = d.Calls.OpenDir(filepath.Join(d.dir, folderName(folder)))
		return err
	})
	if err != nil {
		return fmt.Errorf("list shards: %w", readFault(err))
	}
	defer dir.Close()
	var ids []layout.ShardID
	for {
		names, err := dir.Readdirnames(listPageShards)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("list shards: %w", readFault(err))
		}
		ids = ids[:0]
		for _, name := range names {
			if id, ok := layout.ParseShardID(name); ok && id.Extent[0] == folder {
				ids = append(ids, id)
			} else {
				d.logger.Warn().Str("file", filepath.Join(dir.Name(), name)).Msg("file in shard folder is not a shard")
			}
		}
		if err := page(ids); err != nil {
			return err
		}
	}
}

// Close closes the files kept open for reading. Reads in progress continue; later calls fail with ErrClosed.
func (d *Disk) Close() error {
	d.closed.Store(true)
	d.CloseFiles()
	return nil
}

// CloseFiles closes the files kept open for reading, so that later reads open the files that are there by then.
func (d *Disk) CloseFiles() { d.open.forgetAll() }

// path returns the path of a finished shard.
func (d *Disk) path(id layout.ShardID) string {
	return filepath.Join(d.dir, folderName(id.Extent[0]), id.String())
}

func folderName(folder byte) string { return fmt.Sprintf("%02x", folder) }

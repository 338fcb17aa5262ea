package disk

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/linux"
)

// This file finds out which disk is mounted at a folder, and whose it is.

const (
	// claimFile identifies the disk and its node.
	claimFile = "disk.json"
	// disksFile, in the first folder, records which disk belongs to each of the other folders.
	disksFile = "disks.json"
)

var (
	errForeignDisk  = errors.New("it belongs to the node with the id")
	errDamagedClaim = errors.New(claimFile + " is damaged")
)

// diskClaim identifies a disk.
type diskClaim struct {
	// ID is random and created with the folder.
	ID string `json:"id"`
	// Node is the id of the node whose shards these are.
	Node string `json:"node"`
}

// volume is what was last mounted at a folder.
type volume struct {
	claim  diskClaim
	folder fs.FileInfo
	// device identifies the file system, and pool is the same for all that share their free space.
	device uint64
	pool   string
}

// newDiskID returns the id of a new disk.
func newDiskID() string {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // Never fails: see crypto/rand.
	return hex.EncodeToString(id)
}

func readClaim(dir string) (claim diskClaim, err error) {
	content, err := os.ReadFile(filepath.Join(dir, claimFile))
	if err != nil {
		return diskClaim{}, err
	}
	if err := json.Unmarshal(content, &claim); err != nil || claim.ID == "" {
		return diskClaim{}, errDamagedClaim
	}
	return claim, nil
}

// isStillMounted reports whether the folder is the very one that was attached, and still has what probes write.
func (d *Disk) isStillMounted() bool {
	now, err := os.Stat(d.dir)
	return err == nil && os.SameFile(now, d.volume.Load().folder) && exists(filepath.Join(d.dir, probeFile))
}

// checkClaim fails unless the disk that was attached is still mounted. It writes a lost label again.
func (d *Disk) checkClaim() error {
	claim, err := readClaim(d.dir)
	if (errors.Is(err, errDamagedClaim) || errors.Is(err, fs.ErrNotExist)) && d.isStillMounted() {
		claim = d.volume.Load().claim
		err = writeJSON(filepath.Join(d.dir, claimFile), claim)
	}
	if err != nil {
		return readFault(err)
	}
	if expected := d.volume.Load().claim; claim != expected || claim.Node != d.node {
		return fmt.Errorf("%w: disk %s has taken the place of disk %s", ErrDisk, claim.ID, expected.ID)
	}
	return nil
}

// attach makes the disk that is mounted now ready for shards. One that belongs to another node stays as it is, unless Adopt takes it over.
//
// If the disk that was there before is missing, it is probably not mounted. Shards written to the mount point would fill another disk,
// and be hidden once the disk is mounted. So the folder is refused, unless another disk is mounted there, or an operator has created it.
func (d *Disk) attach() error {
	known := d.volume.Load().claim.ID
	claim, err := readClaim(d.dir)
	isNew := errors.Is(err, fs.ErrNotExist)
	switch {
	case isNew && known != "" && !isMountPoint(filepath.Dir(d.dir)) && !exists(d.dir):
		return fmt.Errorf("open shard folder %s: disk %s is missing: mount it again; if it was replaced, mount the new one, and create this folder "+
			"on it for the node's user: %w", d.dir, known, ErrDisk)
	case isNew:
		return d.claimAs(newDiskID())
	case errors.Is(err, errDamagedClaim) && (known == "" || d.volume.Load().claim.Node != d.node):
		return fmt.Errorf("open shard folder %s: %w: delete that file if no other node or cluster needs this disk: %w", d.dir, err, ErrDisk)
	case errors.Is(err, errDamagedClaim):
		return d.claimAs(known)
	case err != nil:
		return fmt.Errorf("open shard folder %s: %w: %w", d.dir, ErrDisk, err)
	case claim.Node != d.node:
		d.volume.Store(&volume{claim: claim})
		return fmt.Errorf("%w %s; if that was removed, this node takes the disk over when it starts, and otherwise it needs another folder: %w",
			errForeignDisk, claim.Node, ErrDisk)
	}
	return d.prepare(claim)
}

// claimAs makes the folder one of this node's.
func (d *Disk) claimAs(id string) error {
	claim := diskClaim{ID: id, Node: d.node}
	err := os.MkdirAll(filepath.Dir(d.dir), 0o700)
	if err == nil {
		err = d.makeFolders()
	}
	if err == nil {
		err = writeJSON(filepath.Join(d.dir, claimFile), claim)
	}
	if err != nil {
		return fmt.Errorf("open shard folder %s: %w: %w", d.dir, ErrDisk, err)
	}
	return d.prepare(claim)
}

// Adopt gives a node the disks that belong to former members of its cluster. It returns their ids. The shards have no record for the
// node, and are used or swept like any such. It must not run beside Watch. Error: ErrDisk.
func (s *Disks) Adopt(node string, isFormerMember func(id string) bool) (formers []string, err error) {
	for _, d := range s.All {
		claim := d.volume.Load().claim
		if claim.Node == node || !isFormerMember(claim.Node) {
			continue
		}
		formers = append(formers, claim.Node)
		if fault := d.claimAs(claim.ID); fault != nil {
			err = errors.Join(err, fault)
			continue
		}
		d.logger.Info().Str("folder", d.dir).Str("former", claim.Node).Msg("took over the shards of a former member")
		d.retirement.Store(nil)
	}
	slices.Sort(formers)
	return slices.Compact(formers), err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// isMountPoint reports whether a folder is on another file system than its parent.
func isMountPoint(dir string) bool {
	inner, err := os.Stat(dir)
	if err != nil {
		return false
	}
	outer, err := os.Stat(filepath.Dir(dir))
	if err != nil {
		return false
	}
	return !linux.SameFileSystem(inner, outer)
}

// loadKnownDisks reads the list in the first folder. If that is damaged, it expects a disk at each of the others, so that none is
// taken for new while it is not mounted. saveKnown then writes the list again.
func loadKnownDisks(dir string, others []string) (map[string]string, error) {
	content, err := os.ReadFile(filepath.Join(dir, disksFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the list of disks: %w: %w", ErrDisk, err)
	}
	known := map[string]string{}
	if err == nil && (json.Unmarshal(content, &known) != nil || known == nil) {
		known = map[string]string{}
		for _, other := range others {
			known[other] = newDiskID()
		}
	}
	return known, nil
}

// saveKnown records the disks of the further folders, if any has changed.
func (s *Disks) saveKnown() error {
	s.knownMu.Lock()
	defer s.knownMu.Unlock()
	known := maps.Clone(s.known)
	for _, d := range s.All[1:] {
		if id := d.volume.Load().claim.ID; id != "" {
			known[d.dir] = id
		}
	}
	if maps.Equal(known, s.known) {
		return nil
	}
	if err := writeJSON(filepath.Join(s.All[0].dir, disksFile), known); err != nil {
		return fmt.Errorf("write the list of disks: %w: %w", ErrDisk, err)
	}
	s.known = known
	return nil
}

// writeJSON replaces a file durably.
func writeJSON(path string, value any) error {
	content, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(path, append(content, '\n'))
}

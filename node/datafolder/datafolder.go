// Package datafolder opens a node's data folder for one process, and knows whose data it holds:
// the node's id and name, and its cluster.
package datafolder

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"uuid"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/metadata/seal"
)

// Names inside a data folder.
const (
	lockFile     = "lock"
	IdentityFile = "node.json"
	RaftDir      = "raft"
	StateDir     = "state"
	ShardsDir    = "shards"
	CacheDir     = "cache"
	ScheduleDir  = "schedule"
)

// identityFormat is the version of node.json.
const identityFormat = 1

// Identity is the content of node.json: whose data this folder holds. The id is made once,
// in an empty folder, so that a node that lost its disk comes back under another one: a
// voter without its log must never vote again.
type Identity struct {
	Format int `json:"format"`
	// ID is a UUID.
	ID   string `json:"id"`
	Name string `json:"name"`
	// ClusterID is empty until the node belongs to a cluster.
	ClusterID string `json:"cluster_id,omitempty"`
	// Recovering is set from the beginning to the end of a recovery. Meanwhile log and state
	// may not match, and only a recovery may touch them.
	Recovering *Recovering `json:"recovering,omitempty"`
	// Rejoining says that log and state were given up for those of a recovered cluster, or because they were damaged,
	// and that the new ones have not arrived yet. Only then may a member's log be empty.
	Rejoining bool `json:"rejoining,omitempty"`
	// Announcing says that the node has asked for a change of its record, which its state may not
	// have. The first release ignores it.
	Announcing bool `json:"announcing,omitempty"`
}

// Recovering describes an unfinished recovery.
type Recovering struct {
	// ClusterID is the recovered cluster's id, chosen here or, for a rejoin, on another node.
	ClusterID string `json:"cluster_id"`
	// Rejoin says that the node is joining a recovered cluster, not recovering one.
	Rejoin bool `json:"rejoin,omitempty"`
}

// Folder is a data folder locked by this process.
type Folder struct {
	Path     string
	lock     *os.File
	Identity Identity
	// SealKeys seal and open the secrets in it. Whoever needs those sets it; nil for none.
	SealKeys *seal.Keys
}

// Open creates the folder if necessary, locks it, and checks that it belongs to this node.
func Open(path, name string) (*Folder, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("make data folder: %w", err)
	}
	lock, err := lockFolder(path)
	if err != nil {
		return nil, err
	}
	folder := &Folder{Path: path, lock: lock}
	if err := folder.identify(name); err != nil {
		lock.Close()
		return nil, err
	}
	return folder, nil
}

// ErrInUse says that another process has opened the data folder.
var ErrInUse = errors.New("in use by another atoll process")

func lockFolder(path string) (*os.File, error) {
	lock, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data folder: %w: the node's user must be able to write there, so check its file system and permissions", err)
	}
	if err := linux.Lock(lock); err != nil {
		lock.Close()
		if errors.Is(err, linux.ErrLocked) {
			return nil, fmt.Errorf("data folder %s is %w: stop that process, or give this node its own folder", path, ErrInUse)
		}
		return nil, fmt.Errorf("lock data folder %s: %w", path, err)
	}
	return lock, nil
}

func (f *Folder) identify(name string) error {
	err := f.ReadIdentity(name)
	if errors.Is(err, fs.ErrNotExist) {
		return f.create(name)
	}
	if err == nil && f.isGivingUpID() {
		return f.GiveUpID()
	}
	return err
}

// ReadIdentity reads node.json. It fails with fs.ErrNotExist if there is none.
func (f *Folder) ReadIdentity(name string) error {
	file := filepath.Join(f.Path, IdentityFile)
	content, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	if err := json.Unmarshal(content, &f.Identity); err != nil {
		return fmt.Errorf("read %s: file is damaged: %w", file, err)
	}
	id := f.Identity
	if id.Format != identityFormat {
		return fmt.Errorf("data folder %s has format %d, this atoll knows format %d: use the version that wrote it", f.Path, id.Format, identityFormat)
	}
	if _, err := uuid.Parse(id.ID); err != nil {
		return fmt.Errorf("read %s: file is damaged: id %q is not a UUID", file, id.ID)
	}
	if id.Name != name {
		return fmt.Errorf("data folder %s belongs to node %q, not to %q: give this node its own folder, or start it under that name", f.Path, id.Name, name)
	}
	return nil
}

// create gives an empty folder an identity. A folder with metadata but no identity is
// damaged, and a new identity would hide that. Shards stay with the id that they name, until the cluster has given that up.
func (f *Folder) create(name string) error {
	for _, dir := range []string{RaftDir, StateDir, ShardsDir} {
		entries, err := os.ReadDir(filepath.Join(f.Path, dir))
		if err == nil && len(entries) > 0 && (dir != ShardsDir || !f.hasClaim()) {
			return fmt.Errorf("data folder %s has data but no %s: restore that file, or move all but %s out of it to join as a new node",
				f.Path, IdentityFile, ShardsDir)
		}
	}
	return f.WriteIdentity(Identity{Format: identityFormat, ID: uuid.New().String(), Name: name})
}

// SetCluster records which cluster the folder belongs to, and ends a recovery or rejoin.
func (f *Folder) SetCluster(clusterID string) error {
	next := Identity{Format: identityFormat, ID: f.Identity.ID, Name: f.Identity.Name, ClusterID: clusterID, Announcing: f.Identity.Announcing}
	if f.Identity == next {
		return nil
	}
	return f.WriteIdentity(next)
}

// SetAnnouncing records Identity.Announcing. The other fields may be read meanwhile.
func (f *Folder) SetAnnouncing(announcing bool) error {
	next := f.Identity
	if next.Announcing = announcing; f.Identity == next {
		return nil
	}
	if err := f.saveIdentity(next); err != nil {
		return err
	}
	f.Identity.Announcing = announcing
	return nil
}

// CheckRecovered returns an error if a recovery of this folder was interrupted.
func (f *Folder) CheckRecovered() error {
	r := f.Identity.Recovering
	if r == nil {
		return nil
	}
	return fmt.Errorf("data folder %s: a recovery was interrupted: run '%s' again, with this node's configuration", f.Path, r.command())
}

// command returns the command that completes an interrupted recovery.
func (r *Recovering) command() string {
	if r.Rejoin {
		return "atoll cluster recover --rejoin --yes"
	}
	return "atoll cluster recover --yes"
}

// WriteIdentity replaces node.json.
func (f *Folder) WriteIdentity(id Identity) error {
	if err := f.saveIdentity(id); err != nil {
		return err
	}
	f.Identity = id
	return nil
}

func (f *Folder) saveIdentity(id Identity) error {
	content, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return fmt.Errorf("encode identity: %w", err)
	}
	return durable.WriteFile(filepath.Join(f.Path, IdentityFile), append(content, '\n'))
}

// Close releases the lock on the folder.
func (f *Folder) Close() error { return errors.Join(linux.Unlock(f.lock), f.lock.Close()) }

package edge

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/linux"
)

// An edge touches only these names in its folder. Each may be deleted while it does not run.
const (
	lockFile        = "edge.lock"
	identityFile    = "edge-identity.json"
	leaseFile       = "edge-offline.json"
	upstreamsFile   = "edge-upstreams.json"
	blobsFolder     = "edge-blobs"
	manifestsFolder = "edge-manifests"
)

type folder string

func (f folder) path(name string) string { return filepath.Join(string(f), name) }

// lock makes the folder, and keeps other edges out of it until the file is closed.
func (f folder) lock() (*os.File, error) {
	if err := os.MkdirAll(string(f), 0o700); err != nil {
		return nil, fmt.Errorf("--data: %w", err)
	}
	file, err := os.OpenFile(f.path(lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("--data: %w", err)
	}
	if err := linux.Lock(file); err != nil {
		file.Close()
		return nil, fmt.Errorf("lock folder %s: %w: if another edge uses it, give each its own", f, err)
	}
	return file, nil
}

func (f folder) read(name string, into any) error {
	content, err := os.ReadFile(f.path(name))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(content, into); err != nil {
		return fmt.Errorf("file %s is damaged: %w", f.path(name), err)
	}
	return nil
}

// load reports whether a file could be read.
func (f folder) load(name string, into any) bool { return f.read(name, into) == nil }

func (f folder) lacks(name string) bool {
	_, err := os.Stat(f.path(name))
	return errors.Is(err, os.ErrNotExist)
}

func (f folder) save(name string, value any) error {
	content, err := json.Marshal(value)
	if err := errors.Join(err, os.MkdirAll(string(f), 0o700)); err != nil { // Somebody may have deleted the folder.
		return err
	}
	return durable.WriteFile(f.path(name), content)
}

// delete deletes files so that no crash brings them back. They may be missing.
func (f folder) delete(names ...string) (err error) {
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(f.path(name)))
	}
	if synced := durable.SyncFolder(string(f)); !errors.Is(synced, os.ErrNotExist) {
		return errors.Join(err, synced)
	}
	return err
}

// wipe deletes all that the edge has got from its cluster.
func (f folder) wipe() error {
	if err := f.delete(leaseFile, upstreamsFile, manifestsFolder, blobsFolder, identityFile); err != nil {
		return fmt.Errorf("empty the cache: %w", err)
	}
	return nil
}

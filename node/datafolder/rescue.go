package datafolder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// RescueDir has the log and state with a node's lost writes. It exists from the beginning to the end of a rescue.
const RescueDir = "rescue"

// ErrRescuing says that a rescue was begun in a data folder, and is not complete.
var ErrRescuing = errors.New("the rescue of this node's lost writes is not complete")

// CheckRescued returns ErrRescuing while only a rescue may run the node: nothing else knows which shards it still needs.
func (f *Folder) CheckRescued() error {
	_, err := os.Stat(filepath.Join(f.Path, RescueDir))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("look for an unfinished rescue: %w", err)
	}
	return fmt.Errorf("data folder %s: %w: run 'atoll node rescue' again, with this node's configuration", f.Path, ErrRescuing)
}

// MoveAside renames a folder durably, unless that was already done.
func MoveAside(from, to string) error {
	if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Stat(to); err == nil {
		return fmt.Errorf("move %s aside: %s already exists: move it away", from, to)
	}
	err := os.Rename(from, to)
	if err == nil {
		err = errors.Join(durable.SyncFolder(filepath.Dir(to)), durable.SyncFolder(filepath.Dir(from)))
	}
	if err != nil {
		return fmt.Errorf("move %s aside: %w", from, err)
	}
	return nil
}

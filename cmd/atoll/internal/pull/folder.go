package pull

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

const (
	// workFolder, inside the folder, has the lock and these files for each layer: its download, the entry that is being unpacked
	// from it, and the list of what was.
	workFolder, lockFile                = ".atoll-pull", "lock"
	partSuffix, entrySuffix, listSuffix = ".part", ".entry", ".json"
	// The umask applies to these.
	fileMode, folderMode fs.FileMode = 0o666, 0o777
)

// folder is where the files go. All access is through an os.Root, so no link in it leads outside.
type folder struct {
	root      *os.Root
	lock      *os.File
	overwrite bool
}

func openFolder(dir string, overwrite bool) (_ *folder, err error) {
	work := filepath.Join(dir, workFolder)
	if err := os.MkdirAll(work, folderMode); err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	if info, err := os.Lstat(work); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("%s is no folder: delete it", work)
	}
	f := &folder{overwrite: overwrite}
	if f.root, err = os.OpenRoot(dir); err != nil {
		return nil, fmt.Errorf("--to: %w", err)
	}
	f.lock, err = f.root.OpenFile(path.Join(workFolder, lockFile), os.O_CREATE|os.O_RDWR, fileMode)
	if err == nil && errors.Is(linux.Lock(f.lock), linux.ErrLocked) { // Other errors mean that there are no locks here.
		err = errors.New("another pull is writing to it: wait for that one")
	}
	if err != nil {
		f.close()
		return nil, fmt.Errorf("folder %s: %w", dir, err)
	}
	return f, nil
}

func (f *folder) close() {
	f.lock.Close()
	_ = f.root.Close() // Nothing is written by that.
}

// forgetAllBut deletes the work files that these layers have no use for.
func (f *folder) forgetAllBut(layers []layer) error {
	keep := map[string]bool{lockFile: true}
	for _, l := range layers {
		keep[l.key()+partSuffix], keep[l.key()+listSuffix] = true, true
	}
	entries, err := fs.ReadDir(f.root.FS(), workFolder)
	for _, entry := range entries {
		if !keep[entry.Name()] || !entry.Type().IsRegular() {
			err = errors.Join(err, f.root.Remove(path.Join(workFolder, entry.Name())))
		}
	}
	return err
}

// has reports whether a file is there with the right content. It fails if something else has its name, and must not be replaced.
func (f *folder) has(ctx context.Context, wanted file) (bool, error) {
	info, err := f.root.Lstat(wanted.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("%w: choose an empty folder", err)
	}
	if algorithm, _, valid := reference.SplitDigest(wanted.Digest); valid && info.Mode().IsRegular() && info.Size() == wanted.Size {
		content, err := f.root.Open(wanted.Name)
		if err != nil {
			return false, err
		}
		defer content.Close()
		running := reference.NewHash(algorithm)
		if _, err := copyUntil(ctx, running, content); err != nil || reference.FormatDigest(algorithm, running) == wanted.Digest {
			return err == nil, err
		}
	}
	switch name := filepath.Join(f.root.Name(), wanted.Name); {
	case info.IsDir():
		return false, fmt.Errorf("%s is a folder: move it away, or choose another --to", name)
	case !f.overwrite:
		return false, fmt.Errorf("%s exists with other content: replace it with --overwrite, or choose another --to", name)
	}
	return false, nil
}

// place gives a part its name, durably.
func (f *folder) place(p *part, name string) error {
	if err := errors.Join(p.file.Sync(), p.file.Close()); err != nil {
		return errors.Join(err, f.discard(p)) // After a failed sync, reading it would not show what the disk has.
	}
	if err := f.root.MkdirAll(path.Dir(name), folderMode); err != nil {
		return errors.Join(err, f.discard(p))
	}
	if err := f.root.Rename(p.name, name); err != nil {
		return err
	}
	for range strings.Count(name, "/") + 1 {
		name = path.Dir(name)
		if err := durable.SyncFolder(filepath.Join(f.root.Name(), name)); err != nil {
			return err
		}
	}
	return nil
}

func (f *folder) discard(p *part) error {
	p.file.Close()
	return f.root.Remove(p.name)
}

// remember keeps the list of an archive's files, so that the next pull can check them without the archive.
func (f *folder) remember(l layer, files []file) error {
	list, err := json.Marshal(files)
	if err != nil {
		return err
	}
	return f.root.WriteFile(path.Join(workFolder, l.key()+listSuffix), list, fileMode)
}

// recall returns that list; nil if it is missing or damaged.
func (f *folder) recall(l layer) (files []file) {
	list, err := f.root.ReadFile(path.Join(workFolder, l.key()+listSuffix))
	if err != nil || json.Unmarshal(list, &files) != nil {
		return nil
	}
	return files
}

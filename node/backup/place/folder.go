package place

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/linux"
)

const (
	// WorkPrefix begins the names of folders in which a writer prepares files.
	WorkPrefix = ".state-"
	// newPrefix begins the name of a file until it is complete and durable.
	newPrefix = ".new-"
	lockFile  = ".lock"
)

// folder is a store in a folder of this machine.
type folder string

func (f folder) path(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

func (f folder) open(_ context.Context, name string) (io.ReadCloser, int64, error) {
	file, err := os.Open(f.path(name))
	if err != nil {
		return nil, 0, f.blame(err)
	}
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return nil, 0, err
	}
	return file, info.Size(), nil
}

func (f folder) stat(_ context.Context, name string) (File, error) {
	info, err := os.Stat(f.path(name))
	if err != nil {
		return File{}, f.blame(err)
	}
	return File{Name: name, Size: info.Size(), Modified: info.ModTime()}, nil
}

// blame marks a failure to get at a file as that file's own, if the folder works.
func (f folder) blame(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, listErr := os.ReadDir(string(f)); listErr != nil {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnreadable, err)
}

func (f folder) write(_ context.Context, name string, _ int64, content io.Reader) error {
	dir := filepath.Dir(f.path(name))
	if _, err := os.Stat(string(f)); err != nil { // It is not made here, since it may be a mount that is gone.
		return fmt.Errorf("check the folder's mount: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(dir, newPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // does nothing after the rename
	if err := errors.Join(copySynced(file, content), file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), f.path(name)); err != nil {
		return err
	}
	return durable.SyncFolder(dir)
}

// syncBytes is how much of a file is synced at a time. Gigabytes at once would hold up a node's log on the same disk.
const syncBytes = 16 << 20

func copySynced(file *os.File, content io.Reader) error {
	for {
		copied, err := io.Copy(file, io.LimitReader(content, syncBytes))
		if err != nil {
			return err
		}
		if err := file.Sync(); err != nil || copied < syncBytes {
			return err
		}
	}
}

func (f folder) top(context.Context) (files []File, err error) {
	entries, err := os.ReadDir(string(f))
	for _, entry := range entries {
		file := File{Name: entry.Name()}
		if info, err := entry.Info(); err == nil { // It may be gone by now.
			file.Modified = info.ModTime()
		}
		if entry.IsDir() {
			file.Name += "/"
		}
		files = append(files, file)
	}
	return files, err
}

func (f folder) walk(ctx context.Context, below string, visit func(name string) error) error {
	if _, err := os.Stat(f.path(below)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fs.WalkDir(os.DirFS(string(f)), below, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return errors.Join(err, ctx.Err())
		}
		return visit(name)
	})
}

func (f folder) remove(_ context.Context, name string) error { return os.RemoveAll(f.path(name)) }

func (f folder) keep(context.Context, File) error { return nil }

// sync covers the folders above those of blobs, which write syncs.
func (f folder) sync() error {
	entries, err := os.ReadDir(f.path(blobFolder))
	if errors.Is(err, fs.ErrNotExist) {
		return durable.SyncFolder(string(f))
	}
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, durable.SyncFolder(f.path(blobFolder+"/"+entry.Name())))
		}
	}
	return errors.Join(err, durable.SyncFolder(f.path(blobFolder)), durable.SyncFolder(string(f)))
}

func (f folder) tidy(ctx context.Context) error {
	files, err := f.top(ctx)
	for _, file := range files {
		if strings.HasPrefix(file.Name, WorkPrefix) || strings.HasPrefix(file.Name, newPrefix) {
			err = errors.Join(err, f.remove(ctx, file.Name))
		}
	}
	return err
}

func (f folder) close() {}

// folderLock belongs to whoever has locked lockFile. Some file systems lock only against the same machine, or lose locks, and a
// mount may go. So the writer also signs holderFile, and looks at it before each change.
type folderLock struct {
	file              *os.File
	holder, signature string
}

func (f folder) lock(context.Context) (Lock, error) {
	file, err := os.OpenFile(f.path(lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	l := &folderLock{file: file, holder: f.path(holderFile), signature: rand.Text()}
	switch err = linux.Lock(file); {
	case errors.Is(err, linux.ErrLocked):
		err = ErrBusy
	case err != nil:
		err = fmt.Errorf("lock %s: %w: mount it with support for locks", file.Name(), err)
	default:
		err = l.sign()
	}
	if err != nil {
		l.Release()
		return nil, err
	}
	return l, nil
}

// sign overwrites the last signature in place, which works on a full disk.
func (l *folderLock) sign() error {
	holder, err := os.OpenFile(l.holder, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	n, err := holder.WriteString(l.signature)
	return errors.Join(err, holder.Truncate(int64(n)), holder.Close())
}

func (l *folderLock) Check() error {
	found, err := os.ReadFile(l.holder)
	if err != nil {
		return fmt.Errorf("the folder went away during the backup: check its mount: %w", err)
	}
	if string(found) != l.signature {
		return errors.New("another node writes there at the same time, so locks don't work between machines: give each node a folder of its own, or set backup.to on one only")
	}
	return nil
}

func (l *folderLock) Release() { l.file.Close() }

// CheckOwner refuses root in the folder of another user's schedule.
func (p *Place) CheckOwner() error {
	if p.Folder == "" {
		return nil
	}
	info, err := os.Stat(filepath.Join(p.Folder, holderFile))
	if err != nil {
		return err
	}
	if owner := linux.Owner(info); os.Geteuid() == 0 && owner != 0 {
		return fmt.Errorf("a node makes its backups there, and could not read files of root: run this command with sudo -u '#%d', or use another folder", owner)
	}
	return nil
}

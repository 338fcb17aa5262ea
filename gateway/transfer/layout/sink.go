package layout

import (
	"archive/tar"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// sink is a folder or tar file to write to. A file is there whole or not at all.
type sink interface {
	// size fails with transfer.ErrMissing.
	size(name string) (int64, error)
	add(name string, size int64, open func() (io.ReadCloser, error)) error
	finish() error
}

// broken makes an error of writing end the copy.
func broken(err error) error {
	if err == nil {
		return nil
	}
	return transfer.Errorf(transfer.ErrBroken, "%v", err)
}

// breaking is a writer whose errors end the copy, unlike those of what is read for it.
type breaking struct{ io.Writer }

func (b breaking) Write(p []byte) (int, error) {
	n, err := b.Writer.Write(p)
	return n, broken(err)
}

// NewTar returns a Writer of a tar file. If a blob fails halfway, a new *os.File is cut back; with any other writer the copy ends.
func NewTar(to io.Writer) *Writer { return newWriter(&tarSink{to: to, sizes: map[string]int64{}}) }

type tarSink struct {
	mu    sync.Mutex
	to    io.Writer
	sizes map[string]int64
	// err says why the stream can't go on.
	err error
}

func (t *tarSink) size(name string) (int64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if size, found := t.sizes[name]; found {
		return size, nil
	}
	return 0, transfer.ErrMissing
}

func (t *tarSink) add(name string, size int64, open func() (io.ReadCloser, error)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, found := t.sizes[name]; found || t.err != nil {
		return t.err
	}
	content, err := open()
	if err != nil {
		return err
	}
	defer content.Close()
	if t.err = t.addFolder(path.Dir(name)); t.err != nil {
		return t.err
	}
	back := t.checkpoint()
	entry := tar.NewWriter(breaking{t.to})
	if err = entry.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: size}); err == nil {
		_, err = io.Copy(entry, content)
	}
	if err == nil {
		err = entry.Flush()
	}
	if err == nil {
		t.sizes[name] = size
	} else if !back() {
		t.err = broken(fmt.Errorf("%s: %w", name, err))
	}
	return cmp.Or(t.err, err)
}

// addFolder writes a folder's entry, once. Without it, skopeo and podman can unpack the file only as root.
func (t *tarSink) addFolder(name string) error {
	if _, found := t.sizes[name]; found || name == "." {
		return nil
	}
	if err := t.addFolder(path.Dir(name)); err != nil {
		return err
	}
	t.sizes[name] = 0
	return tar.NewWriter(breaking{t.to}).WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: 0o755})
}

// checkpoint returns a function that takes back what is written from now on, if it can.
func (t *tarSink) checkpoint() (back func() bool) {
	file, ok := t.to.(*os.File)
	if !ok {
		return func() bool { return false }
	}
	offset, unknown := file.Seek(0, io.SeekCurrent)
	return func() bool {
		_, err := file.Seek(offset, io.SeekStart)
		return unknown == nil && err == nil && file.Truncate(offset) == nil
	}
}

func (t *tarSink) finish() error { return tar.NewWriter(t.to).Close() }

// partialFolder has the files of a folder that are being written. While it exists, the layout is unfinished.
const partialFolder = ".partial"

// NewFolder returns a Writer of a folder that is new or empty, or in which a Writer was cut off: then its blobs stay.
func NewFolder(dir string) (*Writer, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, partialFolder)); err != nil && len(entries) > 0 {
		return nil, fmt.Errorf("folder %s is not empty: name a new one, or a file that ends with .tar", dir)
	}
	return newWriter(folderSink(dir)), os.MkdirAll(filepath.Join(dir, partialFolder), 0o777)
}

type folderSink string

func (f folderSink) path(parts ...string) string {
	return filepath.Join(string(f), filepath.Join(parts...))
}

func (f folderSink) size(name string) (int64, error) {
	return transfer.SizeOf(transfer.OpenFile(f.path(name)))
}

func (f folderSink) add(name string, _ int64, open func() (io.ReadCloser, error)) error {
	content, err := open()
	if err != nil {
		return err
	}
	defer content.Close()
	file, err := os.Create(f.path(partialFolder, rand.Text()))
	if err != nil {
		return broken(err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if _, err := io.Copy(breaking{file}, content); err != nil {
		return err
	}
	if err := errors.Join(file.Sync(), file.Close()); err != nil {
		return broken(err)
	}
	if err := os.MkdirAll(filepath.Dir(f.path(name)), 0o777); err != nil {
		return broken(err)
	}
	return broken(os.Rename(file.Name(), f.path(name)))
}

func (f folderSink) finish() error {
	err := filepath.WalkDir(f.path(v1.ImageBlobsDir), func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			return durable.SyncFolder(name)
		}
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(f.path(partialFolder)), durable.SyncFolder(f.path()), durable.SyncFolder(f.path("..")))
}

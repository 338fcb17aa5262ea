package cache

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// folder returns the folder of the pieces. Releases up to 0.2.0 kept whole blobs in the one above, and ignore it.
func (c *Cache) folder() string { return filepath.Join(c.cfg.Dir, "pieces") }

func (c *Cache) path(p *piece) string { return filepath.Join(c.folder(), p.name().String()) }

// fileName is what the name of a piece's file says.
type fileName struct {
	digest                    string
	blobBytes, offset, serial uint64
}

func (p *piece) name() fileName { return fileName{p.blob.digest, p.blob.size, p.offset, p.serial} }

func (n fileName) String() string {
	return fmt.Sprintf("%s.%d.%d.%d", strings.Replace(n.digest, ":", "-", 1), n.blobBytes, n.offset, n.serial)
}

func parseFileName(text string) (n fileName, ok bool) {
	digest, numbers, _ := strings.Cut(text, ".")
	n.digest = strings.Replace(digest, "-", ":", 1)
	_, err := fmt.Sscanf(numbers, "%d.%d.%d", &n.blobBytes, &n.offset, &n.serial)
	return n, err == nil && isDigest(n.digest) && n.offset < n.blobBytes && n.String() == text
}

// Load is Adapt for a new cache. It reads the folder even if the disk takes no writes, since that may have the last copy
// of a blob. It fails with fs.ErrNotExist if there is no folder yet.
func (c *Cache) Load() error {
	defer c.Adapt()
	c.adapting.Lock()
	defer c.adapting.Unlock()
	if !c.mustLoad {
		return nil
	}
	return c.load()
}

// load replaces the idle pieces by those in the folder, oldest first, and deletes all other files. It reads no content:
// that is checked when it is sent. The cache is paused meanwhile.
func (c *Cache) load() error {
	wholeBlobs, err := listFiles(c.cfg.Dir)
	if err != nil {
		return err
	}
	for _, file := range wholeBlobs {
		c.unlink(filepath.Join(c.cfg.Dir, file.name))
	}
	files, err := listFiles(c.folder())
	if err != nil {
		return err
	}
	for _, name := range c.index(files) {
		c.unlink(filepath.Join(c.folder(), name))
	}
	c.mustLoad = false
	return nil
}

// index replaces the idle pieces by those in some files, and returns the names of the files that it has no use for.
func (c *Cache) index(files []listedFile) (useless []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.idle.Len() > 0 {
		c.drop(oldest(&c.idle))
	}
	c.trash = nil // The files that are still there are adopted or deleted below.
	for i, file := range files {
		files[i] = listedFile{} // The names take half as much memory as the index.
		if !c.adopt(file) {
			useless = append(useless, file.name)
		}
	}
	return useless
}

// adopt adds the piece in a file, unless the file is unfinished, a duplicate or no piece at all. The caller holds the
// lock.
func (c *Cache) adopt(file listedFile) bool {
	n, ok := parseFileName(file.name)
	if !ok {
		return false
	}
	c.serial = max(c.serial, n.serial)
	if p, _ := c.held(n.digest, n.offset); p != nil && p.name() == n { // It is in use.
		return true
	}
	if n.offset%c.pieceBytes != 0 || file.size != fileBytes(min(c.pieceBytes, n.blobBytes-n.offset)) {
		return false
	}
	b := c.blobOf(n.digest, n.blobBytes)
	if b.size != n.blobBytes || b.pieces[n.offset] != nil {
		return false
	}
	p := c.add(b, n.offset, n.serial)
	b.complete += p.size
	c.release(p)
	return true
}

// listBatch is how many entries of a folder are read at a time. A large cache has hundreds of thousands.
const listBatch = 1024

type listedFile struct {
	name     string
	size     uint64
	modified int64
}

// listFiles returns the regular files in a folder, oldest first.
func listFiles(dir string) (files []listedFile, err error) {
	folder, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	for err == nil {
		var entries []fs.DirEntry
		entries, err = folder.ReadDir(listBatch)
		for _, entry := range entries {
			if info, err := entry.Info(); err == nil && info.Mode().IsRegular() {
				files = append(files, listedFile{entry.Name(), uint64(info.Size()), info.ModTime().UnixNano()})
			}
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	slices.SortFunc(files, func(a, b listedFile) int { return cmp.Compare(a.modified, b.modified) })
	return files, nil
}

// emptyTrash deletes the files of dropped pieces.
func (c *Cache) emptyTrash() {
	c.mu.Lock()
	trash := c.trash
	c.trash = nil
	c.mu.Unlock()
	for _, p := range trash {
		c.unlink(c.path(p))
	}
}

// unlink reports whether a file is gone.
func (c *Cache) unlink(path string) bool {
	err := os.Remove(path)
	if err == nil {
		return true
	}
	if _, err := os.Stat(c.folder()); err != nil {
		c.missedFolder.Store(true)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		c.cfg.Logger.Warn().Err(err).Msg("cannot delete a file of the cache")
		return false
	}
	return true
}

// Package place is where backups are kept: a folder or a prefix in an S3 bucket, plain or encrypted. It stores named files, each
// whole or not at all, and knows nothing of what is in them.
package place

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/flow"
)

// Config says where a place is, and how to get in.
type Config struct {
	// Location is a folder, or s3://BUCKET/PREFIX.
	Location string
	// KeyFile has the key of an encrypted place; empty for a plain one.
	KeyFile string
	S3      S3Config
	// At, if set, reads a bucket with versioning as it was at that time. Such a place is not for writing.
	At time.Time
	// Network makes the connections to a bucket.
	Network dial.Network
	// Watchdog, unless it is nil, learns of each byte that moves, and each file that is visited.
	Watchdog *flow.Watchdog
}

// Errors of a place. A file that is missing is fs.ErrNotExist.
var (
	// ErrWrite says that the place can't be written, so that going on is pointless.
	ErrWrite = errors.New("write backup")
	// ErrUnreachable says that the place does not answer, or refuses access.
	ErrUnreachable = errors.New("S3")
	// ErrUnreadable says that one file can't be read in a place that works.
	ErrUnreadable = errors.New("the backup can be listed, but this file can't be read")
	// ErrRetained says that object lock protects a file.
	ErrRetained = errors.New("object lock protects it")
	// ErrBusy says that the place has a writer.
	ErrBusy = errors.New("another backup is being written there: try again when it is done; in a bucket, one that was killed counts for 3 minutes")
)

// File describes a file of a place.
type File struct {
	// Name has slashes between its folders.
	Name string
	// Size is that of its content, without encryption.
	Size     int64
	Modified time.Time
	// retainedUntil and retention are those of object lock; held is its legal hold.
	retainedUntil time.Time
	retention     string
	held          bool
	// mayBeArchived says that only a download tells whether it can be read.
	mayBeArchived bool
}

// Retained reports whether object lock protects a file that Stat has described.
func (f File) Retained() bool { return f.held || f.retainedUntil.After(time.Now()) }

// Lock is the right to change a place from which a schedule removes files.
type Lock interface {
	// Check fails unless the place is still the one that was locked, and has had no other writer.
	Check() error
	Release()
}

// store has the bytes of a place. Its methods may be called concurrently.
type store interface {
	open(ctx context.Context, name string) (content io.ReadCloser, size int64, err error)
	stat(ctx context.Context, name string) (File, error)
	// write stores nothing unless content ends without an error. Once it returns, the file is durable.
	write(ctx context.Context, name string, size int64, content io.Reader) error
	// top lists the files and folders at the top, the latter with a slash at their end.
	top(ctx context.Context) ([]File, error)
	// walk visits the names of all files below a folder.
	walk(ctx context.Context, folder string, visit func(name string) error) error
	remove(ctx context.Context, name string) error
	// keep protects a file for as long as one that is written now.
	keep(ctx context.Context, file File) error
	// sync makes removals, and new folders, durable.
	sync() error
	// tidy removes what killed writers have left. It needs the lock.
	tidy(ctx context.Context) error
	lock(ctx context.Context) (Lock, error)
	close()
}

// Place has backups. It is safe for concurrent use.
type Place struct {
	// Folder is empty unless the place is a folder of this machine.
	Folder string
	store  store
	// key is nil for a plain place.
	key      *key
	watchdog *flow.Watchdog
}

// IsS3 reports whether a location is in a bucket.
func IsS3(location string) bool { return strings.HasPrefix(strings.ToLower(location), s3Scheme) }

// Open reads the files that cfg names. It does not touch the place itself.
func Open(cfg Config) (p *Place, err error) {
	p = &Place{watchdog: cfg.Watchdog}
	if cfg.KeyFile != "" {
		if p.key, err = readKey(cfg.KeyFile); err != nil {
			return nil, err
		}
	}
	switch scheme, _, isURL := strings.Cut(cfg.Location, "://"); {
	case IsS3(cfg.Location):
		if p.store, err = openBucket(cfg.Location, cfg.S3, cfg.At, cfg.Network, cfg.Watchdog); err != nil {
			return nil, err
		}
	case isURL && !strings.Contains(scheme, "/"), strings.HasPrefix(strings.ToLower(cfg.Location), "s3:"):
		return nil, errors.New("backups are kept in a folder or at s3://BUCKET/PREFIX; the URL of the S3 server is given apart, as its endpoint")
	case !cfg.At.IsZero():
		return nil, errors.New("only a bucket with versioning can be read as it was earlier: leave out --at, and name an older metadata file in the folder")
	default:
		p.Folder, p.store = cfg.Location, folder(cfg.Location)
	}
	return p, nil
}

// Close closes the connections that are not in use.
func (p *Place) Close() { p.store.close() }

// IsPlainFolder reports whether files can be prepared in the place itself.
func (p *Place) IsPlainFolder() bool { return p.Folder != "" && p.key == nil }

// Read opens a file. Reading an encrypted one fails where it was changed or cut short.
func (p *Place) Read(ctx context.Context, name string) (content io.ReadCloser, size int64, err error) {
	content, size, err = p.store.open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	content = &watchedReader{ReadCloser: content, watchdog: p.watchdog}
	if p.key == nil {
		return content, size, nil
	}
	return p.key.decrypt(name, content, size)
}

// Stat describes a file.
func (p *Place) Stat(ctx context.Context, name string) (File, error) {
	p.watchdog.NoteProgress()
	file, err := p.store.stat(ctx, name)
	if p.key != nil {
		file.Size = p.key.plainSize(file.Size)
	}
	return file, err
}

// CheckAvailable fails if a file that Stat has described was moved to an archive, where a restore can't read it.
func (p *Place) CheckAvailable(ctx context.Context, file File) error {
	if !file.mayBeArchived {
		return nil
	}
	content, _, err := p.store.open(ctx, file.Name)
	if err != nil {
		return err
	}
	return content.Close()
}

// Write replaces a file by content of this size, or leaves it as it is. An error of content is returned as it is, and any other
// wraps ErrWrite.
func (p *Place) Write(ctx context.Context, name string, size int64, content io.Reader) (err error) {
	source := &watchedReader{ReadCloser: io.NopCloser(content), watchdog: p.watchdog}
	if content = source; p.key != nil {
		content, size, err = p.key.encrypt(name, source, size)
	}
	if err == nil {
		err = p.store.write(ctx, name, size, content)
	}
	if source.err != nil {
		return source.err
	}
	return failedWrite(err)
}

func failedWrite(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrWrite, err)
}

// watchedReader notes progress, and remembers why reading has failed.
type watchedReader struct {
	io.ReadCloser
	watchdog *flow.Watchdog
	err      error
}

func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.ReadCloser.Read(p)
	w.watchdog.NoteProgress()
	if err != nil && err != io.EOF { // Only this very error is an end.
		w.err = err
	}
	return n, err
}

// Top lists the files and folders at the top, by name. The names of folders end with a slash, and sizes are not told.
func (p *Place) Top(ctx context.Context) ([]File, error) { return p.store.top(ctx) }

// Remove removes a file. Error: ErrRetained.
func (p *Place) Remove(ctx context.Context, name string) error { return p.store.remove(ctx, name) }

// Keep extends the object lock of a file that Stat has described, as if it were written now.
func (p *Place) Keep(ctx context.Context, file File) error {
	return failedWrite(p.store.keep(ctx, file))
}

// Sync makes removals, and the folders of new files, durable.
func (p *Place) Sync() error { return failedWrite(p.store.sync()) }

// Tidy removes what killed writers have left. The caller must hold the lock.
func (p *Place) Tidy(ctx context.Context) error { return p.store.tidy(ctx) }

// Lock does not wait. Error: ErrBusy.
func (p *Place) Lock(ctx context.Context) (Lock, error) { return p.store.lock(ctx) }

// holderFile is there once the place has been locked.
const holderFile = ".holder"

// IsScheduled reports whether the place has ever been locked, as only a schedule does first.
func (p *Place) IsScheduled(ctx context.Context) (bool, error) { return p.Has(ctx, holderFile) }

// Has reports whether a file is there, readable or not.
func (p *Place) Has(ctx context.Context, name string) (bool, error) {
	_, err := p.store.stat(ctx, name)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if errors.Is(err, ErrUnreadable) {
		return true, nil
	}
	return err == nil, err
}

const blobFolder = "blobs"

var (
	plainBlobName     = regexp.MustCompile(`^blobs/[^/.]+/([^/.]{2})/([^/.]{2})[^/.]*$`)
	encryptedBlobName = regexp.MustCompile(`^blobs/([0-9a-f]{2})/([0-9a-f]{2})[0-9a-f]{62}$`)
)

// BlobName returns the name of a blob's file. In an encrypted place it does not reveal the digest.
func (p *Place) BlobName(digest string) (string, error) {
	algorithm, hex, ok := strings.Cut(digest, ":")
	if !ok || len(hex) < 2 || strings.ContainsAny(digest, "/.") {
		return "", fmt.Errorf("digest %q is not a valid file name", digest)
	}
	if p.key != nil {
		hidden := p.key.hide(digest)
		return blobFolder + "/" + hidden[:2] + "/" + hidden, nil
	}
	return blobFolder + "/" + algorithm + "/" + hex[:2] + "/" + hex, nil
}

// EachBlob visits the names of all blobs' files, and of halves of them. It leaves out files that no backup has made.
func (p *Place) EachBlob(ctx context.Context, visit func(name string) error) error {
	form := plainBlobName
	if p.key != nil {
		form = encryptedBlobName
	}
	return p.store.walk(ctx, blobFolder, func(name string) error {
		p.watchdog.NoteProgress()
		if parts := form.FindStringSubmatch(name); parts != nil && parts[1] == parts[2] || strings.Contains(name, "/"+newPrefix) {
			return visit(name)
		}
		return nil
	})
}

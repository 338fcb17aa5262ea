package place

import (
	"bytes"
	"context"
	"crypto/fips140"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// partBytes is how much of a file is in memory and sent at a time, unless that would take more than maxParts.
	partBytes = 16 << 20
	maxParts  = 10_000
	// cleanUpTimeout bounds a request that tidies up after a failure or an interruption.
	cleanUpTimeout = 2 * time.Second
)

// bucket is a store below a prefix in an S3 bucket.
type bucket struct {
	client    *minio.Core
	transport *http.Transport
	// prefix is empty, or ends with a slash.
	name, prefix string
	// at is Config.At.
	at time.Time
	// partBytes is the constant, less in tests.
	partBytes int64
	// answered is set once the server has answered anything.
	answered atomic.Bool

	mu sync.Mutex
	// retention is nil until it has been read.
	retention *defaultRetention
}

func (b *bucket) close() { b.transport.CloseIdleConnections() }

// sync has nothing to do: what S3 has acknowledged is durable.
func (b *bucket) sync() error { return nil }

// write sends parts from memory, so that a request can be repeated without the source, and the last one only after the source has
// ended well. Each has its MD5, which object lock requires.
func (b *bucket) write(ctx context.Context, name string, size int64, content io.Reader) error {
	parts := partReader{content, make([]byte, min(size, max(b.partBytes, size/maxParts+1))), size}
	if size > int64(len(parts.buffer)) {
		return b.writeInParts(ctx, name, &parts)
	}
	part, sum, err := parts.next()
	if err != nil {
		return err
	}
	return b.retry(ctx, "write "+name, func() error {
		_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(part), size, sum, "", minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
}

// partReader cuts content of a known size into parts.
type partReader struct {
	content io.Reader
	buffer  []byte
	left    int64
}

func (r *partReader) next() (part []byte, md5Base64 string, err error) {
	part = r.buffer[:min(r.left, int64(len(r.buffer)))]
	if _, err := io.ReadFull(r.content, part); err != nil {
		return nil, "", fmt.Errorf("the content ends early: %w", err)
	}
	if r.left -= int64(len(part)); r.left == 0 {
		if more, err := io.Copy(io.Discard, r.content); err != nil || more > 0 {
			return nil, "", errors.Join(errors.New("the content does not end where it should"), err)
		}
	}
	var sum [md5.Size]byte
	fips140.WithoutEnforcement(func() { sum = md5.Sum(part) }) // It is a checksum, and protects from no attacker.
	return part, base64.StdEncoding.EncodeToString(sum[:]), nil
}

func (b *bucket) writeInParts(ctx context.Context, name string, parts *partReader) (err error) {
	object, size, upload := b.prefix+name, parts.left, ""
	_ = b.client.RemoveIncompleteUpload(ctx, b.name, object) // of a killed writer; they only take space
	err = b.retry(ctx, "write "+name, func() (err error) {
		upload, err = b.client.NewMultipartUpload(ctx, b.name, object, minio.PutObjectOptions{})
		return err
	})
	var sent []minio.CompletePart
	for err == nil && parts.left > 0 {
		var part minio.CompletePart
		part, err = b.writePart(ctx, name, upload, len(sent)+1, parts)
		sent = append(sent, part)
	}
	if err == nil {
		err = b.complete(ctx, name, upload, sent, size)
	}
	if err != nil && upload != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
		defer cancel()
		_ = b.client.AbortMultipartUpload(ctx, b.name, object, upload) // or else the next writer does it
	}
	return err
}

func (b *bucket) writePart(ctx context.Context, name, upload string, number int, parts *partReader) (sent minio.CompletePart, err error) {
	part, sum, err := parts.next()
	if err != nil {
		return sent, err
	}
	err = b.retry(ctx, "write "+name, func() error {
		options := minio.PutObjectPartOptions{Md5Base64: sum, DisableContentSha256: true}
		stored, err := b.client.PutObjectPart(ctx, b.name, b.prefix+name, upload, number, bytes.NewReader(part), int64(len(part)), options)
		sent = minio.CompletePart{PartNumber: number, ETag: stored.ETag}
		return err
	})
	return sent, err
}

// complete ends an upload. If the answer to that is lost, the upload is unknown the next time, and a new object is there.
func (b *bucket) complete(ctx context.Context, name, upload string, parts []minio.CompletePart, size int64) error {
	replaced, err := b.stat(ctx, name) // A damaged blob has the same size.
	if errors.Is(err, ErrUnreachable) {
		return err
	}
	err = b.retry(ctx, "write "+name, func() error {
		_, err := b.client.CompleteMultipartUpload(ctx, b.name, b.prefix+name, upload, parts, minio.PutObjectOptions{})
		return err
	})
	if answerOf(err).Code == minio.NoSuchUpload {
		if file, statErr := b.stat(ctx, name); statErr == nil && file.Size == size && !file.Modified.Equal(replaced.Modified) {
			return nil
		}
	}
	return err
}

// list visits the objects below a folder, page by page. After a failure it goes on behind the last one.
func (b *bucket) list(ctx context.Context, folder string, deep bool, visit func(File) error) (visitErr error) {
	options := minio.ListObjectsOptions{Prefix: b.prefix + folder, Recursive: deep}
	for done := false; !done && visitErr == nil; {
		err := b.retry(ctx, "list "+b.prefix+folder, func() error {
			from := options.StartAfter
			for object := range b.client.ListObjectsIter(ctx, b.name, options) {
				if object.Err != nil && options.StartAfter != from {
					return nil // It has come further, so it gets new patience.
				} else if object.Err != nil {
					return object.Err
				}
				if visitErr = visit(File{Name: strings.TrimPrefix(object.Key, b.prefix), Modified: object.LastModified}); visitErr != nil {
					return nil
				}
				if deep { // Otherwise a page has its folders behind its files.
					options.StartAfter = object.Key
				}
			}
			done = true
			return nil
		})
		if err != nil {
			return err
		}
	}
	return visitErr
}

// listAll returns what is right in a folder, by name.
func (b *bucket) listAll(ctx context.Context, folder string) (files []File, err error) {
	err = b.list(ctx, folder, false, func(file File) error {
		if file.Name != folder { // Consoles make an object for an empty folder.
			files = append(files, file)
		}
		return nil
	})
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(files, func(a, b File) bool { return a.Name == b.Name }), err
}

func (b *bucket) top(ctx context.Context) ([]File, error) {
	if !b.at.IsZero() {
		return b.earlierTop(ctx)
	}
	return b.listAll(ctx, "")
}

func (b *bucket) walk(ctx context.Context, folder string, visit func(name string) error) error {
	return b.list(ctx, folder+"/", true, func(file File) error { return visit(file.Name) })
}

// remove leaves a locked object alone: a delete marker would hide it from the restores that the lock is for.
func (b *bucket) remove(ctx context.Context, name string) error {
	switch file, err := b.stat(ctx, name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case file.Retained():
		return fmt.Errorf("remove %s: %w", name, ErrRetained)
	}
	return b.retry(ctx, "remove "+name, func() error { return b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}) })
}

// tidy aborts the uploads of blobs that were never completed. They only take space, so a server that refuses that is no fault.
func (b *bucket) tidy(ctx context.Context) error {
	for upload := range b.client.ListIncompleteUploads(ctx, b.name, b.prefix+blobFolder+"/", true) {
		if upload.Err == nil {
			_ = b.client.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID)
		}
	}
	return ctx.Err()
}

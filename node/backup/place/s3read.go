package place

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// maxBreaks is how often in a row a download may break without having brought a byte.
	maxBreaks = 8
	// maxObjectFailures is how often in a row a server that works may fail on one object.
	maxObjectFailures = 4
)

// archiveClasses are the storage classes whose objects may have to be retrieved before they can be read.
var archiveClasses = []string{"GLACIER", "DEEP_ARCHIVE", "INTELLIGENT_TIERING"}

func (b *bucket) stat(ctx context.Context, name string) (File, error) {
	version, err := b.version(ctx, name)
	if err != nil {
		return File{}, err
	}
	var info minio.ObjectInfo
	err = b.askForObject(ctx, "look at", name, func() (err error) {
		info, err = b.client.StatObject(ctx, b.name, b.prefix+name, minio.StatObjectOptions{VersionID: version})
		return err
	})
	if err != nil {
		return File{}, err
	}
	file := File{
		Name:          name,
		Modified:      info.LastModified,
		retention:     info.Metadata.Get("X-Amz-Object-Lock-Mode"),
		held:          info.Metadata.Get("X-Amz-Object-Lock-Legal-Hold") == "ON",
		mayBeArchived: slices.Contains(archiveClasses, info.Metadata.Get("X-Amz-Storage-Class")),
	}
	if file.Size, err = b.sizeOf(ctx, name, info); err != nil {
		return File{}, err
	}
	if file.retainedUntil, err = time.Parse(time.RFC3339, info.Metadata.Get("X-Amz-Object-Lock-Retain-Until-Date")); err != nil {
		file.retainedUntil, err = b.retainedByDefault(ctx, info.LastModified)
	}
	return file, err
}

// sizeOf takes an object's size from a listing if the answer had none, as behind a proxy that sends chunks.
func (b *bucket) sizeOf(ctx context.Context, name string, answer minio.ObjectInfo) (int64, error) {
	if answer.Size >= 0 {
		return answer.Size, nil
	}
	listed, err := b.find(ctx, name, b.at)
	return listed.Size, err
}

func (b *bucket) open(ctx context.Context, name string) (_ io.ReadCloser, size int64, err error) {
	d := &download{ctx: ctx, bucket: b, name: name}
	if d.version, err = b.version(ctx, name); err != nil {
		return nil, 0, err
	}
	answer, err := d.connect()
	if err != nil {
		return nil, 0, err
	}
	d.etag = answer.ETag
	if d.size, err = b.sizeOf(ctx, name, answer); err != nil {
		return nil, 0, errors.Join(err, d.Close())
	}
	return d, d.size, nil
}

// download reads an object. After a break it goes on where it was.
type download struct {
	ctx                 context.Context
	bucket              *bucket
	name, version, etag string
	size, offset        int64
	// body is nil after a break.
	body io.ReadCloser
}

func (d *download) connect() (answer minio.ObjectInfo, err error) {
	options := minio.GetObjectOptions{VersionID: d.version}
	if d.offset > 0 {
		_ = options.SetRange(d.offset, 0) // Every offset is valid.
		_ = options.SetMatchETag(d.etag)  // Without an ETag, the content's checksum shows a change.
	}
	b := d.bucket
	err = b.askForObject(d.ctx, "read", d.name, func() error {
		body, info, header, err := b.client.GetObject(d.ctx, b.name, b.prefix+d.name, options)
		if err != nil {
			return err
		}
		if header.Get("Content-Range") == "" { // HTTP allows a server to ignore the range.
			if _, err := io.CopyN(io.Discard, body, d.offset); err != nil {
				return errors.Join(err, body.Close())
			}
		}
		d.body, answer = body, info
		return nil
	})
	return answer, err
}

func (d *download) Read(p []byte) (int, error) {
	for breaks := 1; d.offset < d.size; breaks++ {
		if d.body == nil {
			if _, err := d.connect(); err != nil {
				return 0, err
			}
		}
		n, err := d.body.Read(p)
		if d.offset += int64(n); err != nil {
			_ = d.Close() // only read
		}
		switch {
		case n > 0 || err == nil:
			return n, nil
		case breaks < maxBreaks:
		case d.bucket.works(d.ctx):
			return 0, fmt.Errorf("read %s: %w", d.name, unreadable(err))
		default:
			return 0, errors.Join(d.ctx.Err(), d.bucket.explain("read "+d.name, err))
		}
	}
	return 0, io.EOF
}

func (d *download) Close() error {
	if d.body != nil {
		d.body.Close()
		d.body = nil
	}
	return nil
}

// askForObject is retry for a request that reads one object. No status tells an object's fault from the server's: 403 may mean a wrong
// access key or an archived object, and 500 a failing server or one bad sector. So a failure is the object's if the server works otherwise.
func (b *bucket) askForObject(ctx context.Context, verb, name string, request func() error) error {
	failures := 0
	return b.retry(ctx, verb+" "+name, func() error {
		err := request()
		if err == nil || isMissing(err) || isOverload(err) || !b.works(ctx) {
			failures = 0
			return err
		}
		if failures++; failures < maxObjectFailures && isTransient(err) {
			return err
		}
		if answerOf(err).StatusCode == http.StatusForbidden && b.lacks(ctx, name) {
			return minio.ErrorResponse{Code: minio.NoSuchKey, StatusCode: http.StatusNotFound}
		}
		return unreadable(err)
	})
}

// lacks reports whether a listing shows that an object is missing. A key that may list only its prefix gets 403 for such an object.
func (b *bucket) lacks(ctx context.Context, name string) bool {
	_, err := b.find(ctx, name, b.at)
	return errors.Is(err, fs.ErrNotExist)
}

// works reports whether the server lists the place for this access key.
func (b *bucket) works(ctx context.Context) bool {
	next, stop := iter.Pull(b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}))
	defer stop()
	if first, _ := next(); first.Err != nil {
		return false
	}
	b.answered.Store(true)
	return ctx.Err() == nil
}

func isMissing(err error) bool {
	code := answerOf(err).Code
	return code == minio.NoSuchKey || code == minio.NoSuchVersion
}

// isOverload reports whether a server, or a proxy in front of it, asks for patience.
func isOverload(err error) bool {
	answer := answerOf(err)
	if answer.Code == "SlowDownRead" { // MinIO has too few shards of the object.
		return false
	}
	return isTransient(err) && answer.StatusCode != 0 && answer.StatusCode != http.StatusInternalServerError
}

// unreadable keeps only the text of the cause, so that the request is not repeated.
func unreadable(cause error) error {
	advice := "check the server's disks and its log"
	switch answer := answerOf(cause); {
	case answer.Code == "InvalidObjectState":
		advice = "retrieve it from its archive class, and let no lifecycle rule archive backups"
	case answer.StatusCode/100 == 4:
		advice = "check that s3:GetObject is allowed for it, and that the server can decrypt it"
	}
	return fmt.Errorf("%w: %s (%s)", ErrUnreadable, cause.Error(), advice)
}

package place

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// Object lock protects versions, not names: whoever may write can still hide an object behind a delete marker or a newer version.
// Each file's version is looked up when it is read, so memory does not grow with the bucket.

// endOfTime is later than every version, whatever the server's clock says.
var endOfTime = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// version returns the id of the version to read; empty for the current one.
func (b *bucket) version(ctx context.Context, name string) (string, error) {
	if b.at.IsZero() {
		return "", nil
	}
	found, err := b.find(ctx, name, b.at)
	return found.VersionID, err
}

// find returns the last version that was written up to a time, or the current object for the zero time. It ignores delete markers,
// so a time in the middle of a deletion loses nothing. If all versions are later it returns the first, because some servers date a
// version by when it was replaced. Error: fs.ErrNotExist.
func (b *bucket) find(ctx context.Context, name string, at time.Time) (minio.ObjectInfo, error) {
	var last, first minio.ObjectInfo
	err := b.eachVersion(ctx, name, !at.IsZero(), func(version minio.ObjectInfo) {
		if version.Key != b.prefix+name || version.IsDeleteMarker {
			return
		}
		first = version
		if isUpTo(version, at) && version.LastModified.After(last.LastModified) {
			last = version
		}
	})
	switch {
	case err != nil || last.Key != "":
		return last, err
	case first.Key == "":
		return first, fmt.Errorf("find %s: %w", name, fs.ErrNotExist)
	}
	return first, nil
}

func isUpTo(version minio.ObjectInfo, at time.Time) bool {
	return !version.LastModified.Truncate(time.Second).After(at)
}

// earlierTop lists the files at the top that were written up to the bucket's time, and of which find gets a version.
func (b *bucket) earlierTop(ctx context.Context) (files []File, err error) {
	written, readable := map[string]time.Time{}, map[string]bool{}
	err = b.eachVersion(ctx, "", true, func(version minio.ObjectInfo) {
		if isUpTo(version, b.at) {
			written[version.Key] = version.LastModified
		}
		if !version.IsDeleteMarker {
			readable[version.Key] = true
		}
	})
	for _, key := range slices.Sorted(maps.Keys(written)) {
		if readable[key] {
			files = append(files, File{Name: strings.TrimPrefix(key, b.prefix), Modified: written[key]})
		}
	}
	return files, err
}

// eachVersion visits the objects whose names have a beginning, or all their versions, newest first. After a failure it begins again.
func (b *bucket) eachVersion(ctx context.Context, beginning string, all bool, visit func(minio.ObjectInfo)) error {
	options := minio.ListObjectsOptions{Prefix: b.prefix + beginning, WithVersions: all}
	return b.retry(ctx, "list the versions of "+options.Prefix, func() error {
		for version := range b.client.ListObjectsIter(ctx, b.name, options) {
			if version.Err != nil {
				return version.Err
			}
			visit(version)
		}
		return nil
	})
}

// LastWritten returns the time of a file's last version, also behind a delete marker. Error: fs.ErrNotExist, always so for a folder.
func (p *Place) LastWritten(ctx context.Context, name string) (time.Time, error) {
	b, isBucket := p.store.(*bucket)
	if !isBucket {
		return time.Time{}, fs.ErrNotExist
	}
	version, err := b.find(ctx, name, endOfTime)
	return version.LastModified, err
}

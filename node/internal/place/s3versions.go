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
// so a time in the middle of a deletion loses nothing. Error: fs.ErrNotExist.
func (b *bucket) find(ctx context.Context, name string, at time.Time) (found minio.ObjectInfo, err error) {
	err = b.eachVersion(ctx, name, at, func(version minio.ObjectInfo) {
		if version.Key == b.prefix+name && !version.IsDeleteMarker && supersedes(version, found) {
			found = version
		}
	})
	if err == nil && found.Key == "" {
		err = fmt.Errorf("find %s: %w", name, fs.ErrNotExist)
	}
	return found, err
}

// earlierTop lists the files that were at the top at the bucket's time.
func (b *bucket) earlierTop(ctx context.Context) (files []File, err error) {
	last := map[string]minio.ObjectInfo{}
	err = b.eachVersion(ctx, "", b.at, func(version minio.ObjectInfo) {
		if supersedes(version, last[version.Key]) {
			last[version.Key] = version
		}
	})
	for _, key := range slices.Sorted(maps.Keys(last)) {
		if !last[key].IsDeleteMarker {
			files = append(files, File{Name: strings.TrimPrefix(key, b.prefix), Modified: last[key].LastModified})
		}
	}
	return files, err
}

// supersedes compares a version with one that was listed before it. Times may be whole seconds, and servers list the newest first.
func supersedes(version, listed minio.ObjectInfo) bool {
	if version.LastModified.Equal(listed.LastModified) {
		return listed.Key == "" || listed.IsDeleteMarker
	}
	return version.LastModified.After(listed.LastModified)
}

// eachVersion visits the versions up to a time whose names have a beginning, or the current objects for the zero time. It may
// visit one twice.
func (b *bucket) eachVersion(ctx context.Context, beginning string, at time.Time, visit func(minio.ObjectInfo)) error {
	options := minio.ListObjectsOptions{Prefix: b.prefix + beginning, WithVersions: !at.IsZero()}
	return b.retry(ctx, "list the versions of "+options.Prefix, func() error {
		for version := range b.client.ListObjectsIter(ctx, b.name, options) {
			if version.Err != nil {
				return version.Err
			}
			if at.IsZero() || !version.LastModified.Truncate(time.Second).After(at) {
				visit(version)
			}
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

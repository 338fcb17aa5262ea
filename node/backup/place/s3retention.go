package place

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

// A bucket with object lock protects each new object for its default retention. A backup also needs the blobs that it takes over
// from earlier ones, so their locks are extended to the same time.

// defaultRetention is what a bucket gives to new objects. The zero value is none.
type defaultRetention struct {
	mode        minio.RetentionMode
	years, days int
	// denied is why it is not known.
	denied error
}

// defaultRetention asks the server once.
func (b *bucket) defaultRetention(ctx context.Context) (*defaultRetention, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.retention != nil {
		return b.retention, nil
	}
	found := &defaultRetention{}
	err := b.retry(ctx, "read the bucket's object lock configuration", func() error {
		_, mode, count, unit, err := b.client.GetObjectLockConfig(ctx, b.name)
		if err != nil || mode == nil || count == nil || unit == nil {
			return err
		}
		if found.mode, found.days = *mode, int(*count); *unit == minio.Years {
			found.years, found.days = found.days, 0
		}
		return nil
	})
	switch answerOf(err).StatusCode {
	case http.StatusForbidden:
		found.denied = err
	case http.StatusNotFound, http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusNotImplemented: // It has no object lock.
	default:
		if err != nil {
			return nil, err
		}
	}
	b.retention = found
	return found, nil
}

// retainedByDefault returns until when the bucket protects an object that was written at a time; zero if it does not. Some servers
// show only the locks that were set for an object itself.
func (b *bucket) retainedByDefault(ctx context.Context, written time.Time) (time.Time, error) {
	retention, err := b.defaultRetention(ctx)
	if err != nil || retention.mode == "" {
		return time.Time{}, err
	}
	return written.AddDate(retention.years, 0, retention.days), nil
}

func (b *bucket) keep(ctx context.Context, file File) error {
	retention, err := b.defaultRetention(ctx)
	switch {
	case err != nil:
		return err
	case retention.denied != nil && !file.retainedUntil.IsZero():
		return fmt.Errorf("%s has a lock that must be extended, which needs s3:GetBucketObjectLockConfiguration: %w", file.Name, retention.denied)
	}
	until, mode := time.Now().UTC().AddDate(retention.years, 0, retention.days).Truncate(time.Second), retention.mode
	if mode == "" || !until.After(file.retainedUntil) {
		return nil
	}
	if own := minio.RetentionMode(file.retention); file.Retained() && own.IsValid() { // A lock can be extended, but not changed.
		mode = own
	}
	return b.retry(ctx, "extend the lock of "+file.Name, func() error {
		return b.client.PutObjectRetention(ctx, b.name, b.prefix+file.Name, minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until})
	})
}

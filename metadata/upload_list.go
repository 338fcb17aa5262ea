package metadata

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// LocalUploads returns the unfinished uploads in a scope that this node's state has, the longest idle first. They come without
// extents and hash states.
func (s *Store) LocalUploads(ctx context.Context, scope string) ([]*proto.Upload, error) {
	return s.uploadsIdleSince(ctx, scope, math.MaxInt64)
}

func (s *Store) uploadsIdleSince(ctx context.Context, scope string, unixMS int64) (uploads []*proto.Upload, err error) {
	within := scopeOf(scope)
	seen := map[string]bool{} // One that gets a chunk meanwhile comes again.
	err = s.eachRecord(ctx, bucketUploadsByTime, []byte(uploadOpen), func(v view, key string, _ []byte) error {
		updated, id, err := splitTimeKey([]byte(key))
		if err != nil {
			return err
		}
		if updated >= unixMS {
			return errStop
		}
		var record proto.UploadRecord
		if err := v.MustRecord(bucketUploads, keyOf(id), &record); err != nil || seen[id] || !inScope(within, record.GetRepository()) {
			return err
		}
		seen[id] = true
		uploads = append(uploads, &proto.Upload{
			Id: id, Repository: record.GetRepository(), Size: record.GetSize(), Owner: record.GetOwner(),
			CreatedUnixMs: record.GetCreatedUnixMs(), UpdatedUnixMs: updated,
		})
		return nil
	})
	return uploads, err
}

// UploadBytes returns what unfinished uploads hold in a scope, and in each scope below it that has any. It reads this node's state.
func (s *Store) UploadBytes(ctx context.Context, scope string) (map[string]uint64, error) {
	uploads, err := s.LocalUploads(ctx, scope)
	held := map[string]uint64{}
	for _, upload := range uploads {
		for _, in := range scopesOf(upload.GetRepository()) {
			held[in.String()] += upload.GetSize()
		}
	}
	return held, err
}

// CancelUploads cancels some of LocalUploads, and returns those that had not ended meanwhile. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) CancelUploads(ctx context.Context, uploads []*proto.Upload) (cancelled []*proto.Upload, err error) {
	for _, upload := range uploads {
		switch err := s.CancelUpload(ctx, upload.GetRepository(), upload.GetId(), upload.GetOwner()); {
		case err == nil:
			cancelled = append(cancelled, upload)
		case !errors.Is(err, ErrUploadUnknown) && !errors.Is(err, ErrUploadFinished):
			return cancelled, err
		}
	}
	return cancelled, nil
}

// CancelAbandonedUploads cancels the uploads in a scope that have been idle for UploadRest, and returns their bytes. Errors:
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) CancelAbandonedUploads(ctx context.Context, scope string) (bytes uint64, err error) {
	now, known := s.cfg.Passed()
	if !known {
		return 0, nil
	}
	abandoned, err := s.uploadsIdleSince(ctx, scope, s.Cutoff(now, UploadRest).UnixMilli())
	if err != nil {
		return 0, err
	}
	cancelled, err := s.CancelUploads(ctx, abandoned)
	for _, upload := range cancelled {
		bytes += upload.GetSize()
	}
	return bytes, err
}

// CancelLostUploads cancels the uploads that have too few shards to become a blob. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) CancelLostUploads(ctx context.Context) error {
	_, lost, err := s.FindLostWithout(ctx, func(string) bool { return false })
	if err != nil || len(lost) == 0 {
		return err
	}
	uploads, err := s.LocalUploads(ctx, everything.String())
	if err != nil {
		return err
	}
	_, err = s.CancelUploads(ctx, slices.DeleteFunc(uploads, func(upload *proto.Upload) bool { return !lost[upload.GetId()] }))
	return err
}

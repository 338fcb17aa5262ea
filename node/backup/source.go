package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/recovery/verify"
)

// Source is a backup as a transfer.Files, from which single repositories and images come back into a running cluster.
type Source struct{ *opened }

// Is reports whether a path looks like a backup's folder, or one of its metadata files.
func Is(path string) bool {
	if file, _, err := transfer.OpenFile(path); err == nil {
		defer file.Close()
		head, _ := io.ReadAll(io.LimitReader(file, 100)) // What can't be read is none.
		return metadata.IsSnapshot(bytes.NewReader(head)) || place.IsEncrypted(head)
	}
	states, _ := fs.Glob(os.DirFS(path), statePrefix+"*"+stateSuffix) // The pattern is valid.
	_, err := os.Stat(filepath.Join(path, backupFile))
	return err == nil || len(states) > 0 || place.IsS3(path)
}

// OpenSource opens a backup, or one of its metadata files, as the source of a copy.
func (l Location) OpenSource(ctx context.Context) (*Source, error) {
	o, err := l.openBackup(ctx)
	if err != nil {
		return nil, fmt.Errorf("open backup %s: %w", l.Path, err)
	}
	return &Source{o}, nil
}

// Close removes the temporary folder.
func (s *Source) Close() error { return s.close() }

func asMissing(err error) error {
	if metadata.IsAbsent(err) {
		return transfer.Errorf(transfer.ErrMissing, "the backup lacks it: try one of the older metadata files in its folder")
	}
	return err
}

func allPages(list func(after string) ([]string, bool, error)) (names []string, err error) {
	err = verify.EachPage(list, func(name string) error {
		names = append(names, name)
		return nil
	})
	return names, asMissing(err)
}

// Repositories returns the names of all.
func (s *Source) Repositories(ctx context.Context) ([]string, error) {
	return allPages(func(after string) ([]string, bool, error) { return s.archive.Repositories(ctx, after, listPage) })
}

// IsPrivate reports whether a repository was in a private project.
func (s *Source) IsPrivate(_ context.Context, repository string) (bool, error) {
	return s.archive.LocalPolicy().InPrivateProject(repository), nil
}

// Warnings say which backup this is, if another might be expected, and which of its bans and gates an import leaves behind.
func (s *Source) Warnings(ctx context.Context, selections []transfer.Selection) []string {
	warnings := slices.Clone(s.notes)
	var gated []string
	for _, selection := range selections {
		for _, ruling := range s.archive.LocalRulings().All() {
			if s.bansImageIn(ctx, ruling, selection.From) {
				warnings = append(warnings, fmt.Sprintf("%s@%s is banned in the backup (%s), and an import brings no bans: "+
					"unless 'atoll gate list' shows one, run 'atoll gate ban %[2]s --reason TEXT'", selection.From, ruling.GetDigest(), ruling.GetReason()))
			}
		}
		if len(s.archive.LocalPolicy().Gates(selection.From)) > 0 {
			gated = append(gated, selection.From)
		}
	}
	if len(gated) > 0 {
		warnings = append(warnings, fmt.Sprintf("the backup has gates for %s, and an import brings none: check 'atoll gate list'",
			strings.Join(brief.List(gated, maxProjectsNamed, "%d more"), ", ")))
	}
	return warnings
}

// Tags returns a repository's tags.
func (s *Source) Tags(ctx context.Context, repository string) ([]string, error) {
	return allPages(func(after string) ([]string, bool, error) { return s.archive.Tags(ctx, repository, after, listPage) })
}

// Manifests returns those that were not deleted.
func (s *Source) Manifests(ctx context.Context, repository string) ([]string, error) {
	return allPages(func(after string) ([]string, bool, error) {
		return s.archive.Manifests(ctx, repository, after, listPage)
	})
}

// Referrers returns the digests of a manifest's referrers.
func (s *Source) Referrers(ctx context.Context, repository, digest string) ([]string, error) {
	return allPages(func(after string) (digests []string, more bool, err error) {
		referrers, more, err := s.archive.Referrers(ctx, repository, digest, after, listPage)
		for _, referrer := range referrers {
			digests = append(digests, referrer.GetDigest())
		}
		return digests, more, err
	})
}

// Resolve looks a tag up.
func (s *Source) Resolve(ctx context.Context, repository, tag string) (transfer.Head, error) {
	manifest, err := s.archive.ManifestByTag(ctx, repository, tag)
	return transfer.Head{Digest: manifest.GetDigest(), MediaType: manifest.GetMediaType()}, asMissing(err)
}

// Past has no history in a backup from before level 2.
func (s *Source) Past(ctx context.Context, repository, tag string) (transfer.Past, error) {
	record, err := s.archive.TagRecord(ctx, repository, tag)
	if err != nil {
		return transfer.Past{}, err
	}
	earlier, err := s.archive.EarlierDigests(repository, tag, listPage)
	return transfer.Past{Pushed: metadata.FirstPushed(record), Earlier: earlier}, err
}

// Manifest reads a manifest.
func (s *Source) Manifest(ctx context.Context, repository, digest string) (transfer.Manifest, error) {
	manifest, err := s.archive.Manifest(ctx, repository, digest)
	if err != nil || !manifest.GetStoredAsBlob() {
		return transfer.Manifest{Digest: digest, MediaType: manifest.GetMediaType(), Content: manifest.GetContent()}, asMissing(err)
	}
	content, _, err := s.Blob(ctx, repository, digest)
	if err != nil {
		return transfer.Manifest{}, err
	}
	return transfer.ReadManifest(digest, manifest.GetMediaType(), content)
}

// Blob reads a blob.
func (s *Source) Blob(ctx context.Context, _, digest string) (io.ReadCloser, int64, error) {
	content, size, err := readBlob(ctx, s.place, digest)
	return content, size, asBlobError(ctx, err)
}

// asBlobError puts an error of the place into the terms of package transfer.
func asBlobError(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return transfer.Errorf(transfer.ErrMissing, "the backup lacks it: was it made without blobs?")
	case errors.Is(err, place.ErrUnreachable): // It has been tried for long enough.
		return transfer.Errorf(transfer.ErrBroken, "%v", err)
	case err != nil && isDamage(ctx, err):
		return transfer.Errorf(transfer.ErrDamaged, "%v", err)
	}
	return err
}

// BlobSize returns the size of a blob's file, if the repository has it.
func (s *Source) BlobSize(ctx context.Context, repository, digest string) (int64, error) {
	if _, err := s.archive.Blob(ctx, repository, digest); err != nil {
		return 0, asMissing(err)
	}
	name, err := s.place.BlobName(digest)
	if err != nil {
		return 0, err
	}
	file, err := s.place.Stat(ctx, name)
	return file.Size, asBlobError(ctx, err)
}

package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup/place"
	atoll "github.com/atollregistry/atoll/proto"
)

// opened is a backup that is being read.
type opened struct {
	place *place.Place
	// name is that of its state's file, which is opened in the temporary folder work.
	name, work string
	archive    *metadata.Archive
	// notes tell the operator why this is not the backup that they may expect.
	notes []string
	// incomplete is as in BackupSummary.
	incomplete bool
}

// openBackup opens the backup that a location stands for.
func (l Location) openBackup(ctx context.Context) (*opened, error) {
	o := &opened{}
	var err error
	if l.IsFolder() {
		o.place, err = l.open()
	} else {
		o.place, o.name, err = l.openAbove()
	}
	if err != nil {
		return nil, err
	}
	if err := o.openState(ctx, l.At); err != nil {
		err = l.adviseOnVersions(ctx, o.place, cmp.Or(o.name, backupFile), err)
		o.place.Close()
		return nil, errors.Join(err, os.RemoveAll(o.work))
	}
	if o.incomplete, err = o.archive.IsIncomplete(); err != nil {
		return nil, errors.Join(err, o.close())
	}
	if o.incomplete {
		o.notes = append(o.notes, incompleteFault)
	}
	return o, nil
}

func (o *opened) openState(ctx context.Context, at time.Time) (err error) {
	if o.name == "" || o.name == backupFile {
		if err := o.chooseState(ctx, at); err != nil {
			return err
		}
	}
	if o.work, err = os.MkdirTemp("", "atoll-restore-"); err != nil {
		return err
	}
	err = o.place.CheckKeyOf(ctx, o.name)
	unusable := errors.Is(err, place.ErrUnreadable) || errors.Is(err, fs.ErrNotExist)
	if err == nil {
		o.archive, err = openArchive(ctx, o.place, o.name, filepath.Join(o.work, "state"))
		unusable = err != nil && isDamage(ctx, err)
	}
	if unusable {
		return fmt.Errorf("%w: %w", err, errNameAnother)
	}
	return err
}

// errNameAnother is the advice for a backup that can't be used.
var errNameAnother = errors.New("name one of the metadata files that 'atoll backup list' shows")

// chooseState finds the newest complete backup. Without backup.json, it takes one only if no other can be better.
func (o *opened) chooseState(ctx context.Context, at time.Time) error {
	var summary BackupSummary
	err := o.place.CheckKey(ctx, backupFile)
	if err == nil {
		summary, err = readSummary(ctx, o.place)
	}
	if errors.Is(err, place.ErrUnreachable) {
		return err
	}
	all, _, _ := list(ctx, o.place) // Without the list, backup.json has to do.
	all = slices.DeleteFunc(all, func(one Listed) bool { return !strings.HasPrefix(one.Metadata, statePrefix) })
	switch {
	case err == nil && summary.Format != backupFormat:
		return fmt.Errorf("%s: format %d is not supported, only %d: use the release that made the backup", backupFile, summary.Format, backupFormat)
	case err == nil && !at.IsZero() && len(all) == 0 && summary.Time.After(at):
		return fmt.Errorf("no complete backup found at that time: the first is from %s", summary.Time.Format(time.RFC3339))
	case err == nil:
		o.name = filepath.Base(summary.Metadata)
		o.noteChoice(summary, all)
		return nil
	case len(all) == 1 || len(all) > 1 && all[0].Kind == KindGood:
		o.name = all[0].Metadata
		o.notes = append(o.notes, fmt.Sprintf("this takes the newest backup, %s, since %s can't be read: %v", o.name, backupFile, err))
		return nil
	case len(all) > 1 && errors.Is(err, fs.ErrNotExist), errors.Is(err, errSummary):
		return fmt.Errorf("%w: %w", err, errNameAnother)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("no complete backup found: %w", err)
	}
	return err
}

// noteChoice tells if the current backup is not the newest, or has no blobs. Releases up to 0.3.0 let such a one hide a whole one.
func (o *opened) noteChoice(current BackupSummary, all []Listed) {
	switch {
	case !current.WithBlobs:
		o.notes = append(o.notes, fmt.Sprintf("%s was made without blobs, so images may be missing: for another backup, %s", o.name, errNameAnother))
	case len(all) > 0 && all[0].Metadata > o.name && all[0].Incomplete:
		o.notes = append(o.notes, fmt.Sprintf("this takes %s; %s is newer, but of an incomplete standby", o.name, all[0].Metadata))
	case len(all) > 0 && all[0].Metadata > o.name:
		o.notes = append(o.notes, fmt.Sprintf("this takes the last good backup; %s is newer, but may lack blobs: name it with --from to take that", all[0].Metadata))
	}
}

// adviseOnVersions adds to the error about a missing or damaged file how to read an earlier version.
func (l Location) adviseOnVersions(ctx context.Context, p *place.Place, name string, err error) error {
	switch {
	case !l.IsS3() || !l.At.IsZero():
		return err
	case errors.Is(err, errNameAnother) && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w\nif it was overwritten in a bucket with versioning, --at TIME reads it as it was before", err)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	_, listErr := p.LastWritten(ctx, name)
	if errors.Is(listErr, place.ErrUnreachable) {
		return fmt.Errorf("%w; if it was deleted from a bucket with versioning, use --at TIME, which requires s3:ListBucketVersions", err)
	}
	if listErr != nil {
		return err
	}
	written, listErr := p.LastWritten(ctx, backupFile)
	if listErr != nil {
		written = time.Now()
	}
	return fmt.Errorf("%w\nthe bucket still has a version of %s: add --at %s to read the bucket as it was then", err, name, written.UTC().Format(time.RFC3339))
}

func (o *opened) close() error {
	o.place.Close()
	return errors.Join(o.archive.Close(), os.RemoveAll(o.work))
}

// content returns a manifest's bytes, once they are compared with its digest.
func (o *opened) content(ctx context.Context, manifest *atoll.Manifest) ([]byte, error) {
	var stored io.Reader = bytes.NewReader(manifest.GetContent())
	if manifest.GetStoredAsBlob() {
		file, _, err := readBlob(ctx, o.place, manifest.GetDigest())
		if err != nil {
			return nil, err
		}
		defer file.Close()
		stored = io.LimitReader(file, int64(manifest.GetSize())+1)
	}
	content, err := checked(stored, manifest.GetDigest())
	if err != nil {
		return nil, err
	}
	return io.ReadAll(content)
}

package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// receiveState opens a copy of the cluster's state in a temporary folder.
func (b *backup) receiveState(ctx context.Context) (err error) {
	switch {
	case b.place.IsPlainFolder():
		b.work, err = os.MkdirTemp(b.place.Folder, place.WorkPrefix)
	case b.scratch != "":
		b.work = filepath.Join(b.scratch, "received")
		err = os.MkdirAll(b.work, 0o700)
	default:
		b.work, err = os.MkdirTemp("", "atoll-backup-")
	}
	if err != nil {
		return fmt.Errorf("%w: %w", place.ErrWrite, err)
	}
	cfg := metadata.ArchiveConfig{Dir: filepath.Join(cmp.Or(b.scratch, b.work), "state"), Encrypted: b.place.HasKey()}
	cfg.CheckRoom = func() error { return b.checkWrite(cfg.Dir, receiveStepBytes) }
	began := b.clock().UTC() // The backup has all that was acknowledged before.
	b.archive, err = fetchState(ctx, b.client, b.dataDir, cfg)
	if errors.Is(err, syscall.ENOSPC) && b.scratch == "" && !b.place.IsPlainFolder() {
		return fmt.Errorf("%w: set TMPDIR to a folder with room for the metadata", err)
	}
	if err != nil {
		return err
	}
	earlier := b.summary
	b.summary = BackupSummary{
		Format: backupFormat, Time: began, WithBlobs: b.withBlobs,
		Cluster: b.archive.ClusterID(), LogIndex: b.archive.LogIndex(), Level: b.archive.Level(),
		Copied: earlier.Copied, CopiedBytes: earlier.CopiedBytes, Replaced: earlier.Replaced,
	}
	b.summary.Incomplete, err = b.archive.IsIncomplete()
	if b.summary.Incomplete {
		b.summary.FaultCount = 1
		b.summary.Faults = []string{incompleteFault}
	}
	return err
}

// storeState writes that copy to the place. In a plain folder, it replaces a file of that name only once it has been read back.
func (b *backup) storeState(ctx context.Context, name string) error {
	if !b.place.IsPlainFolder() {
		return b.writeState(ctx, name)
	}
	incoming := filepath.Base(b.work) + "/incoming"
	if err := b.writeState(ctx, incoming); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(b.place.Folder, incoming), filepath.Join(b.place.Folder, name)); err != nil {
		return fmt.Errorf("%w: %w", place.ErrWrite, err)
	}
	return b.place.Sync()
}

// writeState writes the copy under a name, and reads it back.
func (b *backup) writeState(ctx context.Context, name string) error {
	snapshot, size, err := b.archive.Snapshot()
	if err != nil {
		return err
	}
	defer snapshot.Close()
	if err := b.checkWrite(b.place.Folder, uint64(size)); err != nil {
		return err
	}
	if err := b.place.Write(ctx, name, size, snapshot); err != nil {
		return err
	}
	stored, _, err := b.place.Read(ctx, name)
	if err == nil {
		err = errors.Join(b.archive.CheckSnapshot(stored), stored.Close())
	}
	if err != nil {
		return fmt.Errorf("read the metadata back: %w", err)
	}
	return nil
}

// open opens the state in a file, in a temporary folder with this name.
func (b *backup) open(ctx context.Context, p *place.Place, file, name string) (*metadata.Archive, error) {
	work := filepath.Join(cmp.Or(b.scratch, b.work), name)
	info, err := p.Stat(ctx, file)
	if err := errors.Join(err, os.RemoveAll(work), os.MkdirAll(work, 0o700)); err != nil {
		return nil, err
	}
	if err := b.checkWrite(work, uint64(info.Size)); err != nil {
		return nil, err
	}
	return openArchive(ctx, p, file, work)
}

// receiveStepBytes is the room that must be free each time that more of a state is written.
const receiveStepBytes = 4 << 20

// fetchState opens a copy of the cluster's state in a new folder.
func fetchState(ctx context.Context, client *http.Client, dataDir string, cfg metadata.ArchiveConfig) (*metadata.Archive, error) {
	if err := errors.Join(os.RemoveAll(cfg.Dir), os.MkdirAll(cfg.Dir, 0o700)); err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://admin/backup", nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", operator.StateSlicesType)
	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("ask node in %s: no node answers there: %w", dataDir, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(response.Body, socket.ErrorBytes)) // without it, the status has to do
		return nil, fmt.Errorf("ask node in %s: it answered %s: %s", dataDir, response.Status, strings.TrimSpace(string(text)))
	}
	return cfg.Receive(response.Body)
}

// openArchive opens the state in a file, in an empty folder.
func openArchive(ctx context.Context, p *place.Place, file, work string) (*metadata.Archive, error) {
	state, _, err := p.Read(ctx, file)
	if err != nil {
		return nil, err
	}
	defer state.Close()
	archive, err := metadata.OpenArchive(work, bufio.NewReaderSize(state, 1<<20))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(p.Folder, file), err)
	}
	return archive, nil
}

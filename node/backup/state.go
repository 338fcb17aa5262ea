package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/place"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// metadata fetches the state, opens it and stores it. choose names its file, and may refuse after a look at the state.
func (b *backup) metadata(ctx context.Context, choose func(logIndex uint64) (name string, err error)) (*BackupSummary, error) {
	summary, err := b.receiveState(ctx)
	if err == nil {
		summary.Metadata, err = choose(summary.LogIndex)
	}
	if err == nil {
		err = b.storeState(ctx, summary.Metadata)
	}
	if err != nil {
		return nil, errors.Join(err, b.close())
	}
	return summary, nil
}

// receiveState opens a copy of the cluster's state in a temporary folder.
func (b *backup) receiveState(ctx context.Context) (summary *BackupSummary, err error) {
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
		return nil, fmt.Errorf("%w: %w", place.ErrWrite, err)
	}
	b.archive, err = b.fetchState(ctx, filepath.Join(cmp.Or(b.scratch, b.work), "state"))
	if err != nil {
		return nil, err
	}
	return &BackupSummary{
		Format: backupFormat, Cluster: b.archive.ClusterID(), LogIndex: b.archive.LogIndex(), Time: time.Now().UTC(), Level: b.archive.Level(),
	}, nil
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
	if err := b.mayWrite(b.place.Folder, uint64(size)); err != nil {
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
	if err := b.mayWrite(work, uint64(info.Size)); err != nil {
		return nil, err
	}
	return openArchive(ctx, p, file, work)
}

// receiveStepBytes is the room that must be free each time that more of a state is written.
const receiveStepBytes = 4 << 20

// fetchState opens a copy of the cluster's state in a new folder.
func (b *backup) fetchState(ctx context.Context, dir string) (*metadata.Archive, error) {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://admin/backup", nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", operator.StateSlicesType)
	response, err := b.client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("ask node in %s: no node answers there: %w", b.dataDir, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(response.Body, socket.ErrorBytes)) // without it, the status has to do
		return nil, fmt.Errorf("ask node in %s: it answered %s: %s", b.dataDir, response.Status, strings.TrimSpace(string(text)))
	}
	if response.Header.Get("Content-Type") != operator.StateSlicesType { // The node runs release 0.3.0 or an earlier one.
		return metadata.OpenArchive(dir, response.Body)
	}
	return metadata.ReceiveArchive(dir, response.Body, func() error { return b.mayWrite(dir, receiveStepBytes) })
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

// opened is a backup that is being read.
type opened struct {
	place *place.Place
	// name is that of its state's file, which is opened in the temporary folder work.
	name, work string
	archive    *metadata.Archive
}

// openBackup opens the backup that a location stands for.
func (l Location) openBackup(ctx context.Context) (*opened, error) {
	p, name, err := l.openState(ctx)
	if err != nil {
		return nil, err
	}
	o := &opened{place: p, name: name}
	if o.work, err = os.MkdirTemp("", "atoll-restore-"); err == nil {
		o.archive, err = openArchive(ctx, p, name, filepath.Join(o.work, "state"))
	}
	if err != nil {
		p.Close()
		return nil, errors.Join(err, os.RemoveAll(o.work))
	}
	return o, nil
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

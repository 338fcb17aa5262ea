package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// beginByHand returns an operator's backup, which obeys the same guards as the node's own.
func (l Location) beginByHand(ctx context.Context, dataDir string, p *place.Place) (*backup, error) {
	if !l.At.IsZero() {
		return nil, errors.New("a bucket can only be read at an earlier time: leave the time out")
	}
	b := &backup{dataDir: dataDir, client: socket.Client(dataDir), place: p, clock: time.Now}
	ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
	defer cancel()
	if err := socket.Ask(ctx, dataDir, http.MethodGet, "/backup/facts", nil, &b.node); err != nil {
		return nil, err
	}
	if len(b.node.Data) > 0 {
		b.node.Data[0] = dataDir // A node in a container knows it by another name.
	}
	return b, nil
}

// byHand is what an operator asks of a backup.
type byHand struct{ blobs, reread, takeOver bool }

func (l Location) backUpByHand(ctx context.Context, dataDir string, asked byHand) (*BackupSummary, error) {
	p, err := l.open()
	if err != nil {
		return nil, err
	}
	defer p.Close()
	b, err := l.beginByHand(ctx, dataDir, p)
	if err != nil {
		return nil, err
	}
	b.withBlobs = asked.blobs
	b.takesOver = asked.takeOver
	b.reread = func(string) bool { return asked.reread }
	if err := b.node.checkScheduledPlace(ctx, l.Path, p); err != nil {
		return nil, err
	}
	if err := b.enter(ctx); err != nil {
		return nil, err
	}
	if b.lock != nil {
		defer b.lock.Release()
	}
	defer func() { _ = b.close() }() // leftovers do no harm
	return &b.summary, b.write(ctx)
}

// enter creates the folder and checks the key. It takes the lock if a schedule uses the place, since that removes blobs.
func (b *backup) enter(ctx context.Context) error {
	if b.place.Folder != "" {
		if err := os.MkdirAll(b.place.Folder, 0o700); err != nil {
			return fmt.Errorf("create the folder: %w", err)
		}
	}
	if err := b.place.CheckWritable(ctx, backupFile); err != nil {
		return err
	}
	scheduled, err := b.place.IsScheduled(ctx)
	if err != nil || !scheduled {
		return err
	}
	if err := b.place.CheckOwner(); err != nil {
		return err
	}
	b.lock, err = b.place.Lock(ctx)
	return err
}

// backUpToFile writes the state alone, and leaves the backups beside it as they are.
func (l Location) backUpToFile(ctx context.Context, dataDir string) (*BackupSummary, error) {
	p, name, err := l.openAbove()
	if err != nil {
		return nil, err
	}
	defer p.Close()
	b, err := l.beginByHand(ctx, dataDir, p)
	if err != nil {
		return nil, err
	}
	defer func() { _ = b.close() }() // leftovers do no harm
	if err := b.node.checkScheduledFolder(l.Path); err != nil {
		return nil, err
	}
	if err := b.checkKeyOfFile(ctx, name); err != nil {
		return nil, err
	}
	if err := b.receiveState(ctx); err != nil {
		return nil, err
	}
	if err := b.checkFile(ctx, name); err != nil {
		return nil, err
	}
	b.summary.Metadata = name
	return &b.summary, b.storeState(ctx, name)
}

// Package backup copies a cluster into a folder or a bucket, and restores such a copy into a cluster. It asks a running node over
// the operator's socket. A node does so itself on a schedule (schedule.go, round.go), and removes old backups (prune.go).
package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/place"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// A backup is a set of files in a place (package place), which may encrypt them and hide the names of blobs:
//
//	metadata-LOGINDEX.atoll     the state of the cluster, from Machine.Snapshot; secret (see stateName)
//	blobs/ALGORITHM/xx/HEX      the bytes of a blob, by its digest; xx are the first two digits
//	backup.json                 describes the newest complete backup; written last
//
// Each file gets its name only once it is complete and durable. An interrupted backup leaves
// files that backup.json does not mention.
const (
	backupFile        = "backup.json"
	backupFormat      = 1
	backupConcurrency = 4
	// listPage is how many records are listed at a time.
	listPage = 100
	// maxBackupFaults bounds the listed faults; all are counted.
	maxBackupFaults = 1000
)

// BackupSummary is the content of backup.json.
type BackupSummary struct {
	Format int `json:"format"`
	// Cluster is the cluster's id, LogIndex the log index of its state.
	Cluster  string    `json:"cluster"`
	LogIndex uint64    `json:"log_index"`
	Time     time.Time `json:"time"`
	// Level is the state's: a release that does not know it can't restore the backup.
	Level uint32 `json:"level"`
	// Metadata is the name of the file with the state.
	Metadata string `json:"metadata"`
	// WithBlobs says that the backup has the blobs. Copied and CopiedBytes count those that
	// earlier backups did not have.
	WithBlobs   bool   `json:"with_blobs"`
	Blobs       uint64 `json:"blobs"`
	BlobBytes   uint64 `json:"blob_bytes"`
	Copied      uint64 `json:"copied"`
	CopiedBytes uint64 `json:"copied_bytes"`
	// Replaced counts those of them whose files were damaged.
	Replaced uint64 `json:"replaced,omitempty"`
	// Deleted counts blobs that were deleted during the backup. Faults lists the first
	// thousand of FaultCount blobs that could not be read.
	Deleted    uint64   `json:"deleted,omitempty"`
	FaultCount uint64   `json:"fault_count,omitempty"`
	Faults     []string `json:"faults,omitempty"`
}

// BackupMetadata writes the cluster's state to a file, through the node with this data
// folder, and reads it back. The file is secret. It does not replace the state of another
// cluster: ErrOtherCluster.
func BackupMetadata(ctx context.Context, dataDir, file string) (*BackupSummary, error) {
	return Location{Path: file}.BackupMetadata(ctx, dataDir)
}

// BackupMetadata is that function for any location of a file.
func (l Location) BackupMetadata(ctx context.Context, dataDir string) (*BackupSummary, error) {
	p, name, err := l.openAbove()
	if err != nil {
		return nil, fmt.Errorf("back up metadata to %s: %w", l.Path, err)
	}
	defer p.Close()
	b := newBackup(dataDir, p, false)
	var summary *BackupSummary
	if err = b.checkKeyOfFile(ctx, name); err == nil {
		summary, err = b.metadata(ctx, func(uint64) (string, error) { return name, b.checkFile(ctx, name) })
	}
	if err != nil {
		return nil, fmt.Errorf("back up metadata to %s: %w", l.Path, err)
	}
	return summary, b.close()
}

// Backup writes a backup of the cluster into a folder, through the node with this data
// folder. The folder is created if necessary, and may have older backups of the same
// cluster. With blobs, all blobs that it lacks are copied, and each is compared with its
// digest. With reread, those that it has are compared again, too.
//
// Blobs that can't be read are listed in the summary and don't stop the backup. Error: ErrOtherCluster.
func Backup(ctx context.Context, dataDir, dir string, blobs, reread bool) (*BackupSummary, error) {
	return Location{Path: dir}.Backup(ctx, dataDir, blobs, reread)
}

// Backup is that function for any location.
func (l Location) Backup(ctx context.Context, dataDir string, blobs, reread bool) (*BackupSummary, error) {
	summary, err := l.backup(ctx, dataDir, blobs, reread)
	if err != nil {
		return nil, fmt.Errorf("back up to %s: %w", l.Path, err)
	}
	return summary, nil
}

func (l Location) backup(ctx context.Context, dataDir string, blobs, reread bool) (*BackupSummary, error) {
	p, err := l.open()
	if err != nil {
		return nil, err
	}
	defer p.Close()
	b := newBackup(dataDir, p, reread)
	release, err := b.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	summary, err := b.metadata(ctx, func(logIndex uint64) (string, error) { return stateName(b.archive, logIndex), b.claimPlace(ctx) })
	if err != nil {
		return nil, err
	}
	defer func() { _ = b.close() }() // leftovers do no harm
	b.summary = summary
	if blobs {
		summary.WithBlobs = true
		if err := b.blobs(ctx); err != nil {
			return nil, err
		}
	}
	return summary, b.writeSummary(ctx)
}

// enter checks the key for an operator's backup, and takes the lock if a schedule uses the place, since that removes blobs.
func (b *backup) enter(ctx context.Context) (release func(), err error) {
	if b.place.Folder != "" {
		if err := os.MkdirAll(b.place.Folder, 0o700); err != nil {
			return nil, err
		}
	}
	if err := b.place.CheckWritable(ctx, backupFile); err != nil {
		return nil, err
	}
	if b.scheduled, err = b.place.IsScheduled(ctx); err != nil || !b.scheduled {
		return func() {}, err
	}
	if err := b.place.CheckOwner(); err != nil {
		return nil, err
	}
	lock, err := b.place.Lock(ctx)
	if err != nil {
		return nil, err
	}
	b.mayWrite = func(string, uint64) error { return lock.Check() }
	return lock.Release, nil
}

// writeSummary makes the backup the one that a restore of the place takes. In the place of a schedule, only a good one
// replaces a good one.
func (b *backup) writeSummary(ctx context.Context) error {
	if !b.summary.isGood() && b.scheduled {
		if current, err := currentSummary(ctx, b.place); err != nil || current.isGood() {
			return err
		}
	}
	encoded, err := json.MarshalIndent(b.summary, "", "  ")
	if err != nil {
		return err
	}
	encoded = append(encoded, '\n')
	return b.place.Write(ctx, backupFile, int64(len(encoded)), bytes.NewReader(encoded))
}

// backup is a backup in progress.
type backup struct {
	dataDir string
	place   *place.Place
	// scheduled says that a schedule uses the place.
	scheduled bool
	// reread says whether a blob that the place has is compared with its digest.
	reread func(digest string) bool
	// mayWrite is asked before so many bytes are written to a folder; to a bucket, with an empty name.
	mayWrite func(dir string, bytes uint64) error
	client   *http.Client
	archive  *metadata.Archive
	// work is the folder in which the state arrives: in a plain folder, or else on this machine. It has a new name, since anything
	// else beside the backup is not ours. States are opened there, unless scratch is set.
	work, scratch string

	// writing is the size of the blobs that are being copied.
	writing atomic.Uint64

	mu      sync.Mutex // guards summary
	summary *BackupSummary
}

// newBackup returns an operator's backup.
func newBackup(dataDir string, p *place.Place, reread bool) *backup {
	return &backup{
		dataDir: dataDir, place: p, client: socket.Client(dataDir),
		reread: func(string) bool { return reread }, mayWrite: func(string, uint64) error { return nil },
	}
}

// close removes what receiveState has opened. It may be repeated.
func (b *backup) close() error {
	var err error
	if b.archive != nil {
		err = b.archive.Close()
		b.archive = nil
	}
	return errors.Join(err, os.RemoveAll(b.work))
}

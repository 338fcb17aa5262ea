// Package backup copies a cluster into a folder or a bucket, and restores such a copy into a cluster. It asks a running node over
// the operator's socket. A node does so itself on a schedule (schedule.go, round.go), and removes old backups (prune.go).
package backup

import (
	"context"
	"fmt"
	"time"
)

// A backup is a set of files in a place (package place), which may encrypt them and hide the names of blobs:
//
//	metadata-LOGINDEX.atoll     the state of the cluster, without its keys; secret (see stateName)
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
	// Faults lists the first thousand of FaultCount blobs that could not be read. Deleted counts
	// those of them that were deleted during the backup.
	Deleted    uint64   `json:"deleted,omitempty"`
	FaultCount uint64   `json:"fault_count,omitempty"`
	Faults     []string `json:"faults,omitempty"`
	// Incomplete says that the cluster was a standby that lacked part of its primary. That is also the first of the faults.
	Incomplete bool `json:"incomplete,omitempty"`
	// SealKeys has the ids of the seal keys that the backups in the folder need, by the names of their metadata files.
	SealKeys map[string][]string `json:"seal_keys,omitempty"`
	// SecretsLeftOut counts the upstreams, webhooks and the like whose secrets it lacks, since it is neither encrypted nor sealed.
	SecretsLeftOut int `json:"secrets_left_out,omitempty"`
}

// incompleteFault counts as one fault wherever such a backup is made or read, so that it never passes for a whole one.
const incompleteFault = "the backup is incomplete, since it is of a standby that had not copied everything from its primary: " +
	"use a backup of the primary, or make one after 'atoll standby status --wait 1h'"

// BackupMetadata writes the cluster's state to a file, through the node with this data
// folder, and reads it back. The file is secret. It does not replace the state of another
// cluster: ErrOtherCluster.
func (l Location) BackupMetadata(ctx context.Context, dataDir string) (*BackupSummary, error) {
	summary, err := l.backUpToFile(ctx, dataDir)
	if err != nil {
		return nil, fmt.Errorf("back up metadata to %s: %w", l.Path, err)
	}
	return summary, nil
}

// Backup writes a backup of the cluster into a folder, through the node with this data
// folder. Unless it is the schedule's, the folder is created if necessary. It may have older backups of the same
// cluster. With blobs, all blobs that it lacks are copied, and each is compared with its
// digest. With reread, those that it has are compared again, too.
//
// Blobs that can't be read are listed in the summary and don't stop the backup. Error: ErrOtherCluster.
func (l Location) Backup(ctx context.Context, dataDir string, blobs, reread bool) (*BackupSummary, error) {
	summary, err := l.backUpByHand(ctx, dataDir, byHand{blobs: blobs, reread: reread})
	if err != nil {
		return nil, fmt.Errorf("back up to %s: %w", l.Path, err)
	}
	return summary, nil
}

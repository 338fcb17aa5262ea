package backup

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/backup/place"
)

// maxPasses bounds how often a backup begins again because blobs of its state were deleted before their turn. A further pass has
// little to copy.
const maxPasses = 3

// backup is a backup in progress, by hand (byhand.go) or on the schedule (round.go).
type backup struct {
	dataDir string
	client  *http.Client
	place   *place.Place
	// lock is nil in a place that no schedule uses.
	lock place.Lock
	node nodeFacts
	// expires says that the schedule makes this backup, and may remove it.
	expires   bool
	withBlobs bool
	// takesOver admits the place of the cluster that this one was restored from.
	takesOver bool
	// reread says whether a blob that the place has is compared with its digest.
	reread func(digest string) bool
	clock  func() time.Time

	archive *metadata.Archive
	// work is the folder in which the state arrives: in a plain folder, or else on this machine. It has a new name, since anything
	// else beside the backup is not ours. States are opened there, unless scratch is set.
	work, scratch string
	// writing is the size of the blobs that are being copied.
	writing atomic.Uint64

	mu      sync.Mutex // guards summary
	summary BackupSummary
}

// write copies the state and its blobs. The state gets its name last, so that a backup that is cut off is none.
func (b *backup) write(ctx context.Context) error {
	for range maxPasses {
		if err := b.pass(ctx); err != nil {
			return err
		}
		if b.summary.Deleted == 0 {
			break
		}
	}
	if err := b.checkAlone(ctx); err != nil {
		return err
	}
	b.summary.Metadata = stateName(b.archive, b.summary.LogIndex)
	if b.expires {
		b.summary.Metadata = scheduledName(b.summary.Metadata, &b.summary)
	}
	if b.summary.Incomplete {
		b.summary.Metadata = strings.TrimSuffix(b.summary.Metadata, stateSuffix) + incompleteInName + stateSuffix
	}
	if err := b.avoidPredecessorsName(ctx); err != nil {
		return err
	}
	if err := b.storeState(ctx, b.summary.Metadata); err != nil {
		return err
	}
	return b.writeSummary(ctx)
}

// pass fetches the state as it is now, and the blobs that the place lacks.
func (b *backup) pass(ctx context.Context) error {
	if err := b.close(); err != nil {
		return err
	}
	if err := b.receiveState(ctx); err != nil {
		return err
	}
	if err := b.claimPlace(ctx); err != nil || !b.withBlobs {
		return err
	}
	return b.blobs(ctx)
}

// mayHideBetter reports whether the place may have a backup with more of its blobs than this one.
func (b *backup) mayHideBetter(ctx context.Context) (bool, error) {
	if b.summary.isGood() {
		return false, nil
	}
	all, current, err := list(ctx, b.place)
	if current.Metadata == "" { // backup.json is missing or damaged.
		return slices.ContainsFunc(all, func(one Listed) bool {
			mayBeBetter := !one.Incomplete && (one.Kind != KindPartial || b.summary.Incomplete)
			return strings.HasPrefix(one.Metadata, statePrefix) && one.Metadata != b.summary.Metadata && mayBeBetter
		}), err
	}
	if b.summary.Incomplete && !current.Incomplete {
		return true, err
	}
	return current.isGood() || current.WithBlobs && !b.withBlobs, err
}

// writeSummary makes the backup the one that a restore of the place takes, unless that may hide a better one.
func (b *backup) writeSummary(ctx context.Context) error {
	if hides, err := b.mayHideBetter(ctx); err != nil || hides {
		return err
	}
	if err := b.noteSealKeys(ctx); err != nil {
		return err
	}
	encoded, err := encodeSummary(b.summary)
	if err != nil {
		return err
	}
	return b.place.Write(ctx, backupFile, int64(len(encoded)), bytes.NewReader(encoded))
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

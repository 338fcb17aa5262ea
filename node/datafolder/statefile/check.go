// Package statefile looks after the file in which a node keeps the replicated state: it has the file checked (check.go) and
// compacted (compact.go), and works out the disk space for that (room.go).
package statefile

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/datafolder"
)

const (
	// maxSmallBytes is the size up to which a state is checked before the node serves.
	maxSmallBytes = 32 << 20
	// The pause after a check is checkPauseFactor times its duration, within these bounds.
	checkPauseFactor = 200
	minCheckPause    = time.Hour
	maxCheckPause    = 24 * time.Hour
)

// checkRetries are the pauses after checks that came to no result.
var checkRetries = loop.Backoff{First: time.Second, Max: time.Minute}

// Machine is the part of metadata.Machine that this package uses.
type Machine interface {
	VerifyInBackground(ctx context.Context) error
	Verified() bool
	Size() metadata.StateSize
	Compact(ctx context.Context, checkRoom func() error) error
}

// Path returns the path of the state in a data folder.
func Path(dataDir string) string { return filepath.Join(dataDir, datafolder.StateDir, "state.db") }

// IsSmall reports whether a start can wait for the check of a data folder's state.
func IsSmall(dataDir string) bool {
	info, err := os.Stat(Path(dataDir))
	return err != nil || info.Size() <= maxSmallBytes
}

// CheckRegularly checks the whole state until ctx ends. If it is damaged, the machine itself ends the node.
func CheckRegularly(ctx context.Context, machine Machine, log zerolog.Logger) {
	var pause time.Duration
	if machine.Verified() {
		pause = minCheckPause
	}
	retry := checkRetries.First
	for loop.Sleep(ctx, pause) == nil {
		began := time.Now()
		err := machine.VerifyInBackground(ctx)
		took := time.Since(began)
		if err == nil {
			log.Info().Dur("took", took).Msg("checked the state")
			pause = min(max(checkPauseFactor*took, minCheckPause), maxCheckPause)
			retry = checkRetries.First
		} else if ctx.Err() == nil {
			log.Warn().Err(err).Msg("could not finish the check of the state, will try again")
			pause = retry
			retry = checkRetries.Next(retry)
		}
	}
}

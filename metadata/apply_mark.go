package metadata

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/atollregistry/atoll/metadata/internal/state"
)

// appliedFile has the highest log index that was ever applied in this folder, in 8 bytes, sealed.
//
// A process that is killed loses its pending records, although clients may have seen them. Such entries must not be refused later.
// The file is never synced, so it costs next to nothing. If it is outdated or damaged after a power failure, the state alone counts.
const appliedFile = "applied"

// appliedMark keeps appliedFile.
type appliedMark struct {
	path  string
	index atomic.Uint64
	file  *os.File // nil until the first write
}

func (a *appliedMark) load(dir string) {
	a.path = filepath.Join(dir, appliedFile)
	content, err := os.ReadFile(a.path)
	if err == nil {
		content, err = state.Unseal(state.LocalBucket, []byte(appliedFile), content)
	}
	if err == nil && len(content) == 8 {
		a.index.Store(binary.BigEndian.Uint64(content))
	}
}

// raise notes an applied entry before it is acknowledged. The caller has the state.Writer.
func (a *appliedMark) raise(logIndex uint64) {
	if logIndex <= a.index.Load() {
		return
	}
	a.index.Store(logIndex)
	if a.file == nil {
		file, err := os.OpenFile(a.path, os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return // The next entries try again.
		}
		a.file = file
	}
	content := binary.BigEndian.AppendUint64(nil, logIndex)
	_, _ = a.file.WriteAt(state.Seal(state.LocalBucket, []byte(appliedFile), content), 0) // After an error the state alone counts.
}

func (a *appliedMark) close() {
	if a.file != nil {
		a.file.Close()
	}
}

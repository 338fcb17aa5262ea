package guard

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// HistoryFile holds a proto.RaftHistory and its checksum. Releases before 0.3.0 ignore it.
const HistoryFile = "history"

const (
	// maxTokens bounds the starts whose tokens a node remembers.
	maxTokens = 256
	// saveInterval is the shortest time between two writes of the file that nobody waits for.
	saveInterval = time.Second
)

// history is what a node remembers of its own starts, of the other nodes' watermarks and of the terms of the log. Changes
// reach the disk within saveInterval. Safe for concurrent use.
type history struct {
	path  string
	group func() string
	// changed has a token if there is something to save.
	changed chan struct{}

	saving sync.Mutex // held while the file is written; guards closed
	closed bool

	mu sync.Mutex // guards both. The messages are never changed, only replaced.
	// now is the latest content, and saved that of the file. Other nodes are told only of starts and generations that are saved, so
	// that a crash does not look like a rollback.
	now, saved *proto.RaftHistory
}

// openHistory reads the file, and adds a token for this start. found is false if there is no file for this group.
func openHistory(cfg *Config) (h *history, found bool, err error) {
	h = &history{path: filepath.Join(cfg.Dir, HistoryFile), group: cfg.GroupID, changed: make(chan struct{}, 1), saved: &proto.RaftHistory{}}
	content, err := os.ReadFile(h.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, fmt.Errorf("read the history of the Raft log: %w", err)
	}
	if err == nil {
		stored, err := decodeHistory(content)
		switch group := h.group(); {
		case err != nil: // The others remember starts that this node does not, and take that for a rollback, which is safe.
			cfg.Logger.Warn().Err(err).Str("file", h.path).Msg("the file is damaged and will be replaced; the others may take this node for rolled back until it has caught up")
		case stored.GroupId == group || stored.GroupId == "" || group == "": // A recovery begins a new history.
			h.saved, found = stored, true
		}
	}
	h.now = h.saved
	h.change(func(now *proto.RaftHistory) {
		now.Start++
		now.Tokens = append(now.Tokens[max(0, len(now.Tokens)-maxTokens+1):], randomToken())
	})
	return h, found, nil
}

func decodeHistory(content []byte) (*proto.RaftHistory, error) {
	body, err := logstore.Unseal([]byte(HistoryFile), content)
	if err != nil {
		return nil, err
	}
	stored := &proto.RaftHistory{}
	return stored, pb.Unmarshal(body, stored)
}

func randomToken() uint64 {
	var token [8]byte
	_, _ = rand.Read(token[:]) // It does not fail.
	return binary.BigEndian.Uint64(token[:])
}

// History returns the latest content and that of the file. The caller must not change them.
func (h *history) History() (now, saved *proto.RaftHistory) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now, h.saved
}

// change edits the content, and reports whether that made a difference. edit must not use the history.
func (h *history) change(edit func(now *proto.RaftHistory)) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	next := pb.CloneOf(h.now)
	if edit(next); pb.Equal(next, h.now) {
		return false
	}
	h.now = next
	h.saveSoon()
	return true
}

func (h *history) saveSoon() { loop.Nudge(h.changed) }

// save writes the file if it is not up to date.
func (h *history) save() error {
	h.saving.Lock()
	defer h.saving.Unlock()
	now, saved := h.History()
	if now == saved || h.closed {
		return nil
	}
	content := pb.CloneOf(now)
	content.GroupId = h.group()
	body, err := pb.Marshal(content)
	if err == nil {
		err = durable.WriteFile(h.path, logstore.Seal([]byte(HistoryFile), body))
	}
	if err != nil {
		return fmt.Errorf("save the history of the Raft log: %w", err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.saved = now
	return nil
}

// keepSaving saves changes until over is closed. A full disk must not end the node, which then only notices fewer rollbacks.
func (h *history) keepSaving(over <-chan struct{}, log zerolog.Logger) {
	log = log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Minute})
	for {
		select {
		case <-h.changed:
		case <-over:
			return
		}
		if err := h.save(); err != nil {
			log.Warn().Err(err).Msg("could not save what this node knows of the others, trying again")
			h.saveSoon()
		}
		select {
		case <-time.After(saveInterval):
		case <-over:
			return
		}
	}
}

// close waits for a running write, and allows no more.
func (h *history) close() {
	h.saving.Lock()
	defer h.saving.Unlock()
	h.closed = true
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// nodeFacts is what the guards of a backup need to know of its node. A backup by hand gets it over the operator's socket.
type nodeFacts struct {
	Data         []string `json:"data"`
	ReserveBytes uint64   `json:"reserve_bytes"`
	StateBytes   uint64   `json:"state_bytes"`
	// To is the place of its schedule; empty for none.
	To        string `json:"to"`
	Encrypted bool   `json:"encrypted"`
	// Memory is the file in which the node has noted that this place had backups; empty if it had none.
	Memory string `json:"memory"`
}

func (s *Schedule) facts() nodeFacts {
	facts := nodeFacts{ReserveBytes: s.cfg.ReserveBytes, To: fullName(s.cfg.To), Encrypted: s.cfg.KeyFile != ""}
	for _, folder := range s.cfg.Data {
		facts.Data = append(facts.Data, fullName(folder))
	}
	if s.cfg.StateBytes != nil {
		facts.StateBytes = s.cfg.StateBytes()
	}
	if known, _ := s.recall(); !known.Last.IsZero() {
		facts.Memory = s.memoryFile()
	}
	return facts
}

// ServeFacts tells a backup by hand what it needs for the guards of scheduled ones.
func (s *Schedule) ServeFacts(w http.ResponseWriter, _ *http.Request) {
	socket.Answer(w, s.facts(), nil)
}

// fullName returns a location in the form in which two processes can compare it.
func fullName(location string) string {
	if absolute, err := filepath.Abs(location); err == nil && location != "" && !place.IsS3(location) {
		return withoutLinks(absolute)
	}
	return strings.TrimRight(location, "/")
}

// withoutLinks resolves the symbolic links in the part of an absolute path that exists.
func withoutLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(withoutLinks(parent), filepath.Base(path))
	}
	return path
}

// checkScheduledFolder refuses a location that would take the place of the schedule's missing folder, which may be on a lost mount.
func (n nodeFacts) checkScheduledFolder(location string) error {
	if n.To == "" || place.IsS3(n.To) || !strings.HasPrefix(fullName(location)+"/", n.To+"/") {
		return nil
	}
	entries, err := os.ReadDir(n.To)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is the folder of the scheduled backups, and does not exist: mount it, or create it for the node's user", n.To)
	}
	if err == nil && len(entries) == 0 {
		return n.checkNeverUsed()
	}
	return nil
}

// checkScheduledPlace refuses the schedule's place if it is missing, or has lost all that it had, like a mount point without its mount.
func (n nodeFacts) checkScheduledPlace(ctx context.Context, location string, p *place.Place) error {
	if err := n.checkScheduledFolder(location); err != nil || fullName(location) != n.To {
		return err
	}
	if n.Encrypted && !p.HasKey() {
		return errors.New("the scheduled backups there are encrypted: give their key with --key-file")
	}
	if empty, err := isUnused(ctx, p); err != nil || !empty {
		return err
	}
	return n.checkNeverUsed()
}

func (n nodeFacts) checkNeverUsed() error {
	if n.Memory == "" {
		return nil
	}
	return fmt.Errorf("%s had backups, and has none now: mount the folder, or check the bucket; to begin anew there, remove %s", n.To, n.Memory)
}

// isUnused reports whether a place shows no sign of a schedule or of a complete backup.
func isUnused(ctx context.Context, p *place.Place) (bool, error) {
	if used, err := p.IsScheduled(ctx); err != nil || used {
		return false, err
	}
	used, err := p.Has(ctx, backupFile)
	return !used, err
}

// checkAlone fails if a schedule may have removed blobs of this backup.
func (b *backup) checkAlone(ctx context.Context) error {
	if b.lock != nil {
		return b.lock.Check()
	}
	if scheduled, err := b.place.IsScheduled(ctx); err != nil || !scheduled {
		return err
	}
	return errors.New("a node has begun its scheduled backups there meanwhile, and may have removed blobs: run the command again")
}

// checkWrite refuses to go on without the lock, or to take the room that Raft's log needs. dir is empty for a bucket.
func (b *backup) checkWrite(dir string, bytes uint64) error {
	if b.lock != nil {
		if err := b.lock.Check(); err != nil {
			return err
		}
	}
	if !isBeside(dir, b.node.Data) {
		return nil
	}
	free, total, err := linux.Space(dir)
	var state uint64
	if isBeside(dir, b.node.Data[:1]) {
		state = b.node.StateBytes
	}
	reserve := disk.Reserve(total, b.node.ReserveBytes, state)
	if err == nil && free < reserve+bytes {
		err = fmt.Errorf("%s has no room for %d bytes beside the node's reserve: %w", dir, bytes, syscall.ENOSPC)
	}
	return err
}

// isBeside reports whether a folder is on the file system of one of the others.
func isBeside(dir string, others []string) bool {
	own, err := os.Stat(dir)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(others, func(path string) bool {
		other, err := os.Stat(path)
		return err == nil && linux.SameFileSystem(own, other)
	})
}

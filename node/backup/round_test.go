//go:build linux

package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/linux"
	"github.com/atollregistry/atoll/node/datafolder"
)

func TestNodeIsNotAskedForACopyThatTakesItsReserve(t *testing.T) {
	home := t.TempDir()
	cfg := ScheduleConfig{Data: []string{home}, ReserveBytes: 1, Now: time.Now}
	cfg.To = t.TempDir()
	state := filepath.Join(home, datafolder.StateDir, "state.db")
	_, total, spaceErr := linux.Space(home)
	lock, err := lockFolder(cfg.To)
	if err := errors.Join(spaceErr, err, os.Mkdir(filepath.Dir(state), 0o700), os.WriteFile(state, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	defer lock.release()
	for size, want := range map[uint64]string{1: "no node answers", total: "the node's reserve"} {
		if err := os.Truncate(state, int64(size)); err != nil { // which takes no room
			t.Fatal(err)
		}
		if err := newRound(cfg, lock).pass(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a state of %d bytes: %v, want %s", size, err, want)
		}
	}
}

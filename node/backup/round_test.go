//go:build linux

package backup

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestCopyOfTheStateLeavesTheReserve(t *testing.T) {
	home := t.TempDir()
	cfg := ScheduleConfig{Data: []string{home}, Now: time.Now, To: t.TempDir()}
	var disk syscall.Statfs_t
	p, err := Location{Path: cfg.To}.open()
	if err != nil {
		t.Fatal(err)
	}
	lock, err := p.Lock(t.Context())
	if err := errors.Join(err, syscall.Statfs(home, &disk)); err != nil {
		t.Fatal(err)
	}
	defer lock.Release()
	for size, want := range map[uint64]string{1: "<nil>", disk.Blocks * uint64(disk.Bsize): "the node's reserve"} {
		cfg.StateBytes = func() uint64 { return size }
		if err := NewSchedule(cfg).newRound(p, lock, nil, BackupSummary{}).checkWrite(home, receiveStepBytes); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a state of %d bytes: %v, want %s", size, err, want)
		}
	}
}

package audit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

func TestFaultShowsBeforeALineIsLost(t *testing.T) {
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=64k"); err != nil {
		needtest.Missing(t, "mount a tmpfs: "+err.Error())
	}
	defer func() { _ = unix.Unmount(disk, unix.MNT_DETACH) }()
	folder, other := filepath.Join(disk, "audit"), filepath.Join(disk, "syslog")
	err := os.Mkdir(folder, 0o700)
	log, openErr := Open(filepath.Join(folder, "audit.log"), "n1", zerolog.Nop())
	if err := errors.Join(err, openErr, log.Ready(time.Now())); err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if err := os.WriteFile(other, make([]byte, 64<<10), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	for log.Ready(time.Now()) == nil {
		if err := log.Write(AuditRecord{Event: "push"}); err != nil {
			t.Fatalf("a line was lost while the log was ready: %v", err)
		}
	}
	if err := log.Fault(); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("on a full disk: %v", err)
	}
	if err := errors.Join(os.Remove(other), log.Ready(time.Now()), log.Fault(), os.RemoveAll(folder)); err != nil {
		t.Fatalf("with room again: %v", err)
	}
	if err := log.Ready(time.Now()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without its folder: %v", err)
	}
}

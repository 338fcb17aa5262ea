package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// TestAuditLogIsRotated renames the file during concurrent writes: no line is lost.
func TestAuditLogIsRotated(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit.log")
	log, err := Open(file, "n1", zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	var running sync.WaitGroup
	for i := range 4 {
		running.Go(func() {
			for j := range 100 {
				if err := log.Write(AuditRecord{RequestID: fmt.Sprintf("%d-%d", i, j)}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for i := range 5 {
		if err := os.Rename(file, fmt.Sprintf("%s.%d", file, i)); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Error(err)
		}
	}
	running.Wait()
	if err := os.Rename(file, file+".last"); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	if err := log.Write(AuditRecord{RequestID: "after"}); err != nil {
		t.Fatal(err)
	}
	if got := recordsOf(t, file); len(got) != 1 || got[0].RequestID != "after" {
		t.Errorf("the new file has %+v", got)
	}
	files, err := filepath.Glob(file + "*")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, file := range files {
		for _, record := range recordsOf(t, file) {
			seen[record.RequestID] = true
		}
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", file, info.Mode(), err)
		}
	}
	if len(seen) != 401 {
		t.Errorf("%d lines of 401 are there", len(seen))
	}
}

// hungDisk blocks each write until hung has a value.
type hungDisk struct {
	filetest.Log
	hung chan struct{}
}

func (d *hungDisk) Write(p []byte) (int, error) {
	<-d.hung
	return d.Log.Write(p)
}

// TestAuditLogHangs: one write waits for a hanging disk for a while, others fail at once, and the log recovers.
func TestAuditLogHangs(t *testing.T) {
	var log filetest.Log
	disk := &hungDisk{hung: make(chan struct{})}
	audit := New(disk, "n1", zerolog.New(&log))
	audit.disk.Patience = 50 * time.Millisecond
	if err := audit.Write(AuditRecord{Event: "first"}); !errors.Is(err, errAuditHangs) {
		t.Errorf("a write to a disk that hangs: %v", err)
	}
	audit.disk.Patience = time.Hour // from now on nobody may wait
	if err := audit.Ready(time.Now()); !errors.Is(err, errAuditHangs) {
		t.Errorf("it is ready: %v", err)
	}
	if err := audit.Write(AuditRecord{Event: "second"}); !errors.Is(err, errAuditHangs) {
		t.Errorf("a second write: %v", err)
	}
	if err := audit.Close(); !errors.Is(err, errAuditHangs) {
		t.Errorf("close: %v", err)
	}
	for _, event := range []string{"first", "second"} {
		if !strings.Contains(log.String(), `"event":"`+event+`"`) {
			t.Errorf("the node's own log has no line for the %s", event)
		}
	}
	close(disk.hung)
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return audit.Ready(time.Now()) == nil })
	if err := audit.Write(AuditRecord{Event: "third"}); err != nil {
		t.Error(err)
	}
	if got := disk.String(); !strings.Contains(got, `"event":"first"`) || !strings.Contains(got, `"event":"third"`) {
		t.Errorf("the audit log has %s", got)
	}
}

// recordsOf reads the records of an audit log.
func recordsOf(t *testing.T, file string) (records []AuditRecord) {
	t.Helper()
	content := filetest.ReadBytes(t, file)
	for decoder := json.NewDecoder(bytes.NewReader(content)); ; {
		var record AuditRecord
		if err := decoder.Decode(&record); errors.Is(err, io.EOF) {
			return records
		} else if err != nil {
			t.Fatalf("%s: %v", content, err)
		}
		records = append(records, record)
	}
}

//go:build linux

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// nights runs a node's schedule with a calendar of its own, and starts it anew each night.
type nights struct {
	*testing.T
	c   *Cluster
	cfg backup.ScheduleConfig
	now time.Time
	// meanwhile is called once, when the schedule next asks for a blob.
	meanwhile atomic.Pointer[func()]
}

func newNights(t *testing.T, c *Cluster) *nights {
	m := c.Members[0]
	n := &nights{T: t, c: c, now: time.Now().AddDate(-1, 0, 0)}
	data := interposed(t, m, func(path string) {
		if do := n.meanwhile.Load(); do != nil && strings.HasPrefix(path, "/blobs/") && n.meanwhile.CompareAndSwap(do, nil) {
			(*do)()
		}
	})
	n.cfg = backup.ScheduleConfig{BackupConfig: m.Config.Backup, Data: []string{data}, ReserveBytes: 1, ClusterID: m.running().Metadata().ClusterID, Log: zerolog.Nop()}
	n.cfg.To, n.cfg.Keep = t.TempDir(), 1
	return n
}

func (n *nights) next() *backup.Schedule {
	now := n.now.Add(24 * time.Hour)
	n.now, n.cfg.Now = now, func() time.Time { return now }
	return backup.NewSchedule(n.cfg)
}

// pass lets a night pass, which must end with this fault, or none, and with backups of these kinds.
func (n *nights) pass(fault, kinds string) (r *atoll.BackupReport) {
	n.Helper()
	s := n.next()
	ctx, stop := context.WithCancel(n.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	n.c.Eventually(FormTimeout, "the backup ends", func() error {
		if r = s.Report(); r.Running || r.Fault == "" && (fault != "" || r.LastUnixMs != n.now.UnixMilli()) {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	stop()
	n.must(<-ended)
	if !strings.Contains(r.Fault, fault) || fault == "" && r.Fault != "" || n.kinds() != kinds {
		n.Fatalf("fault %q with backups %q, want %q with %q", r.Fault, n.kinds(), fault, kinds)
	}
	return r
}

func (n *nights) location() backup.Location {
	return backup.Location{Path: n.cfg.To, KeyFile: n.cfg.KeyFile, S3: n.cfg.S3}
}

func (n *nights) kinds() string {
	all, _ := n.location().List(n.Context()) // none in a folder that is missing
	var kinds []string
	for _, one := range all {
		kinds = append(kinds, one.Kind)
	}
	return strings.Join(kinds, " ")
}

// state returns the file of a backup; 0 is the newest.
func (n *nights) state(i int) string {
	all, err := backupAt(n.cfg.To).List(n.Context())
	n.must(err)
	return filepath.Join(n.cfg.To, all[i].Metadata)
}

func (n *nights) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// blob pushes a new blob, and returns its file in the backup and how to delete it from the cluster.
func (n *nights) blob(size int) (file string, drop func()) {
	digest, err := n.c.PushBlob("loose", Bytes(uint64(time.Now().UnixNano()), size), n.c.Members...)
	n.must(err)
	return filepath.Join(n.cfg.To, "blobs", "sha256", digest[7:9], digest[7:]), func() {
		_, _, err := n.c.Members[0].expect(http.StatusAccepted, http.MethodDelete, "/v2/loose/blobs/"+digest, nil)
		n.must(err)
		n.c.Forget(digest)
	}
}

func (n *nights) has(want bool, files ...string) {
	n.Helper()
	for _, file := range files {
		if _, err := os.Stat(file); (err == nil) != want {
			n.Fatalf("%s: %v, want it there: %t", file, err, want)
		}
	}
}

func TestSchedule(t *testing.T) {
	needtest.Slow(t, "makes some thirty backups")
	t.Parallel()
	quick := func(cfg *settings.Config) { cfg.ShutdownTimeout = 5 * time.Second }
	c := Start(t, 1, quick)
	m := c.Members[0]
	run := func(name string, test func(n *nights)) { t.Run(name, func(t *testing.T) { test(newNights(t, c)) }) }

	run("full", func(n *nights) {
		if err := unix.Mount("tmpfs", n.cfg.To, "tmpfs", 0, "size=4m"); err != nil {
			needtest.Missing(n.T, "mount: "+err.Error())
		}
		defer func() { n.must(unix.Unmount(n.cfg.To, unix.MNT_DETACH)) }()
		n.cfg.Keep = 2
		_, drop := n.blob(2 << 20)
		n.pass("", "good")
		drop()
		n.pass("", "good good")
		_, drop = n.blob(2 << 20)
		defer drop()
		n.pass("the disk is full", "good good")
		n.cfg.Keep = 1
		n.pass("the disk is full", "good")
		n.pass("", "good")
	})
	run("reserve", func(n *nights) {
		n.cfg.ReserveBytes = 1 << 60
		n.pass("the node's reserve", "")
	})
	run("mount", func(n *nights) {
		good := n.pass("", "good")
		n.blob(10)
		n.meanwhile.Store(new(func() { _ = os.Rename(n.cfg.To, n.cfg.To+".away") }))
		n.pass("mount", "")
		n.must(os.RemoveAll(n.cfg.To))
		if r := n.pass("does not exist", ""); r.LastUnixMs != good.LastUnixMs || !r.Overdue {
			n.Errorf("after a restart without the folder: %v", r)
		}
		n.must(os.Mkdir(n.cfg.To, 0o700))
		n.pass("had backups, and has none now", "")
		n.must(os.Remove(n.cfg.To)) // so it is empty
		n.must(os.Rename(n.cfg.To+".away", n.cfg.To))
		n.pass("", "good")
	})
	run("cut off", func(n *nights) {
		n.pass("", "good")
		before := n.state(0)
		file, _ := n.blob(10)
		ctx, stop := context.WithCancel(n.Context())
		n.meanwhile.Store(new(func() {
			stop()
			panic(http.ErrAbortHandler) // or the blob might still arrive
		}))
		n.must(n.next().Run(ctx))
		if n.state(0) != before {
			n.Errorf("%s counts as a backup", n.state(0))
		}
		// What kill -9 leaves, and a file of somebody else.
		left := []string{n.cfg.To + "/.state-1/incoming", filepath.Dir(file) + "/.new-1", filepath.Dir(file) + "/notes"}
		for _, path := range left {
			n.must(os.MkdirAll(filepath.Dir(path), 0o700))
			n.must(os.WriteFile(path, nil, 0o600))
		}
		n.pass("", "good")
		n.has(false, left[0], left[1], before)
		n.has(true, left[2], file)
	})
	run("hangs", func(n *nights) {
		pipe := filepath.Join(n.cfg.To, "backup.json")
		n.must(unix.Mkfifo(pipe, 0o600))
		n.cfg.Every = time.Second
		s, ended := n.next(), make(chan error, 1)
		ctx, stop := context.WithCancel(n.Context())
		go func() { ended <- s.Run(ctx) }()
		writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns once the schedule reads
		stop()
		n.must(errors.Join(err, <-ended))
		defer func() { n.must(errors.Join(os.RemoveAll(n.cfg.To), writer.Close())) }()
		if r := s.Report(); !r.Overdue {
			n.Errorf("it reports %v", r)
		}
	})
	run("two writers", func(n *nights) {
		n.blob(10)
		refused := make(chan error, 1)
		n.meanwhile.Store(new(func() {
			_, err := backupAt(n.cfg.To).Backup(n.Context(), m.Config.Home(), true, false)
			refused <- err
			// As where locks don't reach other machines.
			_ = os.Remove(filepath.Join(n.cfg.To, ".lock"))
			_, _ = backupAt(n.cfg.To).Backup(n.Context(), m.Config.Home(), false, false)
		}))
		n.pass("locks don't work", "manual")
		if err := <-refused; !strings.Contains(fmt.Sprint(err), "another backup") {
			n.Errorf("a backup by hand meanwhile: %v", err)
		}
	})
	run("changes meanwhile", func(n *nights) {
		file, drop := n.blob(10)
		n.pass("", "good")
		drop()
		oldest := n.state(0)
		n.cfg.Keep = 2
		n.pass("", "good good")
		// An operator renames the oldest after it was found to have expired.
		n.cfg.Keep, n.cfg.Log = 1, zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
			if message == "old backup removed" {
				_ = os.Rename(oldest, filepath.Join(n.cfg.To, "pinned.atoll"))
			}
		}))
		n.pass("", "manual good")
		n.has(true, file)

		_, err := backupAt(n.cfg.To).Backup(n.Context(), m.Config.Home(), false, false)
		n.must(err)
		if all, err := backupAt(n.cfg.To).List(n.Context()); err != nil || !all[2].Current {
			n.Errorf("a backup without blobs has taken the good one's place: %+v, %v", all, err)
		}
	})
	run("unreadable", func(n *nights) {
		n.pass("", "good")
		_, drop := n.blob(20 << 10)
		for _, file := range m.ShardFiles() { // The other blobs are inline.
			os.Remove(file)
		}
		n.pass("1 blobs could not be read", "partial good")
		n.pass("1 blobs could not be read", "partial good")
		drop()
		n.pass("", "good")
	})
	run("older states are read in their turn", func(n *nights) {
		n.cfg.Keep, n.cfg.Reread = 9, 0
		old, drop := n.blob(10)
		n.pass("", "good")
		drop()
		lists, err := filepath.Glob(filepath.Join(n.cfg.Data[0], "*", "blob-lists", "*"))
		n.must(err)
		n.must(os.Truncate(lists[0], 32))
		n.pass("", "good good")
		n.has(true, old)

		rotten := n.state(1)
		info, err := os.Stat(rotten)
		n.must(err)
		n.must(os.WriteFile(rotten, make([]byte, info.Size()), 0o600))
		n.must(os.Chtimes(rotten, info.ModTime(), info.ModTime()))
		n.pass("", "good good good")
		n.has(true, old)
		n.cfg.Reread = time.Hour
		n.pass("old ones are not removed", "good good good good")
		n.cfg.Reread = 0
		n.pass("old ones are not removed", "good good good good good")
	})
	run("restore", func(n *nights) {
		n.cfg.Keep, n.cfg.Reread = 2, time.Hour
		pinned, drop := n.blob(10)
		n.pass("", "good")
		n.must(os.Rename(n.state(0), filepath.Join(n.cfg.To, "pinned.atoll")))
		drop()
		old, drop := n.blob(10)
		rotten, _ := n.blob(10)
		pushAllKinds(n.T, c, 1)
		n.pass("", "manual good")
		drop()
		n.must(os.WriteFile(rotten, make([]byte, 10), 0o600))
		n.pass("", "manual good good")
		n.must(os.Truncate(n.state(1), 1000))
		n.pass("old ones are not removed", "manual good good good")
		n.has(true, old)
		n.pass("", "manual good good")
		n.has(false, old)
		n.has(true, pinned)

		// A new cluster with the settings of the lost one leaves its backups alone.
		fresh := Start(n.T, 1, quick)
		other := newNights(n.T, fresh)
		other.cfg.To = n.cfg.To
		other.pass("another cluster's backup", "manual good good")
		summary, err := backupAt(n.cfg.To).Restore(n.Context(), fresh.Members[0].Config.Home(), backup.RestoreOptions{})
		if err != nil || summary.FaultCount > 0 {
			n.Fatal(summary, err)
		}
		for _, acked := range c.Acked() {
			n.must(fresh.Members[0].Read(acked))
		}
	})
}

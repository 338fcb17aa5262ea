package nodetest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

func TestBackupByHandBesideDeletions(t *testing.T) {
	t.Parallel()
	c, to := Start(t, 1), backup.Location{Path: t.TempDir()}
	n := newNights(t, c)
	// doomed pushes a blob, and returns the function that deletes it for good.
	doomed := func() func() {
		_, drop := n.blob(10)
		return func() {
			drop()
			_, err := cluster.CollectNow.Call(t.Context(), remote.Sender(c.Members[0].Config.Home()),
				cluster.CollectNowInput{Spare: "0s"})
			n.must(err)
		}
	}
	n.meanwhile.Store(new(doomed()))
	whole, err := to.Backup(t.Context(), n.cfg.Data[0], true, false)
	n.must(err)
	if n.meanwhile.Load() != nil {
		t.Fatal("no blob was deleted during the backup")
	}

	drops := make(chan func(), 1)
	drops <- doomed()
	restless := interposed(t, c.Members[0], func(path string) {
		if strings.HasPrefix(path, "/blobs/") {
			(<-drops)()
			drops <- doomed()
		}
	})
	if partial, err := to.Backup(t.Context(), restless, true, false); err != nil || partial.FaultCount != 1 {
		t.Errorf("a backup that loses a blob in every pass: %+v, %v", partial, err)
	}
	_, err = to.Backup(t.Context(), restless, false, false)
	n.must(err)
	checked, err := to.Check(t.Context())
	if err != nil || !checked.Restorable || checked.Metadata != whole.Metadata || !strings.Contains(fmt.Sprint(checked.Notes), "is newer") {
		t.Errorf("after a partial backup and one without blobs: %+v, %v", checked, err)
	}
	n.must(os.Truncate(filepath.Join(to.Path, "backup.json"), 5))
	_, err = to.Backup(t.Context(), restless, false, false)
	n.must(err)
	if checked, err := to.Check(t.Context()); !strings.Contains(fmt.Sprint(err), "name one of the metadata files") {
		t.Errorf("a backup without blobs has replaced a damaged summary: %+v, %v", checked, err)
	}
}

func TestBackupByHandHasTheGuardsOfTheSchedule(t *testing.T) {
	t.Parallel()
	mount := filepath.Join(t.TempDir(), "atoll")
	mustSucceed(t, os.Mkdir(mount, 0o700))
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Backup.To = mount })
	m := c.Members[0]
	c.Eventually(FormTimeout, "the status shows an unencrypted backup", func() error {
		status, err := m.Status()
		if err == nil && (!strings.Contains(fmt.Sprint(status.Notes), "are not encrypted") || status.Backups[0].Last == nil || status.Backups[0].Running) {
			return fmt.Errorf("it has %+v and %q", status.Backups, status.Notes)
		}
		return err
	})
	refused := func(folder, why string) {
		t.Helper()
		if _, err := backupAt(folder).Backup(t.Context(), m.Config.Home(), true, false); !strings.Contains(fmt.Sprint(err), why) {
			t.Errorf("a backup to %s: %v, want %q", folder, err, why)
		}
	}
	mustSucceed(t, os.Rename(mount, mount+".away"))
	refused(mount, "mount it")
	refused(mount+"/below", "mount it")
	mustSucceed(t, os.Mkdir(mount, 0o700))
	refused(mount, "had backups, and has none now")
	link := filepath.Join(t.TempDir(), "link")
	mustSucceed(t, os.Symlink(mount, link))
	refused(link+"/below", "had backups, and has none now")

	m.Stop()
	m.Config.ReserveBytes = 1 << 60
	m.Start()
	c.Leader()
	refused(t.TempDir(), "the node's reserve")
}

package nodetest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/backup"
)

// folderContent is all files of a folder, by name.
func folderContent(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		content := filetest.Read(t, filepath.Join(dir, entry.Name()))
		files[entry.Name()] = content
	}
	return files
}

// A backup never takes the place of another cluster's, nor of what this one had before it was recovered.
func TestBackupsOfTwoClusters(t *testing.T) { nettest.Run(t, testBackupsOfTwoClusters) }

func testBackupsOfTwoClusters(t *testing.T) {
	first, second := Start(t, 1), Start(t, 1)
	home, other := first.Members[0].Config.Home(), second.Members[0].Config.Home()
	to := t.TempDir()
	file := filepath.Join(to, "metadata-1.atoll") // as a backup that was cut off leaves it
	if _, err := backupAt(file).BackupMetadata(t.Context(), home); err != nil {
		t.Fatal(err)
	}
	refused := func(what string) {
		t.Helper()
		before := folderContent(t, to)
		_, folderErr := backupAt(to).Backup(t.Context(), other, false, false)
		_, fileErr := backupAt(file).BackupMetadata(t.Context(), other)
		if !errors.Is(folderErr, backup.ErrOtherCluster) || !errors.Is(fileErr, backup.ErrOtherCluster) {
			t.Errorf("%s: another cluster's backup: %v; %v", what, folderErr, fileErr)
		}
		if after := folderContent(t, to); fmt.Sprint(after) != fmt.Sprint(before) {
			t.Errorf("%s: another cluster's backup has changed the folder", what)
		}
	}
	refused("no complete backup found")
	if _, err := backupAt(to).Backup(t.Context(), home, false, false); err != nil {
		t.Fatal(err)
	}
	refused("with a backup")

	before := folderContent(t, to)
	m := first.Members[0]
	m.Stop()
	recovery := m.openRecovery(false)
	id, err := recovery.Recover(anyStep) // the survey would advise against it: nobody is missing
	if err != nil {
		t.Fatal(err)
	}
	m.closeRecovery(recovery)
	m.Start()
	m.WaitReady()
	summary, err := backupAt(to).Backup(t.Context(), home, false, false)
	if err != nil || summary.Cluster != id || !strings.Contains(summary.Metadata, id) {
		t.Fatalf("backup of the recovered cluster: %+v %v", summary, err)
	}
	if _, err := backupAt(file).BackupMetadata(t.Context(), home); !errors.Is(err, backup.ErrOtherCluster) {
		t.Errorf("the state before the recovery is replaced: %v", err)
	}
	after := folderContent(t, to)
	for name, content := range before {
		if name != "backup.json" && after[name] != content {
			t.Errorf("%s is not what it was before the recovery", name)
		}
	}
	refused("after the recovery")
}

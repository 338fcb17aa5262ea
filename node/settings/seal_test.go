package settings

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata/seal"
)

func TestLinksHideNoSealKeyInAFolderThatIsCopied(t *testing.T) {
	t.Chdir(t.TempDir())
	_, key := seal.NewKeyLine()
	err := errors.Join(
		os.Mkdir("disk", 0o700), os.Symlink("disk", "folder"), os.Symlink(filepath.Join("folder", "key"), "link"),
		os.WriteFile(filepath.Join("disk", "key"), []byte(key), 0o600), os.WriteFile("disk.key", []byte(key), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	for file, within := range map[string]bool{"folder/key": true, "disk/key": true, "link": true, "disk.key": false} {
		for _, folder := range []string{"folder", "disk"} {
			cfg := DefaultConfig()
			cfg.SealKeyFile, cfg.Data, cfg.Backup.To = file, []string{folder}, folder
			if _, err := cfg.SealKeys(); (err != nil) != within || within && !strings.Contains(err.Error(), "protects nothing") {
				t.Errorf("the key %s, with the data in %s: %v", file, folder, err)
			}
			if found := errors.Join(cfg.Shortfalls()...); strings.Contains(found.Error(), "among the backups") != within {
				t.Errorf("the key %s, with the backups in %s: %v", file, folder, found)
			}
		}
	}
}

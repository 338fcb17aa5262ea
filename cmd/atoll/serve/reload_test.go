package serve

import (
	"fmt"
	"strings"
	"testing"
)

func TestMissingBackupFolderFailsNoReload(t *testing.T) {
	for flags, want := range map[string]string{
		"":                              "does not exist: mount it",
		"--reload":                      "<nil>",
		"--reload --backup-keep=0":      "backup.keep: 0",
		"--reload --backup-to=relative": "expected the absolute path",
	} {
		args := []string{
			"config", "check", "--name=n1", "--bootstrap", "--data=" + t.TempDir(), "--backup-to=" + t.TempDir() + "/unmounted", "--registry-plain-http",
			"--cluster-address=127.0.0.1:5100", "--registry-listen=127.0.0.1:0", "--cluster-listen=127.0.0.1:0", "--operations-listen=127.0.0.1:0",
		}
		if _, err := runCommand(t, append(args, strings.Fields(flags)...)...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %s", flags, err, want)
		}
	}
}

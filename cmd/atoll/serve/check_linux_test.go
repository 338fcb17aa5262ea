package serve

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/outside"
)

// A lease holds up whoever opens the file, as a silent file server does.
func TestOnlyAStartWaitsForItsConfigurationFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "atoll.yaml")
	filetest.Write(t, path, "name: late\n")
	holder, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close()
	if _, err := unix.FcntlInt(holder.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skipf("this file system has no leases: %v", err)
	}
	started := make(chan string)
	go func() {
		flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
		config.AddFlags(flags)
		cfg, _ := config.Load(flags, []string{config.Variable + "=" + path})
		started <- cfg.Name
	}()

	if _, err := runCommand(t, "config", "check", path); !errors.Is(err, outside.ErrSilent) {
		t.Errorf("the check ends with %v", err)
	}
	holder.Close()
	if name := <-started; name != "late" {
		t.Errorf("the start has not waited for the file: its name is %q", name)
	}
}

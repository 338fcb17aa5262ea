//go:build linux

package deploytest

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/nodetest/ramdisk"
)

// patience bounds every wait, on a machine that is busy with other tests.
const patience = 2 * time.Minute

func TestMain(m *testing.M) {
	// The tests wait for nodes more than they compute. The command line, which is read later, may say otherwise.
	if err := flag.Set("test.parallel", "5"); err != nil {
		panic(err)
	}
	ramdisk.Use()
	m.Run()
}

func runsNodes(t *testing.T) {
	t.Helper()
	needtest.Slow(t, "runs nodes, which takes long")
	t.Parallel()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write replaces a file at once, and returns its path.
func write(t *testing.T, path, content string) string {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path+".new", []byte(content), 0o644))
	check(t, os.Rename(path+".new", path))
	return path
}

// output returns a command's standard output. An error has all that it printed.
func output(cmd *exec.Cmd) (string, error) {
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", cmd.Args[0], err, out, &complaints)
	}
	return string(out), nil
}

func run(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := output(exec.Command(argv[0], argv[1:]...))
	check(t, err)
	return out
}

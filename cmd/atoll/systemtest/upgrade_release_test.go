package systemtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// release is a commit that users run. Its program is built from the history, once for all tests of the run.
type release struct {
	version, commit string
	// level is the newest that it knows.
	level uint32
	// refusal is what it says of a data folder at the newest level.
	refusal string

	once sync.Once
	err  error
}

// newestLevel is the level that this program brings.
const newestLevel = 8

var lastRelease = &release{
	version: "0.7.0", commit: "1327813f73593a3aee4ff28b3584c51e0639d779", level: 7,
	refusal: "state is of a newer release: it has level 8, and this atoll knows levels 1 to 7: use the release that the other nodes run",
}

// errNoHistory: the commit can't be had from this clone.
var errNoHistory = errors.New("the history of this clone does not reach back to a release: get the rest of it, with 'git fetch --unshallow'")

// program returns the path of the release's program, which is among the builtPrograms.
func (r *release) program(t *testing.T) string {
	t.Helper()
	needtest.Programs(t, "git", "tar")
	path := program(t, "atoll") + "-" + r.version
	r.once.Do(func() { r.err = buildRelease(r.commit, path) })
	if errors.Is(r.err, errNoHistory) {
		needtest.Missing(t, r.err.Error())
	}
	if r.err != nil {
		t.Fatalf("build release %s: %v", r.version, r.err)
	}
	return path
}

// buildRelease builds the program of a commit from its own files, in a folder of its
// own: neither the clone nor what is checked out there changes.
func buildRelease(commit, path string) error {
	// Tests run in their package's folder; git archive takes no more than the folder that it runs in.
	const top = "../../.."
	if out, err := exec.Command("git", "-C", top, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", errNoHistory, out)
	}
	source, err := os.MkdirTemp("", "atoll-release-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(source) }() // it is in the folder for temporary files
	archive := filepath.Join(source, "archive.tar")
	for _, argv := range [][]string{
		{"git", "-C", top, "archive", "--format=tar", "--output=" + archive, commit},
		{"tar", "-xf", archive, "-C", source},
		{"go", "-C", source, "build", "-trimpath", "-ldflags=-w", "-buildvcs=false", "-o", path, "./cmd/atoll"},
	} {
		step := exec.Command(argv[0], argv[1:]...)
		step.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := step.CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w: %s", argv, err, out)
		}
	}
	return nil
}

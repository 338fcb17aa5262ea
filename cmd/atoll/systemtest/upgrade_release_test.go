package systemtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// firstRelease is the commit that counts as the first release: level 1 is what it
// knows. It is built from the history, so that its program is what users run.
const firstRelease = "a86f3636c3dd6351a96ad25df329d2e50e1b499b"

// errNoHistory: the commit can't be had from this clone.
var errNoHistory = errors.New("the history of this clone does not reach back to the first release, " + firstRelease + ": get the rest of it, with 'git fetch --unshallow'")

// builtRelease is the first release's program, built once for all tests of the run. Its
// file is among the builtPrograms.
var builtRelease struct {
	once sync.Once
	path string
	err  error
}

// releasedProgram returns the path of the first release's program.
func releasedProgram(t *testing.T) string {
	t.Helper()
	requireTool(t, "git", "tar")
	program(t, "atoll") // makes the folder
	b := &builtRelease
	b.once.Do(func() {
		b.path = filepath.Join(builtPrograms.dir, "atoll-first-release")
		b.err = buildRelease(firstRelease, b.path)
	})
	if errors.Is(b.err, errNoHistory) {
		skip(t, b.err.Error())
	}
	if b.err != nil {
		t.Fatal(b.err)
	}
	return b.path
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
			return fmt.Errorf("build the first release: %v: %w: %s", argv, err, out)
		}
	}
	return nil
}

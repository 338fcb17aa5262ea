// Package needtest decides which tests run. Plain "go test" runs those that are quick and need only Go.
// With TESTS=all, which .ci/test sets, the others run too.
package needtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// All reports whether all tests run, each at its full size.
func All() bool {
	return os.Getenv("TESTS") == "all"
}

// Slow skips a test unless all tests run. The reason says what makes the test slow or demanding.
func Slow(t testing.TB, reason string) {
	t.Helper()
	if !All() {
		t.Skipf("%s: set TESTS=all, or use .ci/test", reason)
	}
}

// Programs is for a test that runs other programs. It runs only among all tests, and if the programs are on the PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	Slow(t, "runs "+strings.Join(names, ", "))
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Missing(t, name+" is not installed")
		}
	}
}

// Root is for a test that requires root. It runs only among all tests.
func Root(t testing.TB) {
	t.Helper()
	Slow(t, "requires root")
	if os.Geteuid() != 0 {
		Missing(t, "requires root")
	}
}

// Missing skips a test for what this machine lacks, and adds it to the list in the file that TESTS_SKIPPED names.
// When CI runs all tests, the test fails instead.
func Missing(t testing.TB, reason string) {
	t.Helper()
	if All() && os.Getenv("CI") != "" {
		t.Fatalf("can't be skipped in CI: %s", reason)
	}
	if err := listSkipped(t.Name(), reason); err != nil {
		t.Fatalf("list the test as skipped: %v", err)
	}
	t.Skip(reason)
}

func listSkipped(test, reason string) error {
	path := os.Getenv("TESTS_SKIPPED")
	if path == "" {
		return nil
	}
	list, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	firstLine, _, _ := strings.Cut(reason, "\n")
	_, err = fmt.Fprintf(list, "%s: %s\n", test, firstLine)
	return errors.Join(err, list.Close())
}

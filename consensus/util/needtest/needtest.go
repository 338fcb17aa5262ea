// Package needtest decides which tests run. Plain "go test" runs those that are quick and need only Go.
// TESTS=most adds the others that need only Go and take seconds, and TESTS=all the rest. TESTS_SEED gives random tests more seeds.
package needtest

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// checkChoice fails for a mistyped value of TESTS, which would skip the test without a word.
func checkChoice(t testing.TB) {
	t.Helper()
	if tests := os.Getenv("TESTS"); !slices.Contains([]string{"", "quick", "most", "all"}, tests) {
		t.Fatalf("TESTS is %q: set it to quick, most or all, or leave it out", tests)
	}
}

// All reports whether all tests run, each at its full size.
func All() bool {
	return os.Getenv("TESTS") == "all"
}

// Long skips a test that takes seconds in a plain "go test". It runs with TESTS=most or TESTS=all, and if -run asks for it.
func Long(t testing.TB, reason string) {
	t.Helper()
	checkChoice(t)
	if !All() && os.Getenv("TESTS") != "most" && !isAskedFor() {
		t.Skipf("%s: set TESTS=most, or name it with -run", reason)
	}
}

// isAskedFor reports whether somebody has chosen the tests by their names.
var isAskedFor = func() bool { return flag.Lookup("test.run").Value.String() != "" }

// quickWithNodes is nil unless the package has called KeepQuick.
var quickWithNodes []string

// KeepQuick is for the TestMain of a package that has many tests with nodes. The named ones stay quick, and the others become Long.
func KeepQuick(tests ...string) { quickWithNodes = tests }

// Nodes is called where a test starts nodes. It does nothing unless the test's package has called KeepQuick.
func Nodes(t testing.TB) {
	t.Helper()
	test, _, _ := strings.Cut(t.Name(), "/")
	if quickWithNodes != nil && !slices.Contains(quickWithNodes, test) {
		Long(t, "starts nodes")
	}
}

// Slow skips a test unless all tests run. The reason says what makes the test slow or demanding.
func Slow(t testing.TB, reason string) {
	t.Helper()
	checkChoice(t)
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

// seedsApart keeps the seeds of one day from those of the next.
const seedsApart = 10_000

// Seeds returns the seeds of a test that draws its steps: so many fixed ones from first on. If TESTS_SEED has a number, which .ci/full
// takes from the date, as many others follow. Only the fixed ones are known to draw the interesting steps.
func Seeds(t testing.TB, first, count uint64) (seeds []uint64) {
	t.Helper()
	starts := []uint64{first}
	if text := os.Getenv("TESTS_SEED"); text != "" {
		number, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			t.Fatalf("TESTS_SEED must be a number like 20270101: %v", err)
		}
		starts = append(starts, number*seedsApart)
	}
	for _, start := range starts {
		for i := range count {
			seeds = append(seeds, start+i)
		}
	}
	return seeds
}

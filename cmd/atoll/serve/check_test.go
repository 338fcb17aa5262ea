package serve

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// runCommand runs the program with this package's commands.
func runCommand(t *testing.T, args ...string) (stdout string, err error) {
	t.Helper()
	var out bytes.Buffer
	root := cli.NewRoot("", cli.Section{Commands: []*cobra.Command{NewConfigCommand(), NewRescueCommand()}})
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(io.Discard)
	err = root.ExecuteContext(t.Context())
	return out.String(), err
}

// All that is wrong is said at once, and nothing that only follows from it.
func TestConfigCheckCommand(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "atoll.yaml")
	write := func(text string) {
		t.Helper()
		filetest.Write(t, file, text)
	}
	args := []string{"config", "check", file, "--name=n1", "--bootstrap", "--cluster-address=127.0.0.1:5100",
		"--registry-listen=127.0.0.1:0", "--cluster-listen=127.0.0.1:0"}
	write("colour: red\nparity: x\ndata: ~/atoll\nscrub: {bytes-per-second: 5}\noperations: {listen: \":x\"}\nauth: {htpasswd: /nowhere/users}\nregistry:\n  tls: {cert: /nowhere/cert, key: /nowhere/key}\n")
	_, err := runCommand(t, args...)
	if err == nil {
		t.Fatal("nothing is said")
	}
	want := []string{
		`line 1: unknown key "colour"`, `line 2: parity: "x" is not a whole number`, `line 3: data: "~/atoll" has a ~`,
		`operations.listen: ":x" has no port`, "scrub.bytes-per-second: 5 is less than 1 MiB", "registry.tls: read certificate: open /nowhere/cert", "auth.htpasswd: read password file: open /nowhere/users",
	}
	lines := strings.Split(err.Error(), "\n")
	if len(lines) != len(want) {
		t.Errorf("%d lines, want %d:\n%v", len(lines), len(want), err)
	}
	for _, text := range want {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("it does not say %q:\n%v", text, err)
		}
	}

	write("data: " + dir + "/data\nregistry: {plain-http: true}\noperations: {listen: \"127.0.0.1:0\"}\n")
	if out, err := runCommand(t, args...); err != nil || out != "the configuration is valid\n" {
		t.Errorf("a good one: %q, %v", out, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "data")); err == nil {
		t.Error("the check has made the data folder")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("the check has left something: %v, %v", left, err)
	}
	for _, folder := range []string{"/proc/atoll", "/proc/atoll/data"} { // not even root can make one there
		write("data: " + folder + "\nregistry: {plain-http: true}\noperations: {listen: \"127.0.0.1:0\"}\n")
		if _, err := runCommand(t, args...); err == nil || !strings.Contains(err.Error(), "data: ") || !strings.Contains(err.Error(), "/proc") {
			t.Errorf("a folder that can't be made, %s: %v", folder, err)
		}
	}
}

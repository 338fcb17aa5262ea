package systemtest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// onTerminal starts a command of atoll on a terminal. It returns the command, its keyboard, and what it writes.
func onTerminal(t *testing.T, args ...string) (*exec.Cmd, io.Writer, *filetest.Log) {
	t.Helper()
	outer, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	t.Cleanup(func() { outer.Close() })
	must(t, unix.IoctlSetPointerInt(int(outer.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(outer.Fd()), unix.TIOCGPTN)
	must(t, err)
	inner, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	defer inner.Close()
	cmd, screen := exec.CommandContext(t.Context(), program(t, "atoll"), args...), &filetest.Log{}
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = inner, inner, inner, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(t, cmd.Start())
	go func() { _, _ = io.Copy(screen, outer) }() // ends with the command
	return cmd, outer, screen
}

func TestCountdownBeforeForever(t *testing.T) {
	besideOthers(t)
	c := startDev(t, t.TempDir(), "--nodes=1")
	for _, repository := range []string{"web/a", "web/b", "db/a", "ci/a"} {
		pushRandom(t, c.host("n1"), repository, 1, 10)
	}
	policy := t.TempDir() + "/policy.yaml"
	must(t, os.WriteFile(policy, []byte(`{rules: [], retention: [{repositories: ["ci/**"], keep: {tags: [none]}}]}`), 0o600))
	command(t, program(t, "atoll"), "policy", "set", policy, "--data="+c.dir)
	wantTag := func(repository string, status int) {
		t.Helper()
		if got := proctest.HTTPStatus(t, "http://"+c.host("n1")+"/v2/"+repository+"/manifests/v1"); got != status {
			t.Errorf("%s:v1 answers %d, want %d", repository, got, status)
		}
	}
	shows := func(screen *filetest.Log, words string) {
		t.Helper()
		proctest.Eventually(t, proctest.CommandTimeout, "the terminal shows "+words, func() bool { return strings.Contains(screen.String(), words) })
	}

	for line, announced := range map[string]string{
		"delete web/** --forever": "repository web/b", "repository delete web/a --forever": "repository web/a", "retention run --forever": "ci/a: 1 tag and 1 image, such as v1",
	} {
		cmd, keyboard, screen := onTerminal(t, append(strings.Fields(line), "--data="+c.dir)...)
		shows(screen, "Ctrl-C")
		_, err := keyboard.Write([]byte{3})
		if must(t, err); cmd.Wait() == nil || !strings.Contains(screen.String(), announced) {
			t.Errorf("atoll %s, stopped by Ctrl-C: %s", line, screen)
		}
		shows(screen, "nothing was deleted")
	}
	wantTag("web/a", http.StatusOK)
	wantTag("ci/a", http.StatusOK)

	waiting, _, _ := onTerminal(t, "delete", "web/**", "--forever", "--data="+c.dir) // Nobody types anything.
	sure, _, screen := onTerminal(t, "delete", "db/**", "--forever", "--yes", "--data="+c.dir)
	must(t, sure.Wait())
	shows(screen, "deleted repository db/a")
	if piped := command(t, program(t, "atoll"), "delete", "ci/**", "--forever", "--data="+c.dir); strings.Contains(piped+screen.String(), "Ctrl-C") {
		t.Errorf("a command with --yes, or without a terminal, counts down: %s%s", screen, piped)
	}
	must(t, waiting.Wait())
	wantTag("web/b", http.StatusNotFound)
}

func TestTerminalIsAskedBeforeProtectionGoes(t *testing.T) {
	besideOthers(t)
	c := startDev(t, t.TempDir())
	atoll := func(line string) string {
		return command(t, append(strings.Fields(program(t, "atoll")+" "+line), "--data="+c.dir)...)
	}
	answer := func(line, warning, key string) error {
		cmd, keyboard, screen := onTerminal(t, append(strings.Fields(line), "--data="+c.dir)...)
		proctest.Eventually(t, proctest.CommandTimeout, line+" asks", func() bool { return strings.Contains(screen.String(), "[y/N]") })
		if !strings.Contains(screen.String(), warning) {
			t.Errorf("atoll %s asks without a reason: %s", line, screen)
		}
		_, err := io.WriteString(keyboard, key+"\n")
		must(t, err)
		return cmd.Wait()
	}
	atoll("immutable add web/** --tags v*")
	if answer("node remove n3", "only two nodes are left", "n") == nil || !strings.Contains(atoll("node list"), "n3") {
		t.Error("the node is removed after a no")
	}
	if answer("immutable remove web/**", "protects images", "n") == nil || !strings.Contains(atoll("immutable list"), "v*") {
		t.Error("the rule is removed after a no")
	}
	if err := answer("immutable remove web/**", "protects images", "y"); err != nil || strings.Contains(atoll("immutable list"), "v*") {
		t.Errorf("the rule stays after a yes: %v", err)
	}
}

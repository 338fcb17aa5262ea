package systemtest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// eventFollower is a running 'atoll repository events --follow'.
type eventFollower struct {
	cmd        *exec.Cmd
	out, notes filetest.Log
}

func followEvents(t *testing.T, args ...string) *eventFollower {
	t.Helper()
	f := &eventFollower{}
	f.cmd = exec.Command(program(t, "atoll"),
		append([]string{"repository", "events", "--follow", "--json", "--action=tag_moved"}, args...)...)
	f.cmd.Env, f.cmd.Stdout, f.cmd.Stderr = environ(t), &f.out, &f.notes
	if err := f.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.cmd.Process.Kill() }) // unless it has ended
	return f
}

// tags returns the tags of a repository that it has told of.
func (f *eventFollower) tags(t *testing.T, repository string) (tags []string) {
	t.Helper()
	text := f.out.String()
	for line := range strings.Lines(text[:strings.LastIndex(text, "\n")+1]) {
		var event struct{ Repository, Tag, Account string }
		if err := json.Unmarshal([]byte(line), &event); err != nil || event.Account != "user:admin" {
			t.Fatalf("%q: %v", line, err)
		}
		if event.Repository == repository {
			tags = append(tags, event.Tag)
		}
	}
	return tags
}

// TestEvents follows events by the command line, on this machine and through the balancer, while nodes are killed. Each push is told
// once.
func TestEvents(t *testing.T) {
	besideOthers(t)
	dir := filepath.Join(t.TempDir(), "data")
	c := startDev(t, dir, "--auth")
	for name, value := range map[string]string{"DOCKER_CONFIG": t.TempDir(), "XDG_CONFIG_HOME": t.TempDir(), "SSL_CERT_FILE": filepath.Join(dir, "registry", "trust", "ca.crt")} {
		setenv(t, name, value)
	}
	password := shownPassword.FindStringSubmatch(c.out.String())[1]
	command(t, program(t, "crane"), "auth", "login", c.host(""), "--username", "admin", "--password", password)
	logIn := exec.Command(program(t, "atoll"), "login", "https://"+c.host(""), "--username=admin", "--password-stdin")
	logIn.Env, logIn.Stdin = environ(t), strings.NewReader(password)
	if out, err := logIn.CombinedOutput(); err != nil {
		t.Fatalf("log in: %v: %s", err, out)
	}
	followers := []*eventFollower{followEvents(t, "--data="+dir), followEvents(t, "--server=https://"+c.host(""))}
	image := makeImage(t, 1000)
	began := 0
	proctest.Eventually(t, proctest.ReadyTimeout, "both follow", func() bool {
		began++
		cranePush(t, c.host(""), fmt.Sprint("begin:", began), image)
		return len(followers[0].tags(t, "begin")) > 0 && len(followers[1].tags(t, "begin")) > 0
	})
	var want []string
	for i, victim := range []string{"", "n1", "n2", "n3"} {
		if victim != "" {
			c.kill(victim)
		}
		tag := fmt.Sprint("v", i)
		cranePush(t, c.host(""), "app:"+tag, image)
		want = append(want, tag)
		if victim != "" {
			c.restart(victim)
		}
	}
	for _, f := range followers {
		proctest.Eventually(t, proctest.ReadyTimeout, "all pushes are told", func() bool { return len(f.tags(t, "app")) >= len(want) })
		if got := fmt.Sprint(f.tags(t, "app")); got != fmt.Sprint(want) {
			t.Errorf("%q tells of %s, not of %s; it noted\n%s", f.cmd.Args, got, want, &f.notes)
		}
		if err := f.cmd.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		if err := f.cmd.Wait(); err != nil {
			t.Errorf("after Ctrl-C: %v\n%s", err, &f.notes)
		}
	}
	all := command(t, program(t, "atoll"), "repository", "events", "--data="+dir, "--repository=app")
	if lines := strings.Split(all, "\n"); len(lines) != 2+len(want) || !strings.Contains(lines[0], "repository_created") || !strings.Contains(lines[2], "app:v0") {
		t.Errorf("all events of app are\n%s", all)
	}
	out, err := tryCommand(t, program(t, "atoll"), "repository", "events", "--data="+dir, "--after=x")
	if err == nil || !strings.Contains(out, "cursor") {
		t.Errorf("a wrong cursor: %v", err)
	}
}

package systemtest

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/tasks"
)

// An operator looks after a cluster from another machine: by a balancer, TLS and a login, without any data folder.
func TestOperateFromAnywhere(t *testing.T) {
	besideOthers(t)
	dir := filepath.Join(t.TempDir(), "data")
	c := startDev(t, dir, "--auth")
	password := shownPassword.FindStringSubmatch(c.out.String())[1]
	authority := filepath.Join(dir, "registry", "trust", "ca.crt")
	setenv(t, "SSL_CERT_FILE", authority)
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	setenv(t, "XDG_CONFIG_HOME", t.TempDir())
	command(t, program(t, "crane"), "auth", "login", c.host(""), "--username", "admin", "--password", password)
	for _, tag := range []string{"1.9", "1.10", "latest"} {
		cranePush(t, c.host(""), "team/app:"+tag, makeImage(t, 1<<20, 10))
	}
	// sh runs a command line as people write it, in a folder without any data.
	atoll, elsewhere := program(t, "atoll"), t.TempDir()
	sh := func(line string) string {
		t.Helper()
		return command(t, "sh", "-c", "cd "+elsewhere+" && "+strings.ReplaceAll(line, "atoll ", atoll+" "))
	}
	sh("printf %s '" + password + "' | atoll login " + c.file().Registry + " -u admin --password-stdin")

	if out := sh("atoll status --check"); !strings.Contains(out, "health   ok") {
		t.Errorf("status says %s", out)
	}
	tags := strings.Fields(sh("atoll tag list " + c.host("") + "/team/app --order version | awk 'NR > 1 {print $1}'"))
	if !slices.Equal(tags, []string{"1.10", "1.9", "latest"}) {
		t.Errorf("tags by version are %q", tags)
	}
	if out := sh("atoll image show " + c.host("") + "/team/app:1.9"); !strings.Contains(out, "by admin") || !strings.Contains(out, "LAYER") {
		t.Errorf("the image is %s", out)
	}
	if out := sh("atoll cluster verify"); !strings.Contains(out, "read ") || strings.Contains(out, " 0 blobs") {
		t.Errorf("verify says %s", out)
	}
	for _, id := range []string{"n1", "n2", "n3"} { // whichever node the balancer asks
		if out := sh("atoll upgrade check " + id); out != "node "+id+" can be stopped now" {
			t.Errorf("upgrade check of %s says %s", id, out)
		}
	}

	// A task outlives the command that has begun it, and is ended by another node.
	var task tasks.Task
	if err := json.Unmarshal([]byte(sh("atoll cluster verify --wait=false --json --rate 1KiB")), &task); err != nil {
		t.Fatal(err)
	}
	if out := sh("atoll cluster task list"); !strings.Contains(out, task.ID) {
		t.Errorf("tasks are %s", out)
	}
	sh("atoll cluster task end " + task.ID)

	// Shells learn names from the cluster, and hear nothing once it is gone.
	for line, want := range map[string]string{"drain ''": "n1 n2 n3 :4", "image show team/a": "team/app: :6", "image show team/app:1": "team/app:1.10 team/app:1.9 :4", "user disable a": "admin :4"} {
		if got := strings.Join(strings.Fields(sh("atoll __complete "+line+" 2>/dev/null")), " "); got != want {
			t.Errorf("%s is completed by %q, want %q", line, got, want)
		}
	}
	c.stop()
	if got := sh("atoll __complete drain '' 2>/dev/null"); got != ":4" {
		t.Errorf("without a cluster, drain is completed by %q", got)
	}
}

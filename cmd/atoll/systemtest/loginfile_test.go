package systemtest

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// loginFile is what clients keep of logins, and what a pull secret of Kubernetes has.
type loginFile struct {
	Auths map[string]map[string]string `json:"auths"`
}

// One login file, written by docker, lets docker, podman and skopeo push and pull, as people who are called as people
// are. A pull secret that has nothing but its "auth" does, too.
func TestLoginFile(t *testing.T) {
	besideOthers(t)
	requireDocker(t)
	needtest.Programs(t, "skopeo")
	podman := containersTool(t, "podman")
	c := startLogin(t, filepath.Join(t.TempDir(), "audit.log"))
	host := c.host("")
	for folder, name := range map[string]string{"/team/person": "Jürgen Groß", "/team/mailbox": "ann@example.com"} {
		password := c.operate("user", "add", name, "--group", "Developers")
		config := t.TempDir()
		docker := func(args ...string) { command(t, append([]string{"docker", "--config", config}, args...)...) }
		docker("login", host, "-u", name, "-p", password)

		file := filepath.Join(config, "config.json")
		var logins loginFile
		content, err := os.ReadFile(file)
		if err != nil || json.Unmarshal(content, &logins) != nil {
			t.Fatalf("%s: %v", content, err)
		}
		auth := base64.StdEncoding.EncodeToString([]byte(name + ":" + password))
		if got := logins.Auths[host]; len(got) != 1 || got["auth"] != auth {
			t.Errorf("docker has kept %d values of the login as %s, and not its name and password alone", len(got), name)
		}
		secret := filepath.Join(t.TempDir(), "dockerconfigjson")
		content, err = json.Marshal(loginFile{map[string]map[string]string{host: {"auth": auth}}})
		if err != nil || os.WriteFile(secret, content, 0o600) != nil {
			t.Fatal(err)
		}

		image := host + folder + ":docker"
		id := dockerImage(t, image, 1<<20)
		docker("push", "--quiet", image)
		repullDocker(t, image, id, func() { docker("pull", "--quiet", image) })
		for _, login := range []string{file, secret} {
			podman("rmi", "--all", "--force")
			podman("pull", "--quiet", "--authfile="+login, image)
			if got := podman("image", "inspect", "--format=sha256:{{.Id}}", image); got != id {
				t.Errorf("podman has pulled %s as %s, want %s", got, name, id)
			}
			podman("tag", image, host+folder+":podman")
			podman("push", "--quiet", "--authfile="+login, host+folder+":podman")
			command(t, "skopeo", "copy", "--authfile="+login, "docker://"+host+folder+":podman", "docker://"+host+folder+"-copy:skopeo")
			command(t, "skopeo", "copy", "--authfile="+login, "docker://"+host+folder+"-copy:skopeo", "dir:"+t.TempDir())
		}
	}
}

package systemtest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// docker search and podman search find what their users may pull, with and without a login.
func TestClientsSearch(t *testing.T) {
	besideOthers(t)
	dir := filepath.Join(t.TempDir(), "data")
	c := startDev(t, dir, "--auth", "--nodes=1", "--set=auth.refresh-life=1h")
	host, password := c.host(""), shownPassword.FindStringSubmatch(c.out.String())[1]
	setenv(t, "SSL_CERT_FILE", filepath.Join(dir, "registry", "trust", "ca.crt"))
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	atoll := func(args ...string) {
		command(t, slices.Concat([]string{program(t, "atoll")}, args, []string{"--data=" + dir})...)
	}
	atoll("project", "add", "open", "--visibility=public")
	atoll("project", "add", "closed", "--visibility=private")
	command(t, program(t, "crane"), "auth", "login", host, "--username", "admin", "--password", password)
	image := makeImage(t, 100)
	for _, name := range []string{"open/app", "closed/app", "open/lib"} {
		command(t, program(t, "crane"), "push", image, host+"/"+name+":1")
	}
	atoll("repository", "describe", "open/app", "Carts and orders")
	want := func(t *testing.T, how, out string, lines ...string) {
		t.Helper()
		if got := strings.Split(strings.ReplaceAll(out, host+"/", ""), "\n"); !slices.Equal(got, lines) {
			t.Errorf("%s: found %q, want %q", how, got, lines)
		}
	}

	t.Run("docker", func(t *testing.T) {
		requireDocker(t) // It trusts any certificate on 127.0.0.1.
		search := func(text string) string {
			return command(t, "docker", "search", "--format={{.Name}}:{{.Description}}", host+"/"+text)
		}
		want(t, "with a password", search("app"), "closed/app:", "open/app:Carts and orders")
		folder := t.TempDir()
		setenv(t, "DOCKER_CONFIG", folder)
		want(t, "without a login", search("app"), "open/app:Carts and orders")
		want(t, "by description", search("carts"), "open/app:Carts and orders")
		command(t, "docker", "login", host, "--username", "admin", "--password", password)
		if config, err := os.ReadFile(filepath.Join(folder, "config.json")); err != nil || !strings.Contains(string(config), "identitytoken") {
			t.Fatal("docker has kept no refresh token:", err)
		}
		want(t, "with a refresh token", search("app"), "closed/app:", "open/app:Carts and orders")
	})
	t.Run("podman", func(t *testing.T) {
		folder := t.TempDir()
		filetest.Write(t, filepath.Join(folder, "config.json"), "{}")
		setenv(t, "DOCKER_CONFIG", folder)
		podman := containersTool(t, "podman")
		want(t, "without a login", podman("search", "--format={{.Name}}", host+"/app"), "open/app")
		podman("login", "--username=admin", "--password="+password, host)
		want(t, "with a login", podman("search", "--format={{.Name}}", host+"/app"), "closed/app", "open/app")
	})
}

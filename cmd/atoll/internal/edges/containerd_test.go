package edges

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/internal/hostsfile"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// That containerd understands the file is shown in cmd/atoll/systemtest.
func TestContainerdKeepsTheSettingsOfOthers(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
		return name
	}
	const theirs, works = `server = "https://192.0.2.1"`, "<nil>"
	hosts, empty := write("a.example_5000_/hosts.toml", theirs), write("b.example/ca.crt", "")
	for _, step := range []struct{ args, says, has string }{
		{"a.example:5000", "--replace", theirs},
		{"b.example", "ca.crt would no longer apply", theirs},
		{"a.example:5000 --remove", "edit it yourself", theirs},
		{"../a.example", "the registry's host", theirs},
		{"a.example:5000 --replace --edge 127.0.0.1:5000", "take URLs", theirs},
		{"a.example:5000 --replace --ca-file " + empty, "--ca-file", theirs},
		{"a.example:5000 --replace", works, `[host."http://127.0.0.1:5000"]`},
		{"a.example:5000 --edge http://[::1]:500", "give a name", `server = "https://a.example:5000"`},
		{"a.example:5000 --edge http://localhost:500", works, `[host."http://localhost:500"]`},
		{"a.example:5000 --remove", works, theirs},
		{"c.example", works, theirs},
		{"c.example --remove", works, theirs},
		{"c.example --remove", works, theirs},
	} {
		cmd := newContainerdCommand()
		cmd.SetArgs(append(strings.Fields(step.args), "--dir", dir))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		if err := cmd.Execute(); !strings.Contains(fmt.Sprint(err), step.says) {
			t.Errorf("%s: %v, want %q", step.args, err, step.says)
		}
		if content, err := os.ReadFile(hosts); !strings.Contains(string(content), step.has) {
			t.Errorf("after %s the file has %q, %v, want %q", step.args, content, err, step.has)
		}
	}
	if left, err := os.ReadDir(dir); len(left) != 2 {
		t.Errorf("the folders are %v, %v", left, err)
	}
}

func TestContainerdKeepsTheCAs(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	const own = "containerd/certs.d/a.example/"
	for _, c := range []struct{ file, content, configPath, flag, names, says string }{
		{file: own + "atoll-ca.crt", content: ca, names: "atoll-ca.crt"},
		{file: "docker/certs.d/a.example/ca.crt", content: ca, names: "docker/certs.d/a.example/ca.crt"},
		{file: "other/_default/ca.crt", content: ca, configPath: "containerd/certs.d:other", names: "_default/ca.crt"},
		{file: "other/a.example/ca.crt", content: ca, configPath: "other:containerd/certs.d", says: "instead of"},
		{file: "docker/certs.d/a.example/hosts.toml", says: "no longer apply"},
		{file: "docker/certs.d/a.example/client.cert", says: "client certificate"},
		{file: "containerd/certs.d/_default/client.cert", flag: "--ca-file=ca.pem", says: "client certificate"},
		{file: "containerd/certs.d/_default/hosts.toml", content: `client = "x"`, flag: "--ca-file=ca.pem", says: "client certificate"},
		{file: "containerd/certs.d/_default/hosts.toml", content: `client = "x"`, flag: "--replace", names: "atoll-ca.crt"},
		{file: "containerd/certs.d/_default/hosts.toml", content: `ca = "x"`, flag: "--ca-file=ca.pem", names: registryCAFile},
		{file: "containerd/certs.d/_default/hosts.toml", content: `ca = "x"`, says: "no longer apply"},
		{file: "containerd/certs.d/_default/hosts.toml", content: `[host."http://mirror"]`, names: "atoll-ca.crt"},
	} {
		t.Chdir(t.TempDir())
		for name, content := range map[string]string{c.file: c.content, "ca.pem": ca, "containerd/config.toml": "plugins.cri.registry.config_path = '" + c.configPath + "'"} {
			if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		cmd := newContainerdCommand()
		cmd.SetArgs(strings.Fields("a.example --dir=containerd/certs.d " + c.flag))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		err := errors.Join(cmd.Execute(), cmd.Execute(), hostsfile.AddCA(own+"atoll-ca.crt")) // The last is what 'atoll trust' does.
		if (err == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: %v, want %q", c.file, err, c.says)
		}
		hosts, _ := os.ReadFile(own + hostsfile.Name)
		for _, want := range []string{"ca = [", c.names, "atoll-ca.crt"} {
			if err == nil && strings.Count(string(hosts), want) != 2 {
				t.Errorf("%s: the registry and the edge don't both have %s:\n%s", c.file, want, hosts)
			}
		}
	}
}

func TestContainerdWarnsOfConfigPath(t *testing.T) {
	const (
		old     = "[plugins.'io.containerd.grpc.v1.cri'.registry]\n"
		current = "[plugins.'io.containerd.cri.v1.images'.registry]\n"
		local   = "[plugins.'io.containerd.cri.v1.images']\nuse_local_image_pull = true\n"
	)
	for text, warns := range map[string]bool{
		"":                         false,
		old + "config_path = '/a'": true,
		"version = 2\n" + old + "config_path = '/b'":                      true,
		"version = 2\n" + old + "config_path = '/a'\nmirrors.x = {}":      true,
		"version = 2\n" + old + "config_path = '/a'":                      false,
		"version = 2\n" + old + "config_path = ''":                        true,
		"version = 2\n" + current + "config_path = '/a'":                  true,
		"version = 4\n" + old + "config_path = '/a'":                      true,
		"version = 4\n" + current + "config_path = '/a'":                  false,
		"version = 4\n" + current + "config_path = '/a:/b'":               true,
		"version = 3\n" + local + current + "config_path = '/a:/b'":       false,
		"version = 3\n[plugins.other.registry]\nconfig_path = '/a'":       true,
		"plugins.cri.registry = {config_path = '/a'} # of containerd 1.2": false,
		"version = ": true,
	} {
		file := filepath.Join(t.TempDir(), "config.toml")
		filetest.Write(t, file, text)
		var out strings.Builder
		readDaemonConfig(file).warnOfConfigPath(&out, "/a")
		if (out.Len() > 0) != warns {
			t.Errorf("for %q it prints %q", text, &out)
		}
	}
}

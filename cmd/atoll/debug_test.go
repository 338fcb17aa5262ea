package main

import (
	"archive/tar"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// debugArchive runs 'atoll cluster debug', and returns its files, unpacked, by name.
func debugArchive(t *testing.T, args ...string) map[string]string {
	t.Helper()
	unpack := func(packed io.Reader) io.Reader {
		plain, err := gzip.NewReader(packed)
		if err != nil {
			t.Fatal(err)
		}
		return plain
	}
	out, err := runCommand(t, append([]string{"cluster", "debug", "--to=-"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for archive := tar.NewReader(unpack(strings.NewReader(out))); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		var file io.Reader = archive
		if strings.HasSuffix(header.Name, ".pprof") {
			file = unpack(archive)
		}
		content, err := io.ReadAll(file)
		if err != nil {
			t.Fatal(err)
		}
		_, name, _ := strings.Cut(header.Name, "/")
		files[name] = string(content)
	}
}

func TestDebugHasNoSecrets(t *testing.T) {
	needtest.Nodes(t) // The second subtest reads what the first has left, so both are skipped or neither.
	dir := t.TempDir()
	data, log, file := filepath.Join(dir, "data"), filepath.Join(dir, "proxy.log"), filepath.Join(dir, "atoll.yaml")
	t.Setenv("ATOLL_LOG_FILE", filepath.Join(dir, "atoll.log"))
	t.Setenv("ATOLL_REGISTRY_HEADERS", "X-Key: hunter2")
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Key=hunter2")
	secrets := []string{"hunter2"}
	check := func(t *testing.T, files, want map[string]string) {
		t.Helper()
		for name, text := range want {
			if !strings.Contains(files[name], text) {
				t.Errorf("%s lacks %s:\n%.2000s", name, text, files[name])
			}
		}
		for name, content := range files {
			for _, secret := range secrets {
				if strings.Contains(content, secret) {
					t.Errorf("%s has the secret %s", name, secret)
				}
			}
		}
	}

	t.Run("running", func(t *testing.T) {
		n := startSecureNode(t)
		made := func(line string) string {
			out, err := runCommand(t, append(strings.Fields(line), "--data", n.data)...)
			if err != nil {
				t.Fatal(err)
			}
			return strings.TrimSpace(out)
		}
		endpoint := httptest.NewServer(http.NotFoundHandler())
		defer endpoint.Close()
		made("webhook add ci " + endpoint.URL + "/hunter2 --header Key=hunter2")
		password, robot, token := made("user add ann"), made("robot add ci"), made("node token create")
		login := base64.StdEncoding.EncodeToString([]byte("ann:" + password))
		secrets = append(secrets, password, login, robot, token[len(token)-20:])
		const tokenPath = "/token?service=atoll&scope=repository:app:pull"
		for secret, status := range map[string]int{robot: http.StatusOK, "hunter2": http.StatusUnauthorized} {
			expectAnswer(t, n.client, http.MethodGet, "https://ci:"+secret+"@"+n.registry+tokenPath, nil, status)
		}
		n.send(t, http.MethodPut, "/v2/app/manifests/two", []byte(index()), http.StatusCreated)

		// All private keys of the node are in a careless program's log, too.
		careless := fmt.Sprintf("%s %s Authorization: Basic %s https://ann:%s@r.example GET /v2/app?signature=hunter2\n", robot, token, login, password)
		keys := regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----\n.*\n(.*)\n[^-]*-----END`)
		err := filepath.WalkDir(filepath.Dir(n.data), func(path string, _ fs.DirEntry, _ error) error {
			if info, err := os.Stat(path); err == nil && info.Size() < 16<<10 {
				content, _ := os.ReadFile(path) // Some are folders.
				for _, key := range keys.FindAllStringSubmatch(string(content), -1) {
					careless, secrets = careless+key[0]+"\n", append(secrets, key[1])
				}
			}
			return nil
		})
		settings := fmt.Sprintf("data: %s\ntoken: %s\nparity: hunter2\n", data, token)
		if err := errors.Join(err, os.WriteFile(log, []byte(careless), 0o600), os.WriteFile(file, []byte(settings), 0o600)); err != nil {
			t.Fatal(err)
		}
		check(t, debugArchive(t, "--data", n.data, "--log", log, "--profile=1s"), map[string]string{
			"report.json": `"missing": {}`, "node/status.json": `"health"`, "node/settings.json": `"ATOLL_REGISTRY_HEADERS"`, "node/metrics.txt": "atoll_leader 1",
			"node/goroutines.txt": "consensus", "node/goroutine-leaks.txt": "goroutineleak profile: total",
			"node/heap.pprof": "inuse_space", "node/cpu.pprof": "samples",
			"logs/node.txt": "/v2/app/manifests/two", "logs/1-proxy.log": "PRIVATE KEY-----(hidden)",
		})
		if _, err := runCommand(t, "cluster", "debug", "--data", n.data, "--to", log); !errors.Is(err, fs.ErrExist) {
			t.Errorf("into a file that exists: %v", err)
		}
		// The node's folder goes with this subtest.
		if err := errors.Join(os.Mkdir(data, 0o700), os.Link(n.data+"/node.json", data+"/node.json"), os.Link(n.data+"/admin.sock", data+"/admin.sock")); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("down", func(t *testing.T) {
		check(t, debugArchive(t, "--config", file), map[string]string{
			"report.json": `"node/status.json": "the node is not running"`, "configured.json": "atoll.yaml: line 2", "node/node.json": `"n1"`,
			"node/files.txt": "admin.sock", "logs/node.txt": "stopping", "machine.txt": "MemTotal",
		})
	})
}

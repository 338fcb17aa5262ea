package systemtest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// A client finds what the nodes behind nginx can't see: a missing CA, a limit on bodies, and a forward proxy that refuses.
func TestCheckFromAClient(t *testing.T) {
	besideOthers(t)
	if _, err := findProxy("nginx"); err != nil {
		needtest.Missing(t, "nginx is not installed")
	}
	c, home := startProxied(t), t.TempDir()
	var err error
	if c.certificate, err = identity.MakeRegistryCertificate(filepath.Dir(c.certificate.Cert), []string{"127.0.0.1", "registry.test"}); err != nil {
		t.Fatal(err)
	}
	setenv(t, "XDG_CONFIG_HOME", home)
	setenv(t, "REGISTRY_AUTH_FILE", filepath.Join(home, "auth.json"))
	check := func(status int, args string, says ...string) {
		t.Helper()
		out, err := tryCommand(t, append([]string{program(t, "atoll"), "check", "--engines=none"}, strings.Fields(args)...)...)
		t.Logf("atoll check %s\n%s", args, out)
		if exit, failed := errors.AsType[*exec.ExitError](err); failed != (status != 0) || failed && exit.ExitCode() != status {
			t.Fatalf("%v, want status %d", err, status)
		}
		for _, part := range says {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), part) || strings.Contains(out, c.password) {
				t.Fatalf("want %q, and no password", part)
			}
		}
	}
	nginx := proxyRuns[1]
	good := c.run(t, nginx)
	nginx.without = "client_max_body_size 0;"
	limited := c.run(t, nginx)

	check(0, good, "login not checked", "image not checked")
	command(t, program(t, "crane"), "auth", "login", good, "--username", "alice", "--password", c.password)
	cranePush(t, good, "team/app:one", makeImage(t, 2<<20))
	check(0, good+"/team/app:one --push team/app", "alice, from 'docker login'", "blob ok", "read-back ok", "removal ok")

	login := exec.CommandContext(t.Context(), program(t, "atoll"), "login", limited, "-u", "alice", "--password-stdin", "--ca", c.certificate.CA)
	login.Env, login.Stdin = environ(t), strings.NewReader(c.password)
	if out, err := login.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	setenv(t, "SSL_CERT_FILE", os.DevNull)
	check(1, limited+" --push team/app", "alice, from 'atoll login'", "push FAILED 413", "client_max_body_size 0", "removal ok")
	check(0, limited+" --push team/new --push-size 512KiB", "deleted the temporary repository")
	check(1, limited+" --engines podman", "TLS ok", "podman FAILED podman lacks the CA")
	check(1, good, "TLS FAILED", "--ca")

	_, port, _ := net.SplitHostPort(good)
	name := "registry.test:" + port
	setenv(t, "HTTPS_PROXY", startTunnel(t, name, good))
	setenv(t, "NO_PROXY", "localhost")
	setenv(t, "SSL_CERT_FILE", c.certificate.CA)
	check(0, name, "DNS not checked the proxy", "via proxy", "registry ok")
	check(1, "other.test", "it refuses a connection to other.test:443", "HTTPS_PROXY")
	check(0, name+" --address 127.0.0.1", "connected to "+good)
}

// startTunnel returns the URL of a forward proxy that knows only one name.
func startTunnel(t *testing.T, name, address string) string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != name {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		server, dialErr := net.Dial("tcp", address)
		client, _, err := http.NewResponseController(w).Hijack()
		if err := errors.Join(dialErr, err); err != nil {
			t.Error(err)
			return
		}
		defer server.Close()
		defer client.Close()
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(client, server) }()
		_, _ = io.Copy(server, client)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

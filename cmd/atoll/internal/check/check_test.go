package check

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

var loopback = netip.MustParseAddr("127.0.0.1")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issue returns a certificate that is valid for two days around a day, counted from today. Without a parent, it signs itself.
func issue(name string, day int, parent *tls.Certificate) *tls.Certificate {
	return certtest.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name},
		IsCA: strings.HasSuffix(name, "-ca"), BasicConstraintsValid: true,
		NotBefore: time.Now().AddDate(0, 0, day-1), NotAfter: time.Now().AddDate(0, 0, day+1),
	}, parent)
}

func pemOf(c *tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw}))
}

// serve starts a registry with a certificate, and returns a check of it.
func serve(t *testing.T, certificate, root *tls.Certificate) *check {
	server := httptest.NewUnstartedServer(registrytest.New(t, registrytest.Options{}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{*certificate}}
	server.StartTLS()
	t.Cleanup(server.Close)
	host := fmt.Sprint("localhost:", server.Listener.Addr().(*net.TCPAddr).Port)
	return &check{registry: &url.URL{Scheme: "https", Host: host}, ca: pemOf(root), lookUp: leadsTo(loopback)}
}

func leadsTo(addresses ...netip.Addr) func(context.Context, string, string) ([]netip.Addr, error) {
	return func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if len(addresses) == 0 {
			return nil, &net.DNSError{Name: host, Err: "no such host"}
		}
		return addresses, nil
	}
}

func wantSteps(ctx context.Context, t *testing.T, c *check, ok bool, parts ...string) {
	t.Helper()
	report, err := c.run(ctx)
	must(t, err)
	for _, part := range parts {
		if report.OK != ok || !strings.Contains(fmt.Sprint(report.Steps), part) {
			t.Errorf("%+v, want %t and %q", report, ok, part)
		}
	}
}

func TestCertificates(t *testing.T) {
	root := issue("root-ca", 0, nil)
	whole := issue("localhost", 0, issue("middle-ca", 0, root))
	wantSteps(t.Context(), t, serve(t, whole, root), true, "TLS ok")
	for remedy, certificate := range map[string]*tls.Certificate{
		"renew the certificate":          issue("localhost", -5, root),
		"correct the clock":              issue("localhost", 5, root),
		"a certificate for localhost":    issue("other.test", 0, root),
		"atoll trust localhost:":         issue("localhost", 0, issue("other-ca", 0, nil)),
		`the chain lacks "CN=middle-ca"`: {Certificate: whole.Certificate[:1], PrivateKey: whole.PrivateKey},
	} {
		wantSteps(t.Context(), t, serve(t, certificate, root), false, "connection ok", "TLS failed", remedy)
	}
}

func TestUnusedFamily(t *testing.T) {
	v4, other, v6 := loopback, loopback.Next(), netip.IPv6Loopback()
	for _, test := range []struct {
		address, routed netip.Addr
		want            bool
	}{{v6, v4, true}, {v4, v6, true}, {v4, v4, false}, {other, v4, false}, {v6, netip.Addr{}, false}} {
		if isOfUnusedFamily(test.address, []netip.Addr{v4, other, v6}, func(a netip.Addr) bool { return a == test.routed }) != test.want {
			t.Errorf("%s with a route to %s: want %t", test.address, test.routed, test.want)
		}
	}
}

// folderOf writes files, given as name and text in turn.
func folderOf(t *testing.T, pairs ...string) string {
	dir := t.TempDir()
	for pair := range slices.Chunk(pairs, 2) {
		path := filepath.Join(dir, pair[0])
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(pair[1]), 0o600))
	}
	return dir
}

func TestEngines(t *testing.T) {
	root := issue("root-ca", 0, nil)
	ca, chain := pemOf(root), []*x509.Certificate{issue("r.test", 0, root).Leaf, root.Leaf}
	const docker, containerd = "docker/certs.d/r.test/", "containerd/certs.d/r.test/"
	for i, test := range []struct {
		installed, want string
		files           []string
	}{
		{"docker dockerd", failed, nil},
		{"docker", notChecked, nil},
		{"docker dockerd containerd", passed, []string{docker + "ca.crt", ca}},
		{"docker dockerd", failed, []string{docker + "ca.pem", ca}},
		{"docker dockerd", failed, []string{docker + "ca.crt", pemOf(issue("root-ca", 0, nil))}},
		{"docker dockerd", passed, []string{"ssl/certs/ca-certificates.crt", ca}},
		{"docker dockerd", notChecked, []string{"docker/daemon.json", `{"insecure-registries": ["192.0.2.0/24"]}`}},
		{"podman", passed, []string{docker + "ca.crt", ca}},
		{"podman", failed, []string{docker + "ca.crt", ca, "containers/certs.d/r.test/other", ""}},
		{"podman", passed, []string{"user/containers/certs.d/r.test/ca.crt", ca}},
		{"podman", notChecked, []string{"containers/registries.conf", "[[registry]]\nlocation = 'r.test'\ninsecure = true"}},
		{"podman", failed, []string{"containers/registries.conf", "[[registry]]\nlocation = 'r.test'\n[[registry]]\ninsecure = true"}},
		{"containerd", passed, []string{containerd + "ca.crt", ca}},
		{"containerd", failed, []string{containerd + "ca.crt", ca, containerd + "hosts.toml", "# ca = 'ca.crt'"}},
		{"containerd", passed, []string{containerd + "ca.pem", ca, containerd + "hosts.toml", "ca = [\n'ca.pem']"}},
	} {
		etc := folderOf(t, test.files...)
		m := machine{etc: etc, user: etc + "/user", linux: true, getenv: func(string) string { return "" }}
		m.has = func(program string) bool { return slices.Contains(strings.Fields(test.installed), program) }
		engines, err := m.engines(nil, "r.test")
		if err != nil || len(engines) != 1 {
			t.Fatalf("case %d has %d engines: %v", i, len(engines), err)
		}
		detail, err := engines[0].judge(chain, "r.test", netip.MustParseAddr("192.0.2.7"))
		if step := new(check).stepOf(t.Context(), "", engines[0].name, detail, err); step.Result != test.want {
			t.Errorf("case %d: %+v, want %s", i, step, test.want)
		}
	}
}

func TestStoredLogins(t *testing.T) {
	home := folderOf(t, "config.json", `{"auths": {"d.test": {"auth": "YW5uOnB3"}, "token.test": {"identitytoken": "x"}}}`,
		"auth.json", `{"auths": {"p.test": {"auth": "YW5uOnB3"}, "d.test": {"auth": "YW5uOnB3"}}}`)
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "DOCKER_CONFIG"} {
		t.Setenv(name, home)
	}
	t.Setenv("REGISTRY_AUTH_FILE", home+"/auth.json")
	for name, want := range map[string]login{"d.test": {"ann", "pw", "docker"}, "p.test": {"ann", "pw", "podman"}, "http://d.test": {}, "token.test": {}} {
		c, cmd, warnings := &check{}, NewCommand(), &strings.Builder{}
		cmd.SetContext(t.Context())
		cmd.SetErr(warnings)
		must(t, c.parseArguments([]string{name}))
		must(t, new(options).findCredentials(cmd, c))
		if c.login != want || (warnings.Len() > 0) != (name == "token.test") {
			t.Errorf("%s: %q with %q, want %q", name, c.login, warnings, want)
		}
	}
}

func TestWrongArguments(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	registry := registrytest.New(t, registrytest.Options{})
	for args, want := range map[string]string{
		"ann:hunter2@HOST": "without a login", "HOST/app app": "only one", "HOST App": `"App"`, "HOST --push app:v1": "without a tag",
		"HOST --push=": "not a repository", "HOST --push app --push-size 1": "not a size", "HOST --push-size 1MiB": "needs a repository",
		"HOST --address HOST": "without a port", "HOST --engines rkt": "not known", "HOST --user ann --engines none": "belong together",
	} {
		cmd := NewCommand()
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs(strings.Fields(strings.ReplaceAll(args, "HOST", strings.TrimPrefix(registry.URL, "http://"))))
		if said := fmt.Sprint(cmd.ExecuteContext(t.Context())); !strings.Contains(said, want) || strings.Contains(said, "hunter2") {
			t.Errorf("%s: %s, want %q", args, said, want)
		}
	}
}

package systemtest

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/operator/remote"
)

const (
	// proxiedLayer is larger than what proxies keep in memory, and than what some of
	// them take by default.
	proxiedLayer = 24 << 20
	// proxiedClient is where a client comes from. Proxies and nodes have other addresses.
	proxiedClient = "127.0.0.9"
)

// deniedLogin is a line of the audit log.
var deniedLogin = regexp.MustCompile(`"event":"login","result":"denied","login":"alice".*"client":"` + regexp.QuoteMeta(proxiedClient) + `"`)

// proxyRun is a proxy that runs by one of the files of deploy/.
type proxyRun struct {
	// file is the one that it starts with, more those that this names.
	file string
	more []string
	// program and args run it; DIR stands for the folder of the files.
	program string
	args    []string
	// settings stand in front of what is in the file: what has to do with this machine.
	settings string
	// without is a setting that is taken out of the file.
	without string
}

var proxyRuns = []proxyRun{
	{file: "haproxy-tls.cfg", program: "haproxy", args: []string{"-db", "-f", "DIR/haproxy-tls.cfg"}},
	{
		file: "nginx.conf", program: "nginx", args: []string{"-e", "stderr", "-c", "DIR/nginx.conf"},
		settings: "daemon off;\npid DIR/pid;\nerror_log stderr;\n",
	},
	{
		file: "Caddyfile", program: "caddy", args: []string{"run", "--adapter", "caddyfile", "--config", "DIR/Caddyfile"},
		settings: "{\n\tadmin off\n\tauto_https disable_redirects\n\tstorage file_system DIR\n}\n",
	},
	{file: "traefik.yaml", more: []string{"traefik-atoll.yaml"}, program: "traefik", args: []string{"--configFile=DIR/traefik.yaml"}},
}

// proxiedCluster is a cluster as the files of deploy/ have it, but for the addresses.
type proxiedCluster struct {
	*releasedCluster
	certificate identity.RegistryCertificate
	password    string
}

// startProxied starts three nodes, each with an address of its own, and the same ports.
func startProxied(t *testing.T) *proxiedCluster {
	t.Helper()
	setenv(t, "ATOLL_REGISTRY_TRUSTED_PROXIES", "127.0.0.1")
	setenv(t, "ATOLL_AUDIT_FILE", "-")
	c := &proxiedCluster{releasedCluster: planCluster(t, 3)}
	registry, operations := strconv.Itoa(proctest.FreePort(t)), strconv.Itoa(proctest.FreePort(t))
	for i, n := range c.spare {
		address := fmt.Sprintf("127.0.0.1%d", i+1)
		n.registry, n.operations = net.JoinHostPort(address, registry), net.JoinHostPort(address, operations)
	}
	var err error
	if c.certificate, err = identity.MakeRegistryCertificate(t.TempDir(), []string{"127.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	setenv(t, "SSL_CERT_FILE", c.certificate.CA)
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	c.found(program(t, "atoll"), 3)
	c.password = c.operate("user", "add", "alice", "--group", "admins")
	return c
}

// run starts a proxy by its file, with the addresses and the certificate of the test in it, and returns its own.
func (c *proxiedCluster) run(t *testing.T, p proxyRun) (host string) {
	t.Helper()
	dir := t.TempDir()
	host = net.JoinHostPort("127.0.0.1", strconv.Itoa(proctest.FreePort(t)))
	_, registry, _ := net.SplitHostPort(c.nodes[0].registry)
	_, operations, _ := net.SplitHostPort(c.nodes[0].operations)
	certificate := filetest.Read(t, c.certificate.Cert)
	key := filetest.Read(t, c.certificate.Key)
	write := func(name, content string) {
		filetest.Write(t, filepath.Join(dir, name), content)
	}
	write("registry.pem", certificate+key)
	write("registry.crt", certificate)
	write("registry.key", key)
	here := strings.NewReplacer(
		"n1.example.net", "127.0.0.11", "n2.example.net", "127.0.0.12", "n3.example.net", "127.0.0.13", ":5000", ":"+registry, "5200", operations,
		"bind :443", "bind "+host, "listen 443", "listen "+host, `":443"`, strconv.Quote(host), "https://registry.example.com", "https://"+host,
		"/etc/haproxy", dir, "/etc/nginx", dir, "/etc/caddy", dir, "/etc/traefik", dir, "DIR", dir,
		"user haproxy", "", "group haproxy", "", // only root may change them
		"\nhttp {", "\nhttp {\n"+strings.ReplaceAll("client_body_temp_path T; proxy_temp_path T; fastcgi_temp_path T; uwsgi_temp_path T; scgi_temp_path T;", "T", dir),
	)
	for _, name := range append([]string{p.file}, p.more...) {
		content := filetest.Read(t, filepath.Join("..", "..", "..", "deploy", name))
		text := content
		if name == p.file {
			text = p.settings + strings.Replace(text, p.without, "", 1)
		}
		write(name, here.Replace(text))
	}
	cmd, log := exec.Command(p.program), &filetest.Log{}
	var err error
	if cmd.Path, err = findProxy(p.program); err != nil {
		t.Fatal(err)
	}
	for _, arg := range p.args {
		cmd.Args = append(cmd.Args, here.Replace(arg))
	}
	cmd.Stdout, cmd.Stderr, cmd.Err = log, log, nil
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt) // nginx has children, which end with it
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s printed:\n%s", p.program, log)
		}
	})
	proctest.Eventually(t, proctest.ReadyTimeout, p.program+" has found the nodes", func() bool { return c.ask(t, host, "") == http.StatusUnauthorized })
	return host
}

// findProxy looks for a program where Debian has servers, too.
func findProxy(name string) (string, error) {
	if path, err := exec.LookPath(filepath.Join("/usr/sbin", name)); err == nil {
		return path, nil
	}
	return exec.LookPath(name)
}

// ask is a client of the address proxiedClient. It returns the status, 0 without an answer.
func (c *proxiedCluster) ask(t *testing.T, host, password string) int {
	t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(proxiedClient)}}
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: dialer.DialContext,
	}}
	request := requesttest.New(t, http.MethodGet, "https://"+host+"/v2/", nil)
	if password != "" {
		request.SetBasicAuth("alice", password)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	if realm := response.Header.Get("WWW-Authenticate"); response.StatusCode == http.StatusUnauthorized && !strings.HasPrefix(realm, `Bearer realm="https://`+host+`/token"`) {
		t.Errorf("clients log in at %s", realm)
	}
	return response.StatusCode
}

// serves has clients log in, push and pull by way of a proxy, while a node is dead that it may not have missed yet.
func (c *proxiedCluster) serves(t *testing.T, host, name string, flags ...string) {
	t.Helper()
	victim := c.nodes[len(c.nodes)-1]
	image, target := "docker-archive:"+makeImage(t, proxiedLayer, 100), "docker://"+host+"/proxies/"+name+":one"
	login := "alice:" + c.password
	command(t, "skopeo", "copy", "--dest-creds="+login, image, target)
	c.kill(victim)
	command(t, "skopeo", "copy", "--src-creds="+login, target, "dir:"+t.TempDir())
	command(t, program(t, "crane"), "auth", "login", host, "--username", "alice", "--password", c.password)
	cranePush(t, host, "proxies/"+name+":two", makeImage(t, 2<<20)).verify(t, host)
	c.start(victim, victim.program, flags...)
	c.waitReady(victim)
	if got := c.ask(t, host, c.password); got != http.StatusOK {
		t.Errorf("with its password a client gets %d", got)
	}
	if got := c.ask(t, host, "wrong"); got != http.StatusUnauthorized {
		t.Errorf("with a wrong password a client gets %d", got)
	}
	proctest.Eventually(t, proctest.ReadyTimeout, "the audit log has the client's address", func() bool {
		return slices.ContainsFunc(c.nodes, func(n *releasedNode) bool {
			return deniedLogin.MatchString(n.log.String())
		})
	})
	for _, n := range c.nodes {
		status, err := remote.Call(t.Context(), n.data, cluster.GetStatus, cluster.Quickly{})
		if err != nil || strings.Contains(strings.Join(status.Notes, "\n"), "trusted-proxies") {
			t.Errorf("%s says %v, %v", n.name, status, err)
		}
	}
}

// Proxies that run by the files of deploy/ let clients log in, push and pull while nodes come and go, and say who they are: first those that take
// TLS off, then one that passes it on.
func TestProxies(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "skopeo")
	c := startProxied(t)
	for _, p := range proxyRuns {
		t.Run(p.program, func(t *testing.T) {
			if _, err := findProxy(p.program); err != nil {
				if p.program == "traefik" {
					t.Skip("Debian has no traefik")
				}
				needtest.Missing(t, p.program+" is not installed")
			}
			c.serves(t, c.run(t, p), p.program)
		})
	}
	t.Run("passing TLS", func(t *testing.T) {
		if _, err := findProxy("haproxy"); err != nil {
			needtest.Missing(t, "haproxy is not installed")
		}
		secured := []string{"--registry-plain-http=false", "--registry-url=", "--registry-tls-cert=" + c.certificate.Cert, "--registry-tls-key=" + c.certificate.Key}
		c.kill(c.nodes...)
		for _, n := range c.nodes {
			c.start(n, n.program, secured...)
		}
		c.waitReady(c.nodes...)
		c.serves(t, c.run(t, proxyRun{file: "haproxy-tcp.cfg", program: "haproxy", args: []string{"-db", "-f", "DIR/haproxy-tcp.cfg"}}), "passed", secured...)
	})
}

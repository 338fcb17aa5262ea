package systemtest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// stops is how often TestStopsUnderLoad stops a node.
var stops = flag.Int("stops", 3, "how often TestStopsUnderLoad stops a node and starts it again")

// Nodes are stopped and started again, one after the other, while clients push as fast as they can: directly, through
// dev's balancer, and through HAProxy as in deploy/haproxy.cfg. No request fails.
func TestStopsUnderLoad(t *testing.T) {
	alone(t)
	needtest.Programs(t, "/usr/sbin/haproxy")
	c := startDev(t, t.TempDir())
	nodes := []string{c.host("n1"), c.host("n2"), c.host("n3")}
	haproxy := c.startHAProxy()
	var pushers []*pusher
	for _, way := range []struct {
		name  string
		hosts []string
	}{
		{"direct", nodes}, {"direct", []string{nodes[1], nodes[2], nodes[0]}},
		{"balancer", []string{c.host("")}}, {"haproxy", []string{haproxy}},
	} {
		pushers = append(pushers,
			&pusher{name: way.name + "/net-http", hosts: way.hosts, transport: &http.Transport{}},
			&pusher{name: way.name + "/raw", hosts: way.hosts, transport: &rawTransport{}})
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var pushing sync.WaitGroup
	for i, p := range pushers {
		pushing.Go(func() { p.run(ctx, "stops/"+strconv.Itoa(i)) })
	}
	var longest time.Duration
	for i := range *stops {
		id := "n" + strconv.Itoa(i%3+1)
		longest = max(longest, c.terminate(id))
		c.restart(id)
	}
	cancel()
	pushing.Wait()
	requests, failures := 0, 0
	for _, p := range pushers {
		t.Logf("%-18s %6d requests, %d failed", p.name, p.requests, len(p.failures))
		for _, failure := range p.failures {
			t.Errorf("%s: %v", p.name, failure)
		}
		if p.requests < 10**stops {
			t.Errorf("%s: %d requests show nothing", p.name, p.requests)
		}
		requests, failures = requests+p.requests, failures+len(p.failures)
	}
	t.Logf("%d stops, the longest of %s: %d requests, %d failed", *stops, longest.Round(time.Millisecond), requests, failures)
}

// terminate ends a node by SIGTERM and says how long that took.
func (c *devCluster) terminate(id string) time.Duration {
	c.t.Helper()
	pid, began := c.node(id).PID, time.Now()
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		c.t.Fatalf("stop node %s, process %d: %v", id, pid, err)
	}
	if h, ok := c.byHand[id]; ok && h.cmd.Process.Pid == pid {
		if err := h.cmd.Wait(); err != nil {
			c.t.Errorf("node %s does not end well: %v\n%s", id, err, h.log)
		}
	}
	proctest.Eventually(c.t, proctest.StopTimeout, fmt.Sprintf("node %s, process %d, has stopped", id, pid), func() bool { return !proctest.Alive(pid) })
	return time.Since(began)
}

// startHAProxy runs HAProxy as deploy/haproxy.cfg has it, but for the addresses, and returns its own.
func (c *devCluster) startHAProxy() (host string) {
	c.t.Helper()
	content := filetest.Read(c.t, "../../../deploy/haproxy.cfg")
	host = net.JoinHostPort("127.0.0.1", strconv.Itoa(proctest.FreePort(c.t)))
	config := strings.Replace(content, "bind :5000", "bind "+host, 1)
	config = regexp.MustCompile(`(?m)^    server (n\d) .*$`).ReplaceAllStringFunc(config, func(line string) string {
		id := strings.Fields(line)[1]
		_, port, _ := net.SplitHostPort(withoutScheme(c.node(id).Operations))
		return "    server " + id + " " + c.host(id) + " check port " + port
	})
	path := filepath.Join(c.t.TempDir(), "haproxy.cfg")
	filetest.Write(c.t, path, config)
	cmd, log := exec.Command("/usr/sbin/haproxy", "-db", "-f", path), &filetest.Log{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
		if c.t.Failed() {
			c.t.Logf("HAProxy printed:\n%s", log)
		}
	})
	proctest.Eventually(c.t, proctest.ReadyTimeout, "HAProxy has found the nodes", func() bool { return proctest.HTTPStatus(c.t, "http://"+host+"/v2/") == http.StatusOK })
	return host
}

// pusher pushes small blobs and manifests, one request after the other, and sends none twice.
type pusher struct {
	name string
	// hosts are asked in turn, the first one as long as it accepts connections.
	hosts     []string
	transport http.RoundTripper
	requests  int
	failures  []error
}

func (p *pusher) run(ctx context.Context, repository string) {
	for i := 0; ctx.Err() == nil; i++ {
		// Some are in the metadata, others in shards.
		content := randomBytes([]int{1 << 10, 40 << 10}[i%2])
		if err := p.push(repository, content); err != nil {
			p.failures = append(p.failures, fmt.Errorf("%s %w", time.Now().Format("15:04:05.000"), err))
		}
	}
}

// push pushes a blob, and a manifest that is about it.
func (p *pusher) push(repository string, content []byte) error {
	digest := digestOf(content)
	location, err := p.do(http.StatusAccepted, http.MethodPost, "/v2/"+repository+"/blobs/uploads/", nil)
	if err != nil {
		return err
	}
	if location, err = p.do(http.StatusAccepted, http.MethodPatch, location, content); err != nil {
		return err
	}
	separator := "?"
	if strings.Contains(location, "?") {
		separator = "&"
	}
	if _, err = p.do(http.StatusCreated, http.MethodPut, location+separator+"digest="+url.QueryEscape(digest), nil); err != nil {
		return err
	}
	manifest := fmt.Sprintf(`{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",`+
		`"config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":%q,"size":%d},"layers":[]}`, digest, len(content))
	_, err = p.do(http.StatusCreated, http.MethodPut, "/v2/"+repository+"/manifests/latest", []byte(manifest))
	return err
}

// do sends one request, and returns where the answer points. It asks the next host if one accepts no connection: then
// nothing was sent.
func (p *pusher) do(status int, method, path string, body []byte) (location string, err error) {
	var answer *http.Response
	for range p.hosts {
		request, err := http.NewRequest(method, "http://"+p.hosts[0]+path, bytes.NewReader(body))
		if err != nil {
			return "", err
		}
		request.Header.Set("Content-Type", "application/vnd.oci.image.manifest.v1+json") // of blobs it does not matter
		answer, err = p.transport.RoundTrip(request)
		if err == nil {
			break
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			p.requests++
			return "", fmt.Errorf("%s %s: %w", method, path, err)
		}
		p.hosts = slices.Concat(p.hosts[1:], p.hosts[:1])
	}
	if answer == nil {
		return "", fmt.Errorf("%s %s: none of %v accepts a connection", method, path, p.hosts)
	}
	p.requests++
	defer answer.Body.Close()
	content, err := io.ReadAll(answer.Body)
	if err != nil {
		return "", fmt.Errorf("%s %s: %s: %w", method, path, answer.Status, err)
	}
	if answer.StatusCode != status {
		return "", fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, content)
	}
	return answer.Header.Get("Location"), nil
}

// rawTransport keeps one connection and knows nothing of repetition: it uses the connection until it is told not to.
type rawTransport struct {
	conn   net.Conn
	reader *bufio.Reader
}

// RoundTrip implements http.RoundTripper.
func (r *rawTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if r.conn == nil {
		conn, err := net.DialTimeout("tcp", request.URL.Host, proctest.CommandTimeout)
		if err != nil {
			return nil, err
		}
		r.conn, r.reader = conn, bufio.NewReader(conn)
	}
	answer, err := r.exchange(request)
	if err != nil || answer.Close {
		r.conn.Close()
		r.conn = nil
	}
	return answer, err
}

func (r *rawTransport) exchange(request *http.Request) (*http.Response, error) {
	if err := r.conn.SetDeadline(time.Now().Add(proctest.CommandTimeout)); err != nil {
		return nil, err
	}
	if err := request.Write(r.conn); err != nil {
		return nil, err
	}
	answer, err := http.ReadResponse(r.reader, request)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(answer.Body)
	answer.Body = io.NopCloser(bytes.NewReader(content))
	return answer, err
}

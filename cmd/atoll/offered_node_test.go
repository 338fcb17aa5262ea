package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/needtest"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/identity"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// offeredByNode lists what a running node answers, and what it measures.
func offeredByNode(t *testing.T, today offers) {
	t.Helper()
	n := startOffered(t)
	offeredAPI(t, today, n)
	offeredClusterSettings(t, today, n)
	n.work(t)
	n.printed(t)
	for _, request := range adminRequests() {
		answer := n.admin(t, request)
		takes, gives := "nothing", "bytes"
		if request.body != nil {
			takes = jsonType(t, today, reflect.TypeOf(request.body))
		}
		if request.answer != nil {
			gives = jsonType(t, today, reflect.TypeOf(request.answer))
			checkJSON(t, request.method+" "+request.path, answer, request.answer)
		}
		today.add(t, "admin.sock "+request.method+" "+request.path, "takes "+takes+", gives "+gives)
	}
	offeredWebhooks(t, today, n)
	n.useOutside(t)
	var metrics string
	proctest.Eventually(t, proctest.ReadyTimeout, "the node has the metrics that it counts in the background", func() bool {
		metrics = string(n.get(t, "http://"+n.operations+"/metrics"))
		return strings.Contains(metrics, "atoll_edges_token_expiry_timestamp_seconds{") && strings.Contains(metrics, "atoll_survives_nodes ")
	})
	offeredMetrics(t, today, metrics)
	offeredAudit(t, today, n.audit)
	for _, path := range registryPaths {
		for _, method := range n.methods(t, "https://"+n.registry+path) {
			today.add(t, "registry "+method+" "+path, "")
		}
	}
	for _, path := range operationsPaths {
		for _, method := range n.methods(t, "http://"+n.operations+path) {
			today.add(t, "operations "+method+" "+path, "")
		}
	}
}

// offeredNode is a cluster of one node in this process.
type offeredNode struct {
	// data is its data folder, audit the log of who did what.
	data, audit          string
	registry, operations string
	// authority is the file of who has signed its certificate.
	authority string
	// client trusts its certificate; socket reaches admin.sock.
	client, socket *http.Client
	// values are what stands for {NAME} in paths.
	values  *strings.Replacer
	outside *outsiders
}

// startOffered runs a node until the test is over.
func startOffered(t *testing.T) *offeredNode {
	t.Helper()
	needtest.Nodes(t)
	dir := t.TempDir()
	certificate, err := identity.MakeRegistryCertificate(filepath.Join(dir, "registry"), []string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	authority, err := os.ReadFile(certificate.CA)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(authority) {
		t.Fatalf("%s: %v", certificate.CA, err)
	}
	port := proctest.FreePort(t)
	address := func(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port+i)) }
	n := &offeredNode{data: filepath.Join(dir, "n1"), audit: filepath.Join(dir, "audit"), registry: address(0), operations: address(2), authority: certificate.CA}
	n.outside = startOutside(t)
	file := n.outside.configure(t)
	n.client = &http.Client{Timeout: proctest.CommandTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	n.socket = &http.Client{Timeout: proctest.CommandTimeout, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			folder, err := os.Open(n.data) // by which a socket's path is short enough
			if err != nil {
				return nil, err
			}
			defer folder.Close()
			var dialer net.Dialer
			return dialer.DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d/%s", folder.Fd(), socket.Name))
		},
	}}
	ctx, stop := context.WithCancel(context.Background())
	ended, log := make(chan error, 1), &proctest.Output{}
	go func() {
		ended <- run(ctx, []string{
			"serve", "--name=n1", "--bootstrap", "--data=" + n.data, "--audit-file=" + n.audit, "--audit-pulls",
			"--registry-listen=" + n.registry, "--cluster-listen=" + address(1), "--cluster-address=" + address(1), "--operations-listen=" + n.operations,
			"--registry-tls-cert=" + certificate.Cert, "--registry-tls-key=" + certificate.Key,
			"--config=" + file,
			"--shutdown-timeout=5s", // A node that stops waits a tenth of it for clients.
		}, log, log)
	}()
	t.Cleanup(func() {
		n.client.CloseIdleConnections()
		n.socket.CloseIdleConnections()
		stop()
		if err := <-ended; err != nil {
			t.Errorf("the node has ended: %v", err)
		}
		if t.Failed() {
			t.Logf("the node has said:\n%s", log)
		}
	})
	proctest.Eventually(t, proctest.ReadyTimeout, "the node is ready", func() bool {
		return len(ended) > 0 || proctest.HTTPStatus(t, "http://"+n.operations+"/readyz") == http.StatusOK
	})
	if len(ended) > 0 {
		t.FailNow() // The cleanup says why.
	}
	return n
}

// work has the node do what some metrics, and fields of the audit log, appear with.
func (n *offeredNode) work(t *testing.T) {
	t.Helper()
	blob := bytes.Repeat([]byte("atoll"), 100<<10)
	sum := sha256.Sum256(blob)
	digest := "sha256:" + hex.EncodeToString(sum[:])
	_, header := n.send(t, http.MethodPost, "/v2/app/blobs/uploads/", nil, http.StatusAccepted)
	n.send(t, http.MethodPut, header.Get("Location")+"?digest="+digest, blob, http.StatusCreated)
	n.send(t, http.MethodPut, "/v2/app/manifests/one", []byte(emptyIndex), http.StatusCreated)
	token := n.operate(t, "token", "create")
	n.values = strings.NewReplacer("{digest}", digest, "{token}", strings.Split(token, ".")[1])
	n.logIn(t)
}

// logIn gets a token as a robot, and none with a wrong secret.
func (n *offeredNode) logIn(t *testing.T) {
	t.Helper()
	var made access.AccountAnswer
	if err := json.Unmarshal([]byte(n.operate(t, "robot", "create", "worker", "--json")), &made); err != nil {
		t.Fatal(err)
	}
	as := func(secret string) string {
		return "https://" + url.UserPassword("worker", secret).String() + "@" + n.registry + "/token?service=atoll&scope=repository:app:pull"
	}
	n.get(t, as(string(made.Secret)))
	n.do(t, n.client, http.MethodGet, as("wrong"), nil, http.StatusUnauthorized)
}

// printed runs the commands that print JSON, and looks at what they print.
func (n *offeredNode) printed(t *testing.T) {
	t.Helper()
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(policy, []byte(somePolicy), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, printed := range printedJSONs(policy) {
		if printed.args == nil {
			continue
		}
		args := slices.Concat(strings.Fields(printed.command)[1:], printed.args, []string{"--json", "--data=" + n.data})
		out, err := runCommand(t, args...)
		if err != nil {
			t.Errorf("%q: %v", args, err)
			continue
		}
		checkJSON(t, printed.command, []byte(out), printed.answer)
	}
}

// admin carries out a request to admin.sock and returns the answer.
func (n *offeredNode) admin(t *testing.T, request adminRequest) []byte {
	t.Helper()
	var body []byte
	var err error
	if request.body != nil {
		if body, err = json.Marshal(request.body); err != nil {
			t.Fatal(err)
		}
	}
	answer, _ := n.send(t, request.method, n.values.Replace(request.path), body, http.StatusOK)
	return answer
}

// send puts a request to admin.sock, which must be answered with a status.
func (n *offeredNode) send(t *testing.T, method, path string, body []byte, want int) ([]byte, http.Header) {
	t.Helper()
	return n.do(t, n.socket, method, "http://admin"+path, body, want)
}

// get returns what is at a URL.
func (n *offeredNode) get(t *testing.T, target string) []byte {
	t.Helper()
	answer, _ := n.do(t, n.client, http.MethodGet, target, nil, http.StatusOK)
	return answer
}

// methods returns by which methods a URL is answered. No route has the one that is asked
// with, so that nothing is done.
func (n *offeredNode) methods(t *testing.T, target string) []string {
	t.Helper()
	_, header := n.do(t, n.client, http.MethodOptions, target, nil, http.StatusMethodNotAllowed)
	return strings.Fields(strings.ReplaceAll(header.Get("Allow"), ",", " "))
}

func (n *offeredNode) do(t *testing.T, client *http.Client, method, target string, body []byte, want int) ([]byte, http.Header) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, target, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: read answer: %v", method, target, err)
	}
	if response.StatusCode != want {
		t.Errorf("%s %s answers %s, want %d: %.1000s", method, target, response.Status, want, answer)
	}
	return answer, response.Header
}

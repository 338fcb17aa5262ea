package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// secureNode is a cluster of one node with TLS, which 'atoll serve' runs in this process.
type secureNode struct {
	// data is its data folder.
	data string
	// registry and operations are the addresses of its ports.
	registry, operations string
	// authority is the file of the CA that has signed its certificate.
	authority string
	// client trusts that CA, and socket reaches admin.sock.
	client, socket *http.Client
}

// startSecureNode runs a node until the test is over.
func startSecureNode(t *testing.T) *secureNode {
	t.Helper()
	needtest.Nodes(t)
	dir := t.TempDir()
	certificate, err := identity.MakeRegistryCertificate(filepath.Join(dir, "registry"), []string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	port := proctest.FreePort(t)
	address := func(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port+i)) }
	n := &secureNode{data: filepath.Join(dir, "n1"), registry: address(0), operations: address(2)}
	n.authority = certificate.CA
	n.connect(t)

	outside := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(outside.Close)
	n.serve(t,
		"--name=n1", "--bootstrap", "--data="+n.data, "--audit-file="+filepath.Join(dir, "audit"), "--audit-pulls",
		"--registry-listen="+n.registry, "--operations-listen="+n.operations,
		"--cluster-listen="+address(1), "--cluster-address="+address(1),
		"--registry-tls-cert="+certificate.Cert, "--registry-tls-key="+certificate.Key,
		"--backup-to="+t.TempDir(), "--tracing-endpoint="+outside.URL,
		// Nobody logs in at the issuer, but its users can be named.
		fmt.Sprintf(`--auth-issuers=[{issuer: "https://%s", audience: atoll, prefix: "sso:"}]`,
			outside.Listener.Addr()),
		"--shutdown-timeout=5s", // A node that stops waits a tenth of it for clients.
	)
	return n
}

// connect makes the node's two clients.
func (n *secureNode) connect(t *testing.T) {
	t.Helper()
	authority, err := os.ReadFile(n.authority)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(authority) {
		t.Fatalf("%s: %v", n.authority, err)
	}
	overTLS := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	n.client = &http.Client{Timeout: proctest.CommandTimeout, Transport: overTLS}
	n.socket = &http.Client{Timeout: proctest.CommandTimeout, Transport: &http.Transport{DialContext: n.dialSocket}}
}

func (n *secureNode) dialSocket(ctx context.Context, _, _ string) (net.Conn, error) {
	folder, err := os.Open(n.data) // Through its descriptor, the socket's path is short enough.
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	var dialer net.Dialer
	return dialer.DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d/%s", folder.Fd(), socket.Name))
}

// serve starts the node, and waits until it is ready.
func (n *secureNode) serve(t *testing.T, flags ...string) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	ended, log := make(chan error, 1), &filetest.Log{}
	go func() { ended <- run(ctx, append([]string{"serve"}, flags...), log, log) }()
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
}

// send puts a request to admin.sock, which must answer it with a status.
func (n *secureNode) send(t *testing.T, method, path string, body []byte, want int) ([]byte, http.Header) {
	t.Helper()
	return expectAnswer(t, n.socket, method, "http://admin"+path, body, want)
}

func expectAnswer(t *testing.T, client *http.Client, method, url string, body []byte, want int) ([]byte, http.Header) {
	t.Helper()
	answer := requesttest.Do(t, client, requesttest.New(t, method, url, bytes.NewReader(body)))
	if answer.StatusCode != want {
		t.Errorf("%s %s answers %s, want %d: %.1000s", method, url, answer.Status, want, answer.Text)
	}
	return []byte(answer.Text), answer.Header
}

package certificate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/acme"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/acmetest"
	"github.com/atollregistry/atoll/proto"
)

// Failures of records.
var (
	errApart   = errors.New("no quorum")
	errChanged = errors.New("changed meanwhile")
)

// sharedRecord is the state of a cluster.
type sharedRecord struct {
	mu      sync.Mutex
	record  *proto.RegistryCertificate
	history []*proto.RegistryCertificate
}

func (s *sharedRecord) get() *proto.RegistryCertificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.record == nil {
		return &proto.RegistryCertificate{}
	}
	return pb.Clone(s.record).(*proto.RegistryCertificate)
}

// nodeRecords is one node's view: it changes only by catching up.
type nodeRecords struct {
	shared *sharedRecord
	mu     sync.Mutex
	known  *proto.RegistryCertificate
	// apart nodes are cut off from the others.
	apart    atomic.Bool
	caughtUp atomic.Int64
}

func (n *nodeRecords) RegistryCertificate() (*proto.RegistryCertificate, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return pb.Clone(n.known).(*proto.RegistryCertificate), nil
}

func (n *nodeRecords) CatchUp(context.Context) error {
	if n.apart.Load() {
		return errApart
	}
	n.caughtUp.Add(1)
	known := n.shared.get()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.known = known
	return nil
}

func (n *nodeRecords) PutRegistryCertificate(ctx context.Context, next *proto.RegistryCertificate) error {
	if n.apart.Load() {
		return errApart
	}
	if err := n.shared.put(next); err != nil {
		return err
	}
	next.Revision++
	return n.CatchUp(ctx)
}

func (s *sharedRecord) put(next *proto.RegistryCertificate) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next.GetRevision() != s.record.GetRevision() {
		return errChanged
	}
	s.record = pb.Clone(next).(*proto.RegistryCertificate)
	s.record.Revision++
	s.history = append(s.history, s.record)
	return nil
}

// acmeNode is one of several nodes behind one name.
type acmeNode struct {
	*ACME
	records *nodeRecords
	address string
}

// acmeCluster is several nodes behind a balancer that distributes connections in turn.
type acmeCluster struct {
	t      *testing.T
	shared *sharedRecord
	nodes  []*acmeNode
	port   int
	// listener is on the port, where the authority looks.
	listener net.Listener
	turn     atomic.Int64
	log      filetest.Log
	domains  []string
}

func newACMECluster(t *testing.T, count int, domains ...string) *acmeCluster {
	t.Helper()
	c := &acmeCluster{t: t, shared: &sharedRecord{}, domains: domains}
	listener := nettest.Listen(t)
	c.port = listener.Addr().(*net.TCPAddr).Port
	c.listener = listener
	t.Cleanup(func() { _ = listener.Close() })
	for range count {
		records := &nodeRecords{shared: c.shared, known: &proto.RegistryCertificate{}}
		node := &acmeNode{records: records, ACME: NewACME(ACMEConfig{Domains: domains, Logger: zerolog.New(&c.log)}, records)}
		c.nodes = append(c.nodes, node)
	}
	return c
}

// start starts the nodes and an authority. Connections are only accepted from then on: an earlier user of the port may
// still connect.
func (c *acmeCluster) start(authority *acmetest.Authority) {
	for _, node := range c.nodes {
		node.cfg.Directory, node.cfg.Roots = authority.Directory, authority.ServerRoots
		node.address = serve(c.t, well, node.ACME, nil)
	}
	nettest.Serve(c.t, c.listener, func(client net.Conn) {
		node := c.nodes[int(c.turn.Add(1))%len(c.nodes)]
		nettest.Relay(client, node.address)
	})
}

// serial returns the serial of the node's certificate for a name; empty if the handshake fails.
func (c *acmeCluster) serial(node *acmeNode, name string, authority *acmetest.Authority) string {
	c.t.Helper()
	dialer := tls.Dialer{Config: &tls.Config{ServerName: name, RootCAs: authority.Roots}}
	conn, err := dialer.DialContext(c.t.Context(), "tcp", node.address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
}

// TestACME: the leader gets one certificate for all names while the authority reaches any node. All nodes serve it,
// even those cut off, and it is renewed in time with a new key.
func TestACME(t *testing.T) {
	c := newACMECluster(t, 3, "registry.example", "images.example")
	authority := acmetest.Start(t, c.port, 90*24*3600)
	c.start(authority)
	leader := c.nodes[0]
	if c.serial(leader, "registry.example", authority) != "" {
		t.Fatal("there is a certificate before there was an order")
	}
	leader.keepOnce(t.Context())
	if record := c.shared.get(); record.GetFailures() != 0 || len(record.GetChallenges()) != 0 || len(record.GetChain()) < 2 {
		t.Fatalf("failures %d, %d challenges left, a chain of %d: %s", record.GetFailures(), len(record.GetChallenges()), len(record.GetChain()), c.log.String())
	}
	for i, node := range c.nodes[1:] {
		if node.records.caughtUp.Load() == 0 {
			t.Errorf("node %d was never asked for a challenge's answer: the test shows nothing", i+1)
		}
		if err := node.records.CatchUp(t.Context()); err != nil {
			t.Fatal(err)
		}
		node.records.apart.Store(true) // the current one is good enough
	}
	first := c.serial(leader, "registry.example", authority)
	for i, node := range c.nodes {
		for _, name := range c.domains {
			if serial := c.serial(node, name, authority); serial == "" || serial != first {
				t.Errorf("node %d shows %q for %s, not %q: %s", i, serial, name, first, c.log.String())
			}
		}
		node.records.apart.Store(false)
	}
	if until := time.Until(leader.NotAfter()); until < 89*24*time.Hour || until > 90*24*time.Hour {
		t.Errorf("it expires in %s", until)
	}

	revision, key := c.shared.get().GetRevision(), string(c.shared.get().GetKey())
	leader.now = func() time.Time { return time.Now().Add(59 * 24 * time.Hour) }
	leader.keepOnce(t.Context())
	if c.shared.get().GetRevision() != revision {
		t.Error("renewed before two thirds of its life were over")
	}
	leader.now = func() time.Time { return time.Now().Add(61 * 24 * time.Hour) }
	leader.keepOnce(t.Context())
	for _, node := range c.nodes {
		if err := node.records.CatchUp(t.Context()); err != nil {
			t.Fatal(err)
		}
		node.refresh()
		if serial := c.serial(node, "registry.example", authority); serial == "" || serial == first {
			t.Errorf("not renewed: %q", serial)
		}
	}
	if string(c.shared.get().GetKey()) == key {
		t.Error("the new certificate has the old key")
	}
	for _, record := range c.shared.history {
		for _, secret := range [][]byte{record.GetKey(), record.GetAccountKey()} {
			if len(secret) > 0 && strings.Contains(c.log.String(), string(secret)) {
				t.Error("the log has a key")
			}
		}
	}
}

// TestACMEFailures: after failures the pauses grow, also across leaders, and no challenge is left.
func TestACMEFailures(t *testing.T) {
	needtest.Slow(t, "waits for an authority several times")
	c := newACMECluster(t, 2, "registry.example")
	const nobody = 1 // a port that is never assigned automatically
	authority := acmetest.Start(t, nobody, 3600)
	c.start(authority)
	now := time.Now()
	attempts := func(node *acmeNode, after time.Duration) int {
		now = now.Add(after)
		node.now = func() time.Time { return now }
		if err := node.records.CatchUp(t.Context()); err != nil {
			t.Fatal(err)
		}
		node.keepOnce(t.Context())
		return int(c.shared.get().GetFailures())
	}
	first, second := c.nodes[0], c.nodes[1]
	for i, step := range []struct {
		node  *acmeNode
		after time.Duration
		want  int
	}{
		{first, 0, 1}, {first, firstOrderPause - time.Second, 1}, {second, 0, 1}, {second, time.Second, 2},
		{first, 2*firstOrderPause - time.Second, 2}, {first, time.Second, 3},
	} {
		if got := attempts(step.node, step.after); got != step.want {
			t.Fatalf("step %d: %d attempts, want %d: %s", i, got, step.want, c.log.String())
		}
		record := c.shared.get()
		if len(record.GetChallenges()) != 0 || !strings.Contains(record.GetProblem(), "registry.example") {
			t.Errorf("step %d: %d challenges are left, problem %q", i, len(record.GetChallenges()), record.GetProblem())
		}
	}
	if !strings.Contains(c.log.String(), "port 443 of every domain") {
		t.Errorf("the log does not say what is needed: %s", c.log.String())
	}
	first.hasOrdered.Store(false) // as after a restart
	if got := attempts(first, firstOrderPause); got != 4 {
		t.Errorf("%d attempts after a restart, want 4", got)
	}
	// Another authority starts afresh, with its own account.
	before := string(c.shared.get().GetAccountKey())
	reachable := acmetest.Start(t, c.port, 3600)
	for _, node := range c.nodes {
		node.cfg.Directory, node.cfg.Roots = reachable.Directory, reachable.ServerRoots
	}
	if got := attempts(second, 0); got != 0 || string(c.shared.get().GetAccountKey()) == before {
		t.Errorf("%d failures with another authority: %s", got, c.log.String())
	}
}

// TestACMEOrdersAnew: without a directory in the record, as after its keys may have leaked, new keys are ordered. The
// old certificate serves until then.
func TestACMEOrdersAnew(t *testing.T) {
	needtest.Slow(t, "waits for an authority several times")
	c := newACMECluster(t, 1, "registry.example")
	authority := acmetest.Start(t, c.port, 3600)
	c.start(authority)
	node := c.nodes[0]
	node.keepOnce(t.Context())
	old := c.shared.get()
	first := c.serial(node, "registry.example", authority)
	spoiled := c.shared.get()
	spoiled.Directory = ""
	if err := node.records.PutRegistryCertificate(t.Context(), spoiled); err != nil {
		t.Fatal(err)
	}
	node.refresh()
	if first == "" || c.serial(node, "registry.example", authority) != first {
		t.Error("the old certificate is not served any more")
	}
	node.keepOnce(t.Context())
	record := c.shared.get()
	if string(record.GetAccountKey()) == string(old.GetAccountKey()) || string(record.GetKey()) == string(old.GetKey()) ||
		c.serial(node, "registry.example", authority) == first {
		t.Errorf("the keys are the old ones: %s", c.log.String())
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: authority.ServerRoots}}
	for works, account := range map[bool]*proto.RegistryCertificate{false: old, true: record} {
		key, err := parseKey(account.GetAccountKey())
		if err != nil {
			t.Fatal(err)
		}
		client := &acme.Client{Key: key, DirectoryURL: authority.Directory, HTTPClient: &http.Client{Transport: transport}}
		if _, err := client.AuthorizeOrder(t.Context(), acme.DomainIDs("registry.example")); (err == nil) != works {
			t.Errorf("only the new account may order; new: %v, error: %v", works, err)
		}
	}

	record.Directory = ""
	if err := node.records.PutRegistryCertificate(t.Context(), record); err != nil {
		t.Fatal(err)
	}
	node.cfg.Roots = x509.NewCertPool()
	node.keepOnce(t.Context())
	node.cfg.Roots = authority.ServerRoots
	node.now = func() time.Time { return time.Now().Add(firstOrderPause) }
	node.keepOnce(t.Context())
	if string(c.shared.get().GetKey()) == string(record.GetKey()) {
		t.Error("a replacement that has failed once is not tried again")
	}
}

func TestOrderPause(t *testing.T) {
	for failures, want := range map[uint32]time.Duration{
		1: firstOrderPause, 2: 2 * firstOrderPause, 3: 4 * firstOrderPause, 20: lastOrderPause, 1 << 31: lastOrderPause,
	} {
		if got := orderPause(failures, 30*24*time.Hour); got != want {
			t.Errorf("after %d failures: %s, want %s", failures, got, want)
		}
	}
	for left, want := range map[time.Duration]time.Duration{4 * time.Hour: 2 * time.Hour, time.Minute: firstOrderPause, -time.Hour: uncertifiedOrderPause} {
		if got := orderPause(20, left); got != want {
			t.Errorf("with %s left: %s, want %s", left, got, want)
		}
	}
}

// TestTwoOrders: if two nodes act as leader, only one proceeds.
func TestTwoOrders(t *testing.T) {
	c := newACMECluster(t, 2, "registry.example")
	authority := acmetest.Start(t, c.port, 3600)
	c.start(authority)
	var both sync.WaitGroup
	for _, node := range c.nodes {
		both.Go(func() { node.keepOnce(t.Context()) })
	}
	both.Wait()
	c.shared.mu.Lock()
	defer c.shared.mu.Unlock()
	if len(c.shared.record.GetChain()) == 0 || c.shared.record.GetFailures() != 0 {
		t.Errorf("no certificate: %s", c.log.String())
	}
	if account := c.shared.history[0].GetAccountKey(); string(account) != string(c.shared.record.GetAccountKey()) {
		t.Error("the account's key was lost")
	}
}

// TestChallengeHandshakes: a challenge's handshake gets its answer and nothing else. Other names are refused without a
// look at the state.
func TestChallengeHandshakes(t *testing.T) {
	c := newACMECluster(t, 1, "registry.example")
	authority := acmetest.Start(t, c.port, 3600)
	c.start(authority)
	node := c.nodes[0]
	ask := func(name string) (*tls.Certificate, error) { return node.answer(t.Context(), name) }
	if _, err := ask("other.example"); err == nil || node.records.caughtUp.Load() != 0 {
		t.Errorf("another name: %v, the cluster was asked %d times", err, node.records.caughtUp.Load())
	}
	if _, err := ask("registry.example"); err == nil {
		t.Error("answered without a challenge")
	}
	_, key, err := newKey()
	if err != nil {
		t.Fatal(err)
	}
	record := &proto.RegistryCertificate{AccountKey: key, Challenges: []*proto.ACMEChallenge{{Domain: "registry.example", Token: "token"}}}
	if err := c.shared.put(record); err != nil {
		t.Fatal(err)
	}
	if certificate, err := ask("registry.example"); err != nil || len(certificate.Certificate) == 0 {
		t.Errorf("no answer: %v", err)
	}
	for range maxChallengeAnswers {
		node.answers <- struct{}{}
	}
	if _, err := ask("registry.example"); err == nil || !strings.Contains(err.Error(), "too many") {
		t.Errorf("one too many: %v", err)
	}
	for range maxChallengeAnswers {
		<-node.answers
	}
	// The connection ends after the handshake.
	config := &tls.Config{ServerName: "registry.example", NextProtos: []string{acme.ALPNProto}, InsecureSkipVerify: true}
	conn, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", node.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(gatewaytest.Patience))
	_, _ = io.WriteString(conn, "GET /v2/ HTTP/1.1\r\nHost: a\r\n\r\n")
	if content, err := io.ReadAll(conn); len(content) > 0 || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the connection goes on: %q, %v", content, err)
	}
}

// TestACMEUnusableRecord: an invalid record does not replace a valid certificate.
func TestACMEUnusableRecord(t *testing.T) {
	needtest.Slow(t, "waits for an authority several times")
	c := newACMECluster(t, 1, "registry.example")
	authority := acmetest.Start(t, c.port, 3600)
	c.start(authority)
	node := c.nodes[0]
	node.keepOnce(t.Context())
	first := c.serial(node, "registry.example", authority)
	for _, spoil := range []func(*proto.RegistryCertificate){
		func(r *proto.RegistryCertificate) { r.Chain[0] = []byte("nothing") },
		func(r *proto.RegistryCertificate) { _, r.Key, _ = newKey() },
		func(r *proto.RegistryCertificate) { r.Key = []byte("nothing") },
	} {
		record := c.shared.get()
		good := c.shared.get()
		spoil(record)
		if err := node.records.PutRegistryCertificate(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		before := strings.Count(c.log.String(), "cannot use")
		node.refresh()
		if serial := c.serial(node, "registry.example", authority); serial != first || strings.Count(c.log.String(), "cannot use") != before+1 {
			t.Errorf("shows %q, not %q: %s", serial, first, c.log.String())
		}
		if !node.isDue(record) {
			t.Error("nobody gets another one")
		}
		good.Revision = c.shared.get().GetRevision()
		if err := node.records.PutRegistryCertificate(t.Context(), good); err != nil {
			t.Fatal(err)
		}
	}
	if response, err := (&http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{ServerName: "registry.example", RootCAs: authority.Roots},
	}}).Get("https://" + node.address + "/v2/"); err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("%v, %v", response, err)
	} else {
		_ = response.Body.Close()
	}
}

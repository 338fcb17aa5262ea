package nodetest

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/settings"
)

// noticedWithin is how soon the status must know that clients fail.
const noticedWithin = 20 * time.Second

// clientSide is a cluster with TLS, whose nodes have names of their own for redirects.
type clientSide struct {
	*Cluster
	// dropped has the addresses at which the nodes' connections get no answer.
	dropped sync.Map
}

func redirectAddress(m *Member) string { return m.Config.Name + ".example.net:443" }

func startClientSide(t *testing.T, nodes int, change func(*clientSide, *Member)) *clientSide {
	s := &clientSide{}
	listeners := map[string]string{}
	s.Cluster = StartWithTokens(t, nodes, func(m *Member) {
		registry := &m.Config.Registry
		registry.PlainHTTP = false
		registry.PublicURL = "https://registry.example.net"
		registry.URL = "https://" + redirectAddress(m)
		registry.TLS.Cert = filepath.Join(t.TempDir(), "registry.pem")
		registry.TLS.Key = registry.TLS.Cert
		m.certify("*.example.net", 90*24*time.Hour)
		listeners[redirectAddress(m)] = registry.Listen
		dial := m.cluster.links.dialer(nettest.SocketsOf(t, m.Config.Name), m.Config.Cluster.Address)
		m.Options = append(m.Options, node.WithDialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if _, drops := s.dropped.Load(address); drops {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			if listener, named := listeners[address]; named {
				address = listener
			}
			return dial(ctx, network, address)
		}))
		if change != nil {
			change(s, m)
		}
	})
	return s
}

func (s *clientSide) firewall(m *Member) {
	s.dropped.Store(m.Config.Registry.Listen, true)
	s.dropped.Store(redirectAddress(m), true)
}

// certify replaces a member's certificate for clients.
func (m *Member) certify(name string, left time.Duration) {
	template := &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(left)}
	certificate := certtest.Issue(template, nil)
	filetest.Write(m.cluster.t, m.Config.Registry.TLS.Cert, certtest.PEM(certificate)+certtest.KeyPEM(certificate))
	if running := m.running(); running != nil {
		running.Reload()
	}
}

// awaitPage waits until a page of the operations port has all of these texts, and returns it.
func (m *Member) awaitPage(path string, texts ...string) (page string) {
	m.cluster.t.Helper()
	m.cluster.Eventually(noticedWithin, fmt.Sprintf("%s of %s has %q", path, m.Config.Name, texts), func() (err error) {
		if page, err = m.operationsPage(path); err != nil {
			return err
		}
		for _, text := range texts {
			if !strings.Contains(page, text) {
				return errors.New("it lacks " + text)
			}
		}
		return nil
	})
	return page
}

func (s *clientSide) awaitServed() {
	s.t.Helper()
	for _, m := range s.Members {
		s.Members[0].awaitPage("/metrics", fmt.Sprintf(`atoll_clients_served{name=%q} 1`, m.Config.Name))
		m.awaitPage("/readyz", "ok")
		m.awaitStatus("health ok")
	}
}

func TestFirewallInFrontOfClients(t *testing.T) { nettest.Run(t, testFirewallInFrontOfClients) }

func testFirewallInFrontOfClients(t *testing.T) {
	s := startClientSide(t, 3, nil)
	n1, n3 := s.Members[0], s.Members[2]
	s.awaitServed()
	s.firewall(n3)
	n3.awaitPage("/readyz", "clients can't connect")
	if status := n1.awaitStatus("health degraded", "to node n3", "open the registry port"); status.Condition != "partly-available" || !status.Works.Pushes {
		t.Errorf("another node says %s, and %+v", status.Condition, status.Works)
	}
	if status := n3.awaitStatus("to node n3"); status.Works.Tags || status.Works.Pushes {
		t.Errorf("the node itself says %+v", status.Works)
	}
	n1.awaitEntry("clients could not connect to node n3", hasReason("firewalls"))

	for _, m := range s.Members {
		m.Stop()
		s.firewall(m)
	}
	for _, m := range s.Members {
		m.Start()
	}
	if status := n1.awaitStatus("to node n1", "to node n2", "to node n3"); status.Condition != "unavailable" || strings.Contains(status.Summary, "work") {
		t.Errorf("after a restart behind firewalls: %s: %s", status.Condition, status.Summary)
	}
	for _, m := range s.Members {
		m.awaitPage("/readyz", "ok") // The balancer may still get through.
	}
	s.dropped.Clear()
	s.awaitServed()
}

func TestPathsThatNeverWorked(t *testing.T) { nettest.Run(t, testPathsThatNeverWorked) }

func testPathsThatNeverWorked(t *testing.T) {
	s := startClientSide(t, 3, (*clientSide).firewall)
	n1, n3 := s.Members[0], s.Members[2]
	n1.awaitStatus("health ok", "not checked", n1.URL(), n3.URL(), n3.Config.Registry.URL)
	if strings.Contains(n1.awaitPage("/metrics"), "atoll_clients_served{") {
		t.Error("a metric claims what was never checked")
	}

	for _, m := range s.Members[:2] {
		s.dropped.Delete(m.Config.Registry.Listen)
	}
	n3.awaitPage("/readyz", "clients can't connect")
	n3.Stop()
	n3.Config.Registry.Unchecked = true
	n3.Start()
	started := time.Now()
	s.Eventually(settleTimeout, "probes would have failed again", func() error {
		if time.Since(started) < noticedWithin {
			return errors.New("not yet")
		}
		return nil
	})
	n3.awaitPage("/readyz", "ok")
	n1.awaitStatus("health ok")
}

func TestRedirectsAvoidADeadName(t *testing.T) { nettest.Run(t, testRedirectsAvoidADeadName) }

func testRedirectsAvoidADeadName(t *testing.T) {
	s := startClientSide(t, 3, func(_ *clientSide, m *Member) { m.Config.Registry.Redirect = "always" })
	n1, n3 := s.Members[0], s.Members[2]
	s.awaitServed()
	leadsToN3 := func(digest string) bool {
		request, err := http.NewRequest(http.MethodGet, n1.URL()+"/v2/app/blobs/"+digest, nil)
		s.must(err)
		response, err := n1.transport().RoundTrip(request)
		s.must(err)
		defer response.Body.Close()
		return strings.HasPrefix(response.Header.Get("Location"), "https://n3.")
	}
	var digest string
	var seed uint64
	s.Eventually(settleTimeout, "n3 is the home of a blob", func() (err error) {
		seed++
		if digest, err = s.PushBlob("app", Bytes(seed, 200<<10), n1); err == nil && !leadsToN3(digest) {
			return errors.New("not of this one")
		}
		return err
	})
	s.dropped.Store(redirectAddress(n3), true)
	n1.awaitStatus("health degraded", "node n3 gets no redirects")
	if leadsToN3(digest) {
		t.Error("clients are still sent there")
	}
	n3.awaitPage("/readyz", "ok")
}

func TestCertificatesThatClientsReject(t *testing.T) {
	nettest.Run(t, testCertificatesThatClientsReject)
}

func testCertificatesThatClientsReject(t *testing.T) {
	s := startClientSide(t, 2, func(_ *clientSide, m *Member) { m.Config.Registry.TrustedProxies = []string{"10.0.0.7"} })
	n1, n2 := s.Members[0], s.Members[1]
	s.awaitServed()
	n2.certify("n2.example.net", time.Hour)
	n2.awaitPage("/readyz", "the certificate is not for registry.example.net, but for n2.example.net")
	n1.certify("*.example.net", 3*time.Second)
	status := n2.awaitStatus("to node n1: the certificate expired", "to node n2")
	if status.Condition != "unavailable" || status.Works.Tags || status.Works.Pushes || !strings.Contains(status.Remedy, "registry.tls") {
		t.Errorf("%s, %+v, to do: %s", status.Condition, status.Works, status.Remedy)
	}
	n1.certify("*.example.net", time.Hour)
	n2.certify("*.example.net", time.Hour)
	s.awaitServed()
}

func TestProbesLeaveNoTrace(t *testing.T) { nettest.Run(t, testProbesLeaveNoTrace) }

func testProbesLeaveNoTrace(t *testing.T) {
	s := startClientSide(t, 2, func(_ *clientSide, m *Member) {
		m.Config.Auth.Enabled = true
		m.Config.Audit = settings.AuditConfig{File: filepath.Join(t.TempDir(), "audit"), Pulls: true}
		// A proxy ends TLS, so the nodes have never had the registry's name.
		m.Config.Registry.TrustedProxies = []string{"10.0.0.7"}
		m.certify(m.Config.Name+".example.net", time.Hour)
	})
	n2 := s.Members[1]
	counted := regexp.MustCompile(`(?m)^atoll_gateway_requests_total\S* [1-9].*`)
	if line := counted.FindString(n2.awaitPage("/metrics", `atoll_clients_served{name="n2"} 1`, `atoll_redirects_served{name="n2"} 1`)); line != "" {
		t.Errorf("probes are counted: %s", line)
	}
	if audited, err := os.ReadFile(n2.Config.Audit.File); err != nil || len(audited) > 0 {
		t.Errorf("the audit log has %q: %v", audited, err)
	}
	_, _, err := n2.Do(http.MethodGet, "/v2/", nil, nil)
	s.must(err)
	if !counted.MatchString(n2.awaitPage("/metrics")) {
		t.Error("a client's request is not counted either")
	}
}

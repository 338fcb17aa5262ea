package standby

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/registry"
)

// site is one of the two clusters.
type site struct {
	*cluster.Cluster
	// name is the role that it begins with.
	name string
	// url leads to its balancer.
	url    string
	client *registry.Client
}

// host returns the name that a node has in the network.
func (s *site) host(node string) string { return s.name + "-" + node }

// anyNode returns a node, which may be down or cut off.
func (s *site) anyNode() node { return s.connect(pick(s.Members())) }

// readyNode returns the node that a balancer would choose.
func (s *site) readyNode() node { return s.connect(s.balance()) }

// leadingNode returns a node that is on the side of the quorum, once that has a leader.
func (s *site) leadingNode(ctx context.Context) node { return s.connect(s.leader(ctx)) }

// comparingNode is leadingNode for a request that compares all records of two sites. That takes as long as the machine
// needs, and a request that is cut off has to begin again.
func (s *site) comparingNode(ctx context.Context) node {
	patient := *s
	patient.client = s.client.WithTimeout(cluster.SettleTimeout)
	return patient.leadingNode(ctx)
}

func (s *site) leader(ctx context.Context) *cluster.Node { return cmp.Or(s.Leader(ctx), s.balance()) }

func (s *site) balance() *cluster.Node {
	if ready := s.Ready(); len(ready) > 0 {
		return pick(ready)
	}
	return pick(s.Members())
}

func pick[T any](among []T) T { return among[mathrand.N(len(among))] }

func address(n *cluster.Node) string { return strings.TrimPrefix(n.URL(), "http://") }

// addUser returns the header Authorization of a new account.
func (s *site) addUser(ctx context.Context, name string, flags ...string) (login string, err error) {
	password, err := s.balance().Command(ctx, append([]string{"user", "add", name}, flags...)...)
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+strings.TrimSpace(password))), err
}

// node sends a request to one node. Without a complete answer, the status is 0 and the body has the error.
type node func(ctx context.Context, login, method, path, mediaType string, body []byte) *registry.Reply

func (s *site) connect(n *cluster.Node) node {
	return func(ctx context.Context, login, method, path, mediaType string, body []byte) *registry.Reply {
		reply, err := s.client.Do(ctx, method, "https://"+address(n)+path, body, "Authorization", login, "Content-Type", mediaType)
		if err != nil {
			return &registry.Reply{Body: []byte(err.Error())}
		}
		return reply
	}
}

func (n node) get(ctx context.Context, login, path string) *registry.Reply {
	return n(ctx, login, http.MethodGet, path, "", nil)
}

// call uses a route of the API. The request and the answer may be nil.
func (n node) call(ctx context.Context, login, method, path string, request map[string]any, answer any) (err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return err
		}
	}
	reply := n(ctx, login, method, "/api/v1"+path, "application/json", body)
	if reply.Status/100 != 2 {
		return fmt.Errorf("%s %s answers %d: %s", method, path, reply.Status, reply.Body)
	}
	return json.Unmarshal(reply.Body, &answer)
}

// writeCertificate writes a certificate for all addresses of a subnet and its key into one file, and returns the certificate.
func writeCertificate(path string, subnet netip.Prefix) ([]byte, error) {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "jepsen"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(1, 0, 0)}
	for ip := subnet.Addr(); subnet.Contains(ip); ip = ip.Next() {
		template.IPAddresses = append(template.IPAddresses, ip.AsSlice())
	}
	certificate := certtest.Issue(template, nil)
	certPEM := certtest.PEM(certificate)
	return []byte(certPEM), os.WriteFile(path, []byte(certtest.KeyPEM(certificate)+certPEM), 0o600)
}

func newClient(from cluster.Host, certificate []byte) *registry.Client {
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(certificate)
	client := registry.New(from.DialContext)
	client.HTTP.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: trusted}
	return client
}

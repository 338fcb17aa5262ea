//go:build linux

package deploytest

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/jepsen/netlab"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/nodetest"
)

var compare = flag.Bool("compare", false, "have TestHelmRollOut time one server too, and require the ratio")

const (
	registryName = "registry.example.com"
	// linkRate is what each server can send. It is so low that the processors don't matter.
	linkRate = "80mbit"
	// Each pod first fetches the image from the others, which weighs more among fewer clients.
	rollOutClients = 100
	wantedSpeedUp  = 2.5
)

// All clients enter through one pod of the production example, as with MetalLB in layer 2 mode. The busiest link decides how
// long a roll-out takes, so the test judges its bytes, with those for other pods.
func TestHelmRollOut(t *testing.T) {
	needHelm(t)
	needtest.Programs(t, "tc")
	runsNodes(t)
	k := newKubernetes(t)
	k.apply(render(t, "--values", chart+"/examples/production.yaml"))
	certificate := k.supplyProductionSecrets()
	k.create(0, 1, 2, 3, 4)
	k.awaitWhole()
	c := newClient(k, registryName)
	routes := k.podRoutes()
	routes[registryName+":443"] = k.pods[0].address("registry")
	c.use(k, routes)
	layers := c.pushLayers(8<<20, 4<<20, 2<<20)
	wanted := 0
	for _, layer := range layers {
		wanted += len(layer) * rollOutClients
	}
	sent := make([]int64, len(k.pods))
	for i, p := range k.pods {
		shape(t, p.host)
		sent[i] = -k.sentBy(p.host)
	}
	took := c.rollOut(layers)
	for i, p := range k.pods {
		sent[i] += k.sentBy(p.host)
	}
	t.Logf("the clients got %d bytes in %.1f s, and the pods sent %d", wanted, took.Seconds(), sent)
	if float64(slices.Max(sent))*wantedSpeedUp > float64(wanted) {
		t.Errorf("one pod has sent too much for a roll-out %v times as fast as one server's", wantedSpeedUp)
	}
	if !*compare {
		return
	}
	c.use(k, map[string]string{registryName + ":443": k.serveFromMemory(layers, certificate)})
	alone := c.rollOut(layers)
	ratio := alone.Seconds() / took.Seconds()
	t.Logf("one server took %.1f s, so the pods are %.2f times as fast", alone.Seconds(), ratio)
	if ratio < wantedSpeedUp {
		t.Errorf("want %v times", wantedSpeedUp)
	}
}

// A client follows a redirect to a port of another pod's host, and accepts the chart's own certificate there.
func TestHelmHostPorts(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	k := newKubernetes(t)
	k.apply(render(t, "--values", chart+"/examples/host-ports.yaml"))
	k.create(0, 1, 2)
	k.awaitWhole()
	c := newClient(k, registryName)
	routes := k.podRoutes()
	routes[registryName+":443"] = k.pods[0].address("registry")
	c.use(k, routes)
	var redirected atomic.Bool
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error {
		redirected.Store(true)
		return nil
	}
	layers := c.pushLayers(2 << 20)
	shape(t, k.pods[0].host)
	proctest.Eventually(t, patience, "a pull is redirected", func() bool {
		c.rollOut(layers)
		return redirected.Load()
	})
}

// pushLayers returns them by digest.
func (c *client) pushLayers(sizes ...int) map[string][]byte {
	layers := map[string][]byte{}
	for i, size := range sizes {
		layer := nodetest.Bytes(uint64(i), size)
		_, err := c.do("POST", "uploads/?digest="+nodetest.Digest(layer), layer)
		check(c.t, err)
		layers[nodetest.Digest(layer)] = layer
	}
	return layers
}

// supplyProductionSecrets does the work of cert-manager and of the operator. The certificate has only the names that the chart asks for.
func (k *kubernetes) supplyProductionSecrets() tls.Certificate {
	t := k.t
	file := func(path string) string { return base64.StdEncoding.EncodeToString([]byte(filetest.Read(t, path))) }
	nodes := authority(t, "atoll", 900*day)
	registry, err := identity.MakeRegistryCertificate(authority(t, "registry", 900*day), k.get("Certificate/atoll-tls").Spec.DNSNames)
	check(t, err)
	backupKey := filepath.Join(t.TempDir(), "backup.key")
	run(t, filepath.Join(k.image, "atoll:dev"), "backup", "keygen", backupKey)
	k.objects["Secret/atoll-authority"] = object{Data: map[string]string{"tls.crt": file(nodes + "/ca.crt"), "tls.key": file(nodes + "/ca.key")}}
	k.objects["Secret/atoll-tls"] = object{Data: map[string]string{"tls.crt": file(registry.Cert), "tls.key": file(registry.Key), "ca.crt": file(registry.CA)}}
	k.objects["Secret/atoll-backup-key"] = object{Data: map[string]string{"backup.key": file(backupKey)}}
	certificate, err := tls.LoadX509KeyPair(registry.Cert, registry.Key)
	check(t, err)
	return certificate
}

// podRoutes returns where DNS, balancers and host ports lead clients, by NAME:PORT.
func (k *kubernetes) podRoutes() map[string]string {
	routes := map[string]string{}
	for _, p := range k.pods {
		for _, o := range k.objects {
			if name := o.Metadata.Annotations["external-dns.kubernetes.io/hostname"]; name != "" && o.selects(p) {
				routes[net.JoinHostPort(name, strconv.Itoa(o.Spec.Ports[0].Port))] = p.address(o.Spec.Ports[0].TargetPort)
			}
		}
		for _, port := range p.main().Ports {
			if port.HostPort != 0 {
				routes[fmt.Sprintf("host-of-%s.hosts.example.com:%d", p.Metadata.Name, port.HostPort)] = p.address(port.Name)
			}
		}
	}
	return routes
}

// use has the client reach these addresses, and no others.
func (c *client) use(k *kubernetes, routes map[string]string) {
	transport := c.http.Transport.(*http.Transport).Clone()
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if routes[address] == "" {
			return nil, fmt.Errorf("nothing leads to %s", address)
		}
		return k.outside.DialContext(ctx, network, routes[address])
	}
	c.http.Transport = transport
}

// rollOut has all clients pull all layers at once.
func (c *client) rollOut(layers map[string][]byte) time.Duration {
	var pulling sync.WaitGroup
	began := time.Now()
	for range rollOutClients {
		for digest := range layers {
			own := *c
			own.http.Timeout = 3 * patience
			pulling.Go(func() {
				if err := own.pull(digest); err != nil {
					c.t.Error(err)
				}
			})
		}
	}
	pulling.Wait()
	return time.Since(began)
}

// shape bounds all that a host sends, as cmd/performance does. The queue drops nothing: TCP bounds what each connection has in it.
func shape(t *testing.T, host *netlab.Host) {
	const script = "sysctl -q net.ipv4.tcp_wmem='4096 16384 262144'; tc qdisc replace dev lab0 root tbf rate " + linkRate + " burst 128kb limit 256mb"
	check(t, host.Do(func() error {
		_, err := output(exec.Command("sh", "-ec", script))
		return err
	}))
}

func (k *kubernetes) sentBy(host *netlab.Host) (bytes int64) {
	for pair, counters := range k.network.Counters() {
		if pair.From == host.Name() {
			bytes += counters.ForwardedBytes
		}
	}
	return bytes
}

// serveFromMemory starts a server that only its link slows down, and returns its address.
func (k *kubernetes) serveFromMemory(layers map[string][]byte, certificate tls.Certificate) string {
	host, err := k.network.Add("one server")
	check(k.t, err)
	shape(k.t, host)
	listener, err := host.Listen(k.t.Context(), "tcp", host.Address().String()+":443")
	check(k.t, err)
	server := &http.Server{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}},
		Handler:   http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Write(layers[path.Base(r.URL.Path)]) }),
	}
	go func() { _ = server.ServeTLS(listener, "", "") }() // The clients tell if it fails.
	k.t.Cleanup(func() { server.Close() })
	return listener.Addr().String()
}

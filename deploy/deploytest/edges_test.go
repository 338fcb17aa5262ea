//go:build linux

package deploytest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

// A pod of the DaemonSet enrols, and serves a client that trusts only what the pod has given containerd.
func TestHelmEdges(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	const name, host = "registry.example.com", "registry.example.com:5000"
	k := newKubernetes(t)
	k.apply(render(t, "--set=edges.enabled=true,host="+host))
	k.create(0, 1, 2)
	k.awaitWhole()
	c, first := newClient(k, name), k.pods[0]
	check(t, c.push())
	names := filepath.Join(k.image, "etc", "hosts")
	write(t, names, read(t, names)+first.host.Address().String()+" "+name+"\n")
	token := first.atoll("edge", "token", "--group", "hosts")
	k.objects["Secret/atoll-edge-token"] = object{Data: map[string]string{"token": base64.StdEncoding.EncodeToString([]byte(token))}}

	p := k.prepare("edge", k.get("DaemonSet/atoll-edges").Spec.Template)
	p.start()
	proctest.Eventually(t, patience, "the edge passes its probes", func() bool { return p.ready() && p.passes(p.main().LivenessProbe) })
	if list := first.atoll("edge", "list"); !strings.Contains(list, "host-of-edge") || !strings.Contains(list, "zone-of-edge") {
		t.Errorf("the edge lacks its host's name or zone:\n%s", list)
	}
	if k.get("Service/atoll").selects(p) {
		t.Error("the registry's Service leads to the edge")
	}
	written := func(file string) string { return read(t, filepath.Join(p.volumes["containerd"], host, file)) }
	for _, line := range []string{`server = "https://` + host + `"`, `[host."https://127.0.0.1:5000"]`, `ca = ["atoll-registry-ca.pem", "atoll-edge-ca.pem"]`} {
		if hosts := written("hosts.toml"); !strings.Contains(hosts, line) {
			t.Errorf("hosts.toml lacks %s:\n%s", line, hosts)
		}
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(written("atoll-edge-ca.pem")))
	c.host, c.http.Transport = "127.0.0.1:5000", &http.Transport{DialContext: p.host.DialContext, TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}
	check(t, c.pull(c.pushed...))
}

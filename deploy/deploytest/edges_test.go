//go:build linux

package deploytest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// A pod of the DaemonSet enrols, and serves a client that trusts only what the pod has given containerd.
func TestHelmEdges(t *testing.T) { testEdges(t, false) }

// So does that of a release in a namespace which has only the token and the registry's CA.
func TestHelmEdgesAlone(t *testing.T) { testEdges(t, true) }

func testEdges(t *testing.T, alone bool) {
	needHelm(t)
	runsNodes(t)
	const name, host = "registry.example.com", "registry.example.com:5000"
	k := newKubernetes(t)
	k.apply(render(t, fmt.Sprintf("--set=edges.enabled=%v,host=%s", !alone, host)))
	k.create(0, 1, 2)
	k.awaitWhole()
	c, first := newClient(k, name), k.pods[0]
	check(t, c.push())
	names := filepath.Join(k.image, "etc", "hosts")
	write(t, names, filetest.Read(t, names)+first.host.Address().String()+" "+name+"\n")
	token := first.atoll("edge", "token", "--group", "hosts")
	service := k.get("Service/atoll")
	if alone {
		k.objects = parse(t, render(t, "--namespace=edges", "--values", chart+"/examples/edges-alone.yaml", "--set=host="+host))
		if got := slices.Sorted(maps.Keys(k.objects)); !slices.Equal(got, []string{"DaemonSet/atoll-edges", "Job/atoll-guard"}) {
			t.Fatalf("the release has %s", got)
		}
		k.objects["ConfigMap/registry-ca"] = object{Data: map[string]string{"ca.crt": filetest.Read(t, filepath.Join(first.volumes["tls"], "ca.crt"))}}
		k.hostFiles = map[string]string{"/etc/containerd/config.toml": `version = 3
plugins."io.containerd.cri.v1.images".registry.config_path = '/etc/containerd/certs.d:/etc/docker/certs.d'`}
	}
	k.objects["Secret/atoll-edge-token"] = object{Data: map[string]string{"token": base64.StdEncoding.EncodeToString([]byte(token))}}

	p := k.prepare("edge", k.get("DaemonSet/atoll-edges").Spec.Template)
	if alone {
		p.awaitLog("several folders in config_path")
	}
	p.start()
	proctest.Eventually(t, patience, "the edge passes its probes", func() bool { return p.ready() && p.passes(p.main().LivenessProbe) })
	if list := first.atoll("edge", "list"); !strings.Contains(list, "host-of-edge") || !strings.Contains(list, "zone-of-edge") {
		t.Errorf("the edge lacks its host's name or zone:\n%s", list)
	}
	if service.selects(p) {
		t.Error("the registry's Service leads to the edge")
	}
	written := func(file string) string { return filetest.Read(t, filepath.Join(p.volumes["containerd"], host, file)) }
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

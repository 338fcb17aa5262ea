//go:build linux

package deploytest

import (
	"encoding/base64"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// awaitWhole waits until each pod is a voter and nothing is amiss, and returns the cluster's id.
func (k *kubernetes) awaitWhole() (id string) {
	k.t.Helper()
	for ordinal, p := range k.pods {
		k.awaitReady(ordinal)
		proctest.Eventually(k.t, patience, p.Metadata.Name+" finds the cluster whole", func() bool {
			status, err := remote.Call(k.t.Context(), p.volumes["data"], cluster.GetStatus, cluster.Quickly{})
			check(k.t, err)
			if id != "" && id != status.Cluster {
				k.t.Fatalf("there are two clusters, %s and %s", id, status.Cluster)
			}
			id = status.Cluster
			return len(status.Problems) == 0 && len(status.Nodes) == len(k.pods) &&
				!slices.ContainsFunc(status.Nodes, func(n cluster.NodeStatus) bool { return !n.Voter || n.Zone != "zone-of-"+n.ID })
		})
	}
	return id
}

// upgrade brings the next release. It replaces each pod as soon as the one before is ready. So does Kubernetes before 1.34,
// which ignores minReadySeconds for Parallel pods.
func (k *kubernetes) upgrade() {
	for ordinal := k.set().Spec.Replicas - 1; ordinal >= 0; ordinal-- {
		k.pods[ordinal].wantRelease(thisRelease)
		k.pods[ordinal].terminate()()
		k.create(ordinal)
		k.awaitReady(ordinal)
		k.pods[ordinal].wantRelease(nextRelease)
	}
}

func (p *pod) wantRelease(release string) {
	t := p.k.t
	t.Helper()
	status, err := remote.Call(t.Context(), p.volumes["data"], cluster.GetStatus, cluster.Quickly{})
	check(t, err)
	if !slices.ContainsFunc(status.Nodes, func(n cluster.NodeStatus) bool { return n.ID == status.Node && n.Release == release }) {
		t.Errorf("%s does not run %s: %+v", status.Node, release, status.Nodes)
	}
}

func (p *pod) awaitLog(text string) {
	p.k.t.Helper()
	proctest.Eventually(p.k.t, patience, p.Metadata.Name+" logs "+text, func() bool { return strings.Contains(p.log.String(), text) })
}

// The pods of the recorded rendering form a cluster, get over the loss of the first with its volume, and are upgraded under load.
func TestPods(t *testing.T) {
	runsNodes(t)
	k := newKubernetes(t)
	file := func(path ...string) string {
		return base64.StdEncoding.EncodeToString([]byte(filetest.Read(t, filepath.Join(path...))))
	}
	nodes, registry := authority(t, "atoll", 90*day), registryCertificate(t, "registry.example.com", 90*day)
	k.objects["Secret/nodes-authority"] = object{Data: map[string]string{"tls.crt": file(nodes, "ca.crt"), "tls.key": file(nodes, "ca.key")}}
	k.objects["Secret/registry-tls"] = object{Data: map[string]string{"tls.crt": file(registry.Cert), "tls.key": file(registry.Key), "ca.crt": file(registry.CA)}}
	_, sealKey := seal.NewKeyLine()
	k.objects["Secret/atoll-seal"] = object{Data: map[string]string{"seal.key": base64.StdEncoding.EncodeToString([]byte(sealKey))}}
	k.apply(filetest.Read(t, recordedFile))
	k.create(0, 1, 2)
	cluster := k.awaitWhole()
	c := newClient(k, "registry.example.com")
	check(t, c.push())

	k.lose(0)
	check(t, c.push())
	k.create(0)
	if got := k.awaitWhole(); got != cluster {
		t.Fatalf("cluster %s has become %s", cluster, got)
	}

	k.apply(strings.NewReplacer("atoll:dev", "atoll:next", "Revision: 1", "Revision: 2").Replace(filetest.Read(t, recordedFile)))
	c.during(k.upgrade)
	k.awaitWhole()
	check(t, c.pull(c.pushed...))
	if got := c.header.Get("Revision"); got != "2" || !k.pods[0].alive() {
		t.Errorf("after the upgrade, pods run revision %q, or fail their probes", got)
	}
}

// The example for OpenShift names no user or group, and its pods work with those that OpenShift assigns.
func TestHelmOnOpenShift(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	rendering := render(t, "--values", chart+"/examples/openshift.yaml")
	for _, field := range []string{`"runAsUser"`, `"runAsGroup"`, `"fsGroup"`} {
		if strings.Contains(rendering, field) {
			t.Fatalf("the example sets %s", field)
		}
	}
	const kept, assigned = `"runAsNonRoot":true`, `"runAsUser":1000680000,"runAsGroup":0,"fsGroup":1000680000`
	if !strings.Contains(rendering, kept) {
		t.Fatalf("the example drops %s", kept)
	}
	k := newKubernetes(t)
	k.apply(strings.ReplaceAll(rendering, kept, assigned))
	k.create(0, 1, 2)
	k.awaitWhole()
	c := newClient(k, "atoll.registry.svc")
	check(t, c.push())
	check(t, c.pull(c.pushed...))
}

// The defaults, with the certificates that Helm makes, go through all that docs/kubernetes.md describes.
func TestHelmOperations(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	k := newKubernetes(t)
	k.apply(render(t))
	k.create(0, 1, 2)
	cluster := k.awaitWhole()
	c := newClient(k, "atoll.registry.svc")
	check(t, c.push())
	intact := func(after string) {
		t.Helper()
		if got := k.awaitWhole(); got != cluster {
			t.Fatalf("after %s, cluster %s has become %s", after, cluster, got)
		}
		check(t, c.pull(c.pushed...))
		t.Logf("%d blobs are whole after %s", len(c.pushed), after)
	}

	k.lose(0)
	k.pods[1].kill()
	k.pods[2].kill()
	k.create(0)
	k.pods[0].awaitLog("waiting for the other nodes")
	if k.pods[0].ready() || !k.pods[0].alive() {
		t.Fatal("a pod that waits must be alive, and not ready")
	}
	k.create(1, 2)
	intact("the first pod has started alone on an empty volume")

	k.pods[1].kill()
	terminated := k.pods[2].terminate()
	check(t, c.push())
	c.during(func() {
		k.create(1)
		terminated()
		k.create(2)
	})
	intact("a pod was deleted while another was away")

	before := k.set().Spec.Template
	if k.apply(render(t, "--set=replicas=5")); !reflect.DeepEqual(before, k.set().Spec.Template) {
		t.Error("growing restarts the pods")
	}
	k.create(3, 4)
	intact("growing")
	c.during(func() {
		for _, ordinal := range []int{4, 3} {
			p := k.pods[ordinal]
			k.pods[0].atoll("drain", p.Metadata.Name, "--wait")
			p.terminate()()
			k.pods[0].atoll("node", "remove", p.Metadata.Name)
		}
	})
	delete(k.pods, 4)
	delete(k.pods, 3)
	intact("shrinking")

	if k.apply(render(t, "--set=config.reads=available")); reflect.DeepEqual(before, k.set().Spec.Template) {
		t.Error("a new setting restarts no pod")
	}
	k.apply(render(t, "--set=config.reads=available,image.tag=next"))
	c.during(k.upgrade)
	intact("an upgrade")

	delete(k.objects, "Secret/atoll-authority")
	k.apply(render(t))
	for _, p := range k.pods {
		p.kill()
	}
	k.create(0, 1, 2)
	intact("the authority was replaced")

	k.lose(0)
	k.lose(1)
	k.create(0, 1)
	k.pods[0].awaitLog("could not join the cluster yet")
	for _, p := range k.pods {
		p.kill()
	}
	k.apply(render(t, "--show-only=templates/recover.yaml", "--set=recover.node=atoll-2,recover.flags={--yes}"))
	recovery := k.prepare("atoll-recover", template{Spec: k.get("Pod/atoll-recover").Spec.podSpec})
	_, err := recovery.output(recovery.command(recovery.main(), append([]string{entrypoint}, recovery.main().Args...)))
	check(t, err)
	k.create(0, 1, 2)
	k.awaitReady(0, 1, 2)
	c.pushed = nil // lost with two of three volumes; pushing them again heals them
	proctest.Eventually(t, patience, "the recovered cluster takes alice's push", func() bool { return c.push() == nil })
}

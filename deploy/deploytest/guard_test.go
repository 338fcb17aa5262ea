//go:build linux

package deploytest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

// sync does what Argo CD does: it renders without the cluster, runs the guard among the old objects, and applies the new ones if it passes.
func (k *kubernetes) sync(values string) error {
	rendering := render(k.t, "--set="+values)
	for key, o := range parse(k.t, rendering) {
		if key != "Job/atoll-guard" || o.Metadata.Annotations["argocd.argoproj.io/hook"] != "PreSync" {
			continue
		}
		p := k.prepare(o.Metadata.Name, o.Spec.Template)
		if _, err := p.output(p.command(p.main(), append([]string{entrypoint}, p.main().Args...))); err != nil {
			return err
		}
	}
	return k.tryApply(rendering)
}

func TestHelmGuardsReplicas(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	k := newKubernetes(t)
	refuses := func(values, want string) {
		t.Helper()
		if err := k.sync(values); !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("%s: %v, want %q", values, err, want)
		}
	}
	check(t, k.sync("replicas=5"))
	k.create(0, 1, 2, 3, 4)
	k.awaitWhole()
	c := newClient(k, "atoll.registry.svc")
	check(t, c.push())
	refuses("replicas=3", "atoll-3, atoll-4 are members")
	refuses("replicas=4", "atoll-4 is not drained")
	refuses("replicas=0,edges.enabled=true,host=registry.example.com", "are members")
	check(t, k.sync("replicas=7"))
	check(t, k.sync("replicas=5")) // The two have never started.

	k.pods[0].atoll("drain", "atoll-4", "--wait")
	proctest.Eventually(t, patience, "the drained pod may go", func() bool { return k.sync("replicas=4") == nil })
	k.pods[4].terminate()()
	refuses("replicas=3", "atoll-3, atoll-4 are members")
	check(t, c.pull(c.pushed...))

	for ordinal := range 4 { // Their hosts stay, and refuse connections.
		check(t, k.pods[ordinal].process.Process.Kill())
		<-k.pods[ordinal].ended
	}
	refuses("replicas=3", "no pod says which nodes the cluster needs")
	check(t, k.sync("replicas=4,image.tag=next"))
	check(t, k.sync("replicas=5"))
	check(t, k.sync("replicas=3,guard.enabled=false"))
}

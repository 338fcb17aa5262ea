//go:build linux

package deploytest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

// A tool replaces each host with its volume as soon as the budget lets it, and repair is slow. Clients are served, and nothing is lost.
func TestHelmSurvivesReplacedHosts(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	k := newKubernetes(t)
	k.apply(render(t))
	k.create(0, 1, 2)
	k.awaitWhole()
	c := newClient(k, "atoll.registry.svc")
	check(t, c.push())
	// Each pod has half of these bytes, and needs 20 s to rebuild them.
	c.pushed = slices.AppendSeq(c.pushed, maps.Keys(c.pushLayers(slices.Repeat([]int{2 << 20}, 20)...)))
	for ordinal := range 3 {
		next, last := (ordinal+1)%3, (ordinal+2)%3
		proctest.Eventually(t, patience, fmt.Sprintf("pod %d may be evicted", ordinal), func() bool { return k.mayEvict(ordinal) })
		k.pods[next].atoll("cluster", "repair", "--rate=1MiB", "--concurrency=1")
		k.pods[ordinal].terminate()()
		k.lose(ordinal)
		if !k.mayEvict(ordinal) || k.mayEvict(next) {
			t.Fatal("while a pod is dead, it must be the one that may be evicted")
		}
		k.create(ordinal)
		proctest.Eventually(t, patience, "the new pod serves", func() bool {
			if k.mayEvict(next) {
				t.Fatalf("pod %d may be evicted before pod %d has its shards", next, ordinal)
			}
			return k.pods[ordinal].passes(probe{httpGet{Path: "/readyz", Port: "operations"}})
		})
		if k.mayEvict(next) || !k.pods[next].ready() || !k.pods[last].ready() {
			t.Fatal("the pods that are needed must stay in the Service, and must not be evicted")
		}
		if ordinal == 0 {
			k.pods[last].kill()
			if k.mayEvict(last) {
				t.Fatal("an unready pod with the last copies of shards may be evicted")
			}
			k.create(last)
			k.awaitReady(next, last)
		}
		check(t, c.pull(c.pushed...))
		k.pods[next].atoll("cluster", "repair", "--rate=auto", "--concurrency=4")
	}
	k.awaitWhole()
	check(t, c.pull(c.pushed...))
}

// Renderings without a cluster keep the certificates, whether the Job has created them or the released chart.
func TestHelmSyncKeepsCertificates(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	defaults := render(t)
	if render(t) != defaults {
		t.Error("two renderings of the defaults differ")
	}
	released := run(t, "helm", "template", "atoll", releasedDeploy(t, releasedCommits[0])+"/helm", "--namespace=registry")
	for origin, installation := range map[string]string{"this chart": defaults, "the released chart": released} {
		k := newKubernetes(t)
		k.apply(installation)
		before := maps.Clone(k.objects)
		check(t, k.sync("image.tag=next"))
		if err := k.sync("host=registry.example.com"); !strings.Contains(fmt.Sprint(err), "was not made for registry.example.com") {
			t.Errorf("after %s, a sync with another host gives %v", origin, err)
		}
		for _, key := range []string{"Secret/atoll-authority", "Secret/atoll-tls"} {
			secret := k.get(key)
			if len(secret.Data) == 0 || !maps.Equal(secret.Data, before[key].Data) {
				t.Errorf("after %s, a sync changes %s", origin, key)
			}
			if !strings.Contains(secret.Metadata.Annotations["argocd.argoproj.io/sync-options"], "Prune=false") {
				t.Errorf("after %s, Argo CD would prune %s", origin, key)
			}
		}
	}
}

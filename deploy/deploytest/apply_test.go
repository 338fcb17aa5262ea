//go:build linux

package deploytest

import (
	"encoding/base64"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	store "github.com/atollregistry/atoll/metadata"
)

var applied = regexp.MustCompile(`changes? made|nothing to change`)

// The second container of a pod applies the example's files, with its own mounts and as the pod's user.
// A pod that starts on an empty volume does not bring back a secret that was revoked.
func TestHelmApplies(t *testing.T) {
	needHelm(t)
	runsNodes(t)
	const secret = "q8ZrT2vLx0KdW5nHs7YbE3mCj9UaP4fG"
	k := newKubernetes(t)
	k.objects["Secret/atoll-secrets"] = object{Data: map[string]string{"payments-ci": base64.StdEncoding.EncodeToString([]byte(secret))}}
	k.apply(render(t, "--values", chart+"/examples/teams.yaml"))
	k.create(0, 1, 2)
	k.awaitWhole()
	for _, p := range k.pods {
		p.startApply()
	}
	for _, p := range k.pods {
		proctest.Eventually(t, patience, "each pod has applied the files", func() bool { return applied.MatchString(p.log.String()) })
	}
	dump := k.pods[1].atoll("cluster", "dump")
	for _, want := range []string{"payments+ci:", "quota-tags: 1000000", "projects.public"} {
		if !strings.Contains(dump, want) {
			t.Errorf("the cluster has no %s:\n%s", want, dump)
		}
	}

	k.pods[1].atoll("robot", "revoke", "payments+ci", store.SecretID(secret))
	k.lose(0)
	k.create(0)
	k.awaitReady(0)
	k.pods[0].startApply()
	k.pods[0].awaitLog("revoked in the cluster, and stay so")
	k.pods[0].awaitLog("nothing to change")
	if list := k.pods[1].atoll("robot", "list", "--json"); strings.Contains(list, store.SecretID(secret)) {
		t.Errorf("the secret is back:\n%s", list)
	}
}

func (p *pod) startApply() {
	cmd := p.container(p.Spec.Containers[1])
	check(p.k.t, p.host.Do(cmd.Start))
	p.k.t.Cleanup(func() {
		check(p.k.t, cmd.Process.Kill())
		_ = cmd.Wait() // It was killed.
	})
}

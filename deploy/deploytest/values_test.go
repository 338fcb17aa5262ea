//go:build linux

package deploytest

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// releasedCommit has the chart of 0.6.0.
const releasedCommit = "7af95923"

// The released values give the same objects, pods and immutable fields, also with the released defaults, as after --reuse-values.
func TestHelmUpgradesTheReleasedChart(t *testing.T) {
	needHelm(t)
	dir := t.TempDir()
	run(t, "git", "-C", "../..", "archive", "--output", dir+"/deploy.tar", releasedCommit, "deploy")
	run(t, "tar", "-xf", dir+"/deploy.tar", "-C", dir)
	released, reusing := dir+"/deploy/helm", dir+"/deploy/reusing"
	check(t, os.CopyFS(reusing, os.DirFS(chart)))
	write(t, reusing+"/values.yaml", read(t, released+"/values.yaml"))
	examples, err := filepath.Glob(released + "/examples/*")
	check(t, err)
	for _, values := range append(examples, dir+"/deploy/deploytest/testdata/everything.yaml") {
		objectsOf := func(chart string) map[string]object {
			return parse(t, run(t, "helm", "template", "atoll", chart, "--namespace=registry", "--values", values))
		}
		before := objectsOf(released)
		for _, after := range []map[string]object{objectsOf(chart), objectsOf(reusing)} {
			for key, old := range before {
				next, kept := after[key]
				if !kept || !reflect.DeepEqual(old.Spec, next.Spec) || !maps.Equal(old.Metadata.Annotations, next.Metadata.Annotations) {
					t.Errorf("with %s, an upgrade changes %s", filepath.Base(values), key)
				}
			}
			isGuard := func(key string) bool { return strings.HasPrefix(key, "Job/") && strings.HasSuffix(key, "-guard") }
			if !slices.ContainsFunc(slices.Collect(maps.Keys(after)), isGuard) { // Values may give the release another name.
				t.Errorf("with %s, there is no guard", filepath.Base(values))
			}
		}
	}
}

func TestHelmValues(t *testing.T) {
	needHelm(t)
	const proxy, apart = "host=a,tls.enabled=false,", "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack"
	for _, c := range []struct {
		values, text string
		count        int
	}{
		{proxy + "ingress.enabled=true", "atoll/warning", 1},
		{proxy + "httpRoute.enabled=true,httpRoute.parentRefs[0].name=a", "atoll/warning", 1},
		{proxy + "ingress.enabled=true,config.registry.trusted-proxies={10.244.0.0/16}", "atoll/warning", 0},
		{"maxUnavailable=1", "AlwaysAllow", 1},
		{"maxUnavailable=0", "IfHealthyBudget", 1},
		{"readinessPath=/readyz/read", "/readyz/read", 1},
		{"image.tag=0.4.0", "kind: Job", 0},
		{"fullnameOverride=images", "images-2.images-nodes.", 1},
		{apart, `[{"topologyKey":"rack"},{"labelSelector"`, 1},
		{"host=a,redirects.via=services,service.type=LoadBalancer,service.loadBalancerClass=b", `loadBalancerClass: "b"`, 4},
	} {
		if got := strings.Count(render(t, "--set", c.values), c.text); got != c.count {
			t.Errorf("%s: %s appears %d times, want %d", c.values, c.text, got, c.count)
		}
	}
}

func TestHelmLabelsAndLimitsEverything(t *testing.T) {
	needHelm(t)
	args := []string{"--set=commonLabels.team=a,commonLabels.release=b,edges.enabled=true"}
	for _, example := range []string{"production", "teams", "quota"} {
		args = append(args, "--values", chart+"/examples/"+example+".yaml")
	}
	rendering := render(t, args...)
	if render(t, args...) != rendering {
		t.Error("two renderings differ, so Argo CD would never be in sync")
	}
	plain := parse(t, render(t, append(args[1:], "--set=edges.enabled=true")...))
	for key, o := range parse(t, rendering) {
		pod := o.Spec.Template
		if o.Metadata.Labels["team"] != "a" || pod.Spec.Containers != nil && pod.Metadata.Labels["team"] != "a" {
			t.Errorf("%s lacks the label", key)
		}
		if !reflect.DeepEqual(o.Spec.Selector, plain[key].Spec.Selector) || !reflect.DeepEqual(o.Spec.VolumeClaimTemplates, plain[key].Spec.VolumeClaimTemplates) {
			t.Errorf("the label changes an immutable field of %s", key)
		}
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			if len(c.Resources.Limits) != 2 {
				t.Errorf("%s runs %s without limits", key, c.Args)
			}
		}
	}
}

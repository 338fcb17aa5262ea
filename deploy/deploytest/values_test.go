//go:build linux

package deploytest

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// releasedCommits have the charts of 0.7.0 and 0.6.0.
var releasedCommits = []string{"1327813f", "7af95923"}

// releasedDeploy returns a copy of the folder deploy as it was at a commit.
func releasedDeploy(t *testing.T, commit string) string {
	dir := t.TempDir()
	run(t, "git", "-C", "../..", "archive", "--output", dir+"/deploy.tar", commit, "deploy")
	run(t, "tar", "-xf", dir+"/deploy.tar", "-C", dir)
	return dir + "/deploy"
}

// The released values give the same objects, certificates, pods and immutable fields, also with the released defaults, as after
// --reuse-values. Only the readiness probe, the budget's policy and the group in front of a command change.
func TestHelmUpgradesTheReleasedChart(t *testing.T) {
	needHelm(t)
	for _, commit := range releasedCommits {
		deploy := releasedDeploy(t, commit)
		reusing := deploy + "/reusing"
		check(t, os.CopyFS(reusing, os.DirFS(chart)))
		write(t, reusing+"/values.yaml", filetest.Read(t, deploy+"/helm/values.yaml"))
		examples, err := filepath.Glob(deploy + "/helm/examples/*")
		check(t, err)
		for _, values := range append(examples, deploy+"/deploytest/testdata/everything.yaml") {
			template := []string{"helm", "template", "atoll", "--namespace=registry", "--values", values}
			installed := installedByHelm(parse(t, run(t, append(template, deploy+"/helm")...)))
			upgrade := slices.Concat(template, serveObjects(t, installed), []string{"--is-upgrade"})
			for _, next := range []string{chart, reusing} {
				upgraded := parse(t, run(t, append(upgrade, next)...))
				for _, fault := range upgradeFaults(installed, installedByHelm(upgraded)) {
					t.Errorf("from %s with %s: %s", commit, filepath.Base(values), fault)
				}
			}
		}
	}
}

// installedByHelm adds the annotation by which Helm marks its Secrets.
func installedByHelm(objects map[string]object) map[string]object {
	for _, o := range objects {
		if o.Kind == "Secret" {
			o.Metadata.Annotations["meta.helm.sh/release-name"] = "atoll"
		}
	}
	return objects
}

// dropClusterGroup writes the commands of a pod as the released charts do: 'certs' for 'cluster certs'.
func dropClusterGroup(pod podSpec) {
	for _, containers := range [][]container{pod.InitContainers, pod.Containers} {
		for i, c := range containers {
			if len(c.Args) > 0 && c.Args[0] == "cluster" {
				containers[i].Args = c.Args[1:]
			}
		}
	}
}

func upgradeFaults(installed, upgraded map[string]object) (faults []string) {
	for key, old := range installed {
		next, kept := upgraded[key]
		if next.Kind == "StatefulSet" {
			probed := &next.Spec.Template.Spec.Containers[0].ReadinessProbe.HTTPGet
			probed.Path = strings.TrimSuffix(probed.Path, "?budget")
		}
		dropClusterGroup(next.Spec.podSpec)
		dropClusterGroup(next.Spec.Template.Spec)
		next.Spec.UnhealthyPodEvictionPolicy = old.Spec.UnhealthyPodEvictionPolicy
		isSame := reflect.DeepEqual(old.Spec, next.Spec) && maps.Equal(old.Data, next.Data)
		if !kept || !isSame || !maps.Equal(old.Metadata.Annotations, next.Metadata.Annotations) {
			faults = append(faults, "an upgrade changes "+key)
		}
	}
	var jobs []string
	for key, o := range upgraded {
		if o.Kind == "Job" {
			jobs = append(jobs, key)
		}
	}
	// The released image, which --reuse-values keeps, can't run the Job that creates certificates. Values may give the release another name.
	if len(jobs) != 1 || !strings.HasSuffix(jobs[0], "-guard") {
		faults = append(faults, fmt.Sprintf("the Jobs are %q, want only the guard", jobs))
	}
	return faults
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
		{"maxUnavailable=1", "IfHealthyBudget", 1},
		{"unhealthyPodEvictionPolicy=AlwaysAllow", "AlwaysAllow", 1},
		{"maxUnavailable=0", "IfHealthyBudget", 1},
		{"readinessPath=/readyz/read", "/readyz/read?budget", 1},
		{"image.tag=0.4.0", "atoll-guard", 0},
		{"edges.enabled=true,host=a,reporter.name=b", "kind: Secret", 0},
		{"tls.secretName=a,authority.secretName=b", "atoll-certs", 0},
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

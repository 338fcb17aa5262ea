//go:build unix

package reporter

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// fakeEngine makes a shell script the only program in PATH.
func fakeEngine(t *testing.T, name, script string) {
	t.Helper()
	folder := t.TempDir()
	if err := os.WriteFile(folder+"/"+name, []byte("#!/bin/sh\n"+expand(script)), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", folder)
}

// askCluster lists a Kubernetes that has these lists, and answers with this status for the resources that it has none of.
func askCluster(t *testing.T, lists map[string]any, otherwise int) (*list, error) {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		resource := path.Base(r.URL.Path)
		switch {
		case lists[resource] != nil:
			fmt.Fprint(w, encoded(lists[resource]))
		case resource == "nodes" || resource == "replicasets":
			w.WriteHeader(otherwise)
		default:
			fmt.Fprint(w, `{"items":[]}`)
		}
	}))
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	folder := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := errors.Join(os.WriteFile(folder+"/token", []byte("token"), 0o600), os.WriteFile(folder+"/ca.crt", ca, 0o600)); err != nil {
		t.Fatal(err)
	}
	l := newList()
	return l, l.askKubernetes(t.Context(), folder)
}

func TestKubernetesReportsRollbackTargetsAndPauseImages(t *testing.T) {
	revision := func(hash string, replicas int32) apps.ReplicaSet {
		return apps.ReplicaSet{
			Namespace: "shop", Name: "web-" + hash, Labels: map[string]string{"pod-template-hash": hash},
			Spec: apps.ReplicaSetSpec{Replicas: &replicas, Template: templateOf("web:" + hash)},
		}
	}
	node := core.Node{Name: "n1", Status: core.NodeStatus{Images: []core.ContainerImage{
		{Names: []string{"pause.example/pause/idle:1", "r.example/menopause:1"}},
		{Names: []string{expand("registry.k8s.io/pause@$A"), "registry.k8s.io/pause:3.10"}},
		{Names: []string{"docker.io/rancher/mirrored-pause:3.6"}},
	}}}
	l, err := askCluster(t, map[string]any{
		"replicasets": apps.ReplicaSetList{TypeMeta: meta.TypeMeta{Kind: "ReplicaSetList"}, Items: []apps.ReplicaSet{revision("old", 0), revision("new", 2)}},
		"nodes":       core.NodeList{TypeMeta: meta.TypeMeta{Kind: "NodeList"}, Items: []core.Node{node}},
	}, http.StatusNotFound)
	want := expand(`docker.io/rancher/mirrored-pause:3.6||0|node/n1
registry.k8s.io/pause:3.10||0|node/n1
registry.k8s.io/pause@$A||0|node/n1
web:new||0|shop/deployment/web
web:old||0|shop/replicaset/web-old
`)
	if err != nil || l.lines() != want {
		t.Errorf("%v\n%s", err, l.lines())
	}
}

func TestRoleWithoutNodesAndReplicaSetsStillReports(t *testing.T) {
	l, err := askCluster(t, nil, http.StatusForbidden)
	if warned := fmt.Sprint(l.warnings()); err != nil || !strings.Contains(warned, "nodes") || !strings.Contains(warned, "replicasets") {
		t.Errorf("%v, with the warnings %s", err, warned)
	}
	if _, err := askCluster(t, nil, http.StatusServiceUnavailable); err == nil {
		t.Error("a list that has failed is left out")
	}
}

func TestChartMayListWhatIsAskedFor(t *testing.T) {
	chart := filetest.ReadBytes(t, "../../../../deploy/helm/templates/reporter.yaml")
	for _, resource := range listedResources {
		if !regexp.MustCompile(`resources: \[.*\b` + path.Base(resource) + `\b.*\], verbs: \[list\]`).Match(chart) {
			t.Errorf("the chart's role lacks %s", resource)
		}
	}
}

func TestCrictlReportsPinnedImages(t *testing.T) {
	fakeEngine(t, "crictl", `case $1 in
		ps) echo c1;;
		inspect) echo '{"status": {"image": {"image": "web:1"}}}';;
		images) echo '{"images": [
			{"id": "$A", "repoTags": ["registry.k8s.io/pause:3.10"], "repoDigests": ["registry.k8s.io/pause@$B"], "pinned": true},
			{"id": "$B", "repoTags": ["idle:1"], "pinned": false}]}';;
		esac`)
	l := newList()
	err := l.askEngine(t.Context(), "crictl")
	if want := expand("registry.k8s.io/pause:3.10|$A|0|pinned\nregistry.k8s.io/pause@$B|$A|0|pinned\nweb:1||0\n"); err != nil || l.lines() != want {
		t.Errorf("%v\n%s", err, l.lines())
	}
}

func TestEngineWithoutContainersNeedsConfirmation(t *testing.T) {
	fakeEngine(t, "podman", "")
	// Without --password-file, the command ends just before it would send the report.
	for flag, want := range map[string]string{"--allow-empty=false": "rootless", "--allow-empty": "--password-file"} {
		cmd := newReportCommand()
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs([]string{"host17", "--from=podman", "--username=hosts", flag})
		if err := cmd.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s gives %v", flag, err)
		}
	}
}

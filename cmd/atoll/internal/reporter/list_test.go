package reporter

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/text/encoding/unicode"
	"google.golang.org/protobuf/encoding/protojson"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

var (
	hexA, hexB = strings.Repeat("a", 64), strings.Repeat("b", 64)
	expand     = strings.NewReplacer("$A", "sha256:"+hexA, "$B", "sha256:"+hexB, "$a", hexA, "|", "\t").Replace
)

func encoded(value any) string {
	text, _ := json.MarshalIndent(value, "", " ")
	return string(text)
}

func templateOf(image string) core.PodTemplateSpec {
	return core.PodTemplateSpec{Spec: core.PodSpec{Containers: []core.Container{{Image: image, Env: []core.EnvVar{{Name: "PASSWORD", Value: "secret"}}}}}}
}

func kubectlList() string {
	kind := func(name string) meta.TypeMeta { return meta.TypeMeta{Kind: name} }
	named := meta.ObjectMeta{Namespace: "shop", Name: "web"}
	pod := core.Pod{
		TypeMeta:  kind("Pod"),
		Namespace: "shop", Name: "web-5d-x", Labels: map[string]string{"pod-template-hash": "5d"}, OwnerReferences: []meta.OwnerReference{{Kind: "ReplicaSet", Name: "web-5d"}},
	}
	pod.Spec = core.PodSpec{
		Containers: []core.Container{{Name: "web", Image: "r.example/web:1"}, {Name: "typo", Image: "Not Valid"}}, InitContainers: []core.Container{{Name: "init", Image: "init"}},
		Volumes: []core.Volume{{}, {Image: &core.ImageVolumeSource{Reference: "model:2"}}},
	}
	volume := core.VolumeMountStatus{VolumeStatus: &core.VolumeStatus{Image: &core.ImageVolumeStatus{ImageRef: "model@$B"}}}
	pod.Status.ContainerStatuses = []core.ContainerStatus{{Name: "web", ImageID: "docker-pullable://r.example/web@$A", VolumeMounts: []core.VolumeMountStatus{volume}}}
	pod.Status.InitContainerStatuses = []core.ContainerStatus{{Name: "init", ImageID: "other@$B"}}
	job := batch.JobSpec{Template: templateOf("nightly")}
	return encoded(map[string]any{"kind": "List", "items": []any{
		pod, core.Service{TypeMeta: kind("Service")},
		apps.Deployment{TypeMeta: kind("Deployment"), ObjectMeta: named, Spec: apps.DeploymentSpec{Template: templateOf("r.example/web:1")}},
		apps.StatefulSet{TypeMeta: kind("StatefulSet"), ObjectMeta: named, Spec: apps.StatefulSetSpec{Template: templateOf("db")}},
		apps.DaemonSet{TypeMeta: kind("DaemonSet"), ObjectMeta: named, Spec: apps.DaemonSetSpec{Template: templateOf("db")}},
		batch.CronJob{TypeMeta: kind("CronJob"), ObjectMeta: named, Spec: batch.CronJobSpec{JobTemplate: batch.JobTemplateSpec{Spec: job}}},
		batch.Job{TypeMeta: kind("Job"), Namespace: "shop", Name: "web-29000000", Spec: job},
	}})
}

var forms = map[string]struct{ text, want string }{
	"kubectl": {kubectlList(), `db||0|shop/daemonset/web|shop/statefulset/web
init|$B|0|shop/deployment/web
model:2||0|shop/deployment/web
model@$B||0|shop/deployment/web
nightly||0|shop/cronjob/web
other@$B||0|shop/deployment/web
r.example/web:1||0|shop/deployment/web
r.example/web@$A||0|shop/deployment/web`},
	"one pod": {encoded(core.Pod{Kind: "Pod", Name: "a", Spec: templateOf("web").Spec}), "web||0|pod/a"},
	"docker inspect": {
		`[{"Name":"/web","Image":"$A","Config":{"Image":"web:1"},"Mounts":[{"Type":"image","Name":"model","Source":"/var"}]},
		{"Name":"/id","Image":"$B","Config":{"Image":"bbbbbbbbbbbb"}}]`, "|$B|0|id\nmodel||0|web\nweb:1|$A|0|web",
	},
	"podman inspect": {`[{"Name":"web","Image":"$a","ImageName":"r.example/web:1","ImageDigest":"$B","Config":{}}]`, "r.example/web:1|$A|0|web"},
	"podman ps":      {`[{"Names":["web"],"Image":"web:1","ImageID":"$a","Mounts":["/data"]},{"Names":["infra"],"Image":"","ImageID":""}]`, "web:1|$A|0|web"},
	"crictl ps": {protojson.Format(&cri.ListContainersResponse{Containers: []*cri.Container{
		{Image: &cri.ImageSpec{Image: "$A", UserSpecifiedImage: "web:1"}, ImageRef: "$A", Labels: map[string]string{"io.kubernetes.pod.name": "web-x"}},
		{Image: &cri.ImageSpec{Image: "$B"}, ImageRef: "$B"},
	}}), "|$B|0\nweb:1|$A|0|web-x"},
	"crictl inspect": {
		protojson.Format(&cri.ContainerStatusResponse{Status: &cri.ContainerStatus{Image: &cri.ImageSpec{Image: "web:1"}, ImageRef: "web@$A"}}), "web:1||0\nweb@$A||0",
	},
	"lines": {"[::1]:5000/web:1\t rack 7\n\n# a comment\nweb@$A\n", "[::1]:5000/web:1||0|rack 7\nweb@$A||0"},
}

func linesOf(text string) (string, error) {
	l := newList()
	err := l.read("the file", strings.NewReader(text))
	return l.lines(), err
}

func TestFormsAreRead(t *testing.T) {
	for name, form := range forms {
		text := expand(form.text)
		ofPowerShell, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
		for _, saved := range []string{text, text + text, "\ufeff" + text, ofPowerShell} {
			if got, err := linesOf(saved); err != nil || got != expand(form.want)+"\n" {
				t.Errorf("%s: %v\n%s", name, err, got)
			}
		}
	}
}

func TestNoPartPassesForTheWhole(t *testing.T) {
	for name, form := range forms {
		text := strings.TrimSpace(expand(form.text))
		for end := 1; end < len(text); end++ {
			_, err := linesOf(text[:end])
			if err == nil && (name != "lines" || text[end-1] != '\n') {
				t.Fatalf("%s is taken up to %q", name, text[:end])
			}
			if err != nil && !strings.Contains(err.Error(), "cut off") {
				t.Fatalf("%s up to %q: %v", name, text[:end], err)
			}
		}
	}
	for _, text := range []string{
		encoded(core.PodList{Continue: "next"}), encoded(meta.Status{Kind: "Status", Status: "Failure"}),
		`{}`, `{"Image":"web:1","Names":"web"}`, `[{"RepoTags":["web:1"],"Config":{}}]`, "[]\nError: No such object\n", "apiVersion: v1\n", "web:1\rweb:2\r\n",
		"shop/web:1 shop/web:2\n",
	} {
		if lines, err := linesOf(text); err == nil {
			t.Errorf("%s is taken for %q", text, lines)
		}
	}
}

func TestKubernetesIsListedWhole(t *testing.T) {
	var forbidden atomic.Bool
	setbacks := make(chan int, 2)
	setbacks <- http.StatusTooManyRequests
	setbacks <- http.StatusGone
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := r.URL.Query().Get("continue")
		if page != "" && len(setbacks) > 0 {
			w.WriteHeader(<-setbacks)
			return
		}
		list := apps.DeploymentList{Kind: "DeploymentList"}
		if path.Base(r.URL.Path) == "deployments" {
			list.Continue = map[string]string{"": "2"}[page]
			list.Items = []apps.Deployment{{Name: "web", Spec: apps.DeploymentSpec{Template: templateOf("web" + page)}}}
		}
		if r.Header.Get("Authorization") != "Bearer token" || forbidden.Load() && page != "" {
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, encoded(list))
	}))
	defer server.Close()
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	folder, ca := t.TempDir(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	l := newList()
	err := errors.Join(os.WriteFile(folder+"/token", []byte("token"), 0o600), os.WriteFile(folder+"/ca.crt", ca, 0o600), l.askKubernetes(t.Context(), folder))
	if err != nil || len(setbacks) > 0 || l.lines() != expand("web||0|deployment/web\nweb2||0|deployment/web\n") {
		t.Errorf("%v\n%s", err, l.lines())
	}
	forbidden.Store(true)
	if err := l.askKubernetes(t.Context(), folder); !strings.Contains(fmt.Sprint(err), "deployments of Kubernetes: it answered 403") {
		t.Errorf("a refused page gives %v", err)
	}
}

func FuzzRead(f *testing.F) {
	for _, form := range forms {
		f.Add(expand(form.text))
	}
	f.Add(`{"items":[` + strings.Repeat("{},", 10_000) + "{}]}")
	f.Fuzz(func(t *testing.T, text string) {
		alloctest.Limit(t, 1000*len(text))
		lines, _ := linesOf(text)
		for line := range strings.Lines(lines) {
			name, _, _ := strings.Cut(line, "\t")
			if _, _, err := running.ParseName(name); err != nil && name != "" {
				t.Errorf("the registry would refuse %q", line)
			}
		}
	})
}

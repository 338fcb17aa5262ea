//go:build linux

package deploytest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// serveObjects is as much of an API server as Helm's lookup asks. It returns the flags that lead Helm there.
func serveObjects(t *testing.T, objects map[string]object) []string {
	type fields = map[string]any
	answers := fields{"/version": fields{"major": "1", "minor": "34", "gitVersion": "v1.34.4"}, "/api": fields{"versions": []string{"v1"}}}
	var groups []fields
	for version, kinds := range map[string][]string{
		"v1":                           {"Secret", "PersistentVolumeClaim", "ConfigMap", "Service", "ServiceAccount", "Pod"},
		"apps/v1":                      {"StatefulSet", "DaemonSet"},
		"batch/v1":                     {"Job", "CronJob"},
		"policy/v1":                    {"PodDisruptionBudget"},
		"rbac.authorization.k8s.io/v1": {"Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"},
		"networking.k8s.io/v1":         {"NetworkPolicy", "Ingress"},
		"gateway.networking.k8s.io/v1": {"HTTPRoute"},
		"cert-manager.io/v1":           {"Issuer", "Certificate"},
		"monitoring.coreos.com/v1":     {"ServiceMonitor", "PodMonitor", "PrometheusRule"},
	} {
		var resources []fields
		for _, kind := range kinds {
			resources = append(resources, fields{"name": strings.ToLower(kind) + "s", "kind": kind, "namespaced": true})
		}
		path := "/api/"
		if group, _, found := strings.Cut(version, "/"); found {
			path, groups = "/apis/", append(groups, fields{"name": group, "versions": []fields{{"groupVersion": version, "version": "v1"}}})
		}
		answers[path+version] = fields{"groupVersion": version, "resources": resources}
	}
	answers["/apis"] = fields{"groups": groups}
	for _, o := range objects {
		answers[fmt.Sprintf("/api/v1/namespaces/registry/%ss/%s", strings.ToLower(o.Kind), o.Metadata.Name)] = fields{
			"apiVersion": "v1", "kind": o.Kind, "data": o.Data, "metadata": fields{"name": o.Metadata.Name, "annotations": o.Metadata.Annotations},
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answers[r.URL.Path] == nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answers[r.URL.Path]) // Helm complains
	}))
	t.Cleanup(server.Close)
	t.Setenv("KUBECACHEDIR", t.TempDir())
	config := fmt.Sprintf("{clusters: [{name: c, cluster: {server: %q}}], contexts: [{name: c, context: {cluster: c}}], current-context: c}", server.URL)
	return []string{"--dry-run=server", "--disable-openapi-validation", "--take-ownership", "--kubeconfig=" + write(t, filepath.Join(t.TempDir(), "config"), "---\n"+config)}
}

// A release of five nodes keeps its certificates and its nodes, also when it needs fewer names.
func TestHelmKeepsWhatIsThere(t *testing.T) {
	needHelm(t)
	released := releasedDeploy(t, releasedCommits[0]) + "/helm"
	const values = "--set=replicas=5,redirects.via=services,redirects.name=x{pod}.example.com"
	installed := installedByHelm(parse(t, run(t, "helm", "template", "atoll", released, "--namespace=registry", values)))
	for ordinal := range 5 {
		name := fmt.Sprint("data-atoll-", ordinal)
		installed[name] = object{Kind: "PersistentVolumeClaim", Metadata: metadata{Name: name}}
	}
	cluster := serveObjects(t, installed)
	upgraded := parse(t, render(t, append(cluster, "--is-upgrade", "--set=replicas=4")...))
	for _, secret := range []string{"Secret/atoll-authority", "Secret/atoll-tls"} {
		if data := upgraded[secret].Data; len(data) == 0 || !maps.Equal(data, installed[secret].Data) {
			t.Errorf("an upgrade changes %s", secret)
		}
	}
	if _, exists := parse(t, render(t, append(cluster, "--set=replicas=5,reporter.name=a")...))["ConfigMap/atoll-tls"]; !exists {
		t.Error("the reporter does not get the registry's CA")
	}
	for flags, want := range map[string]string{
		"--is-upgrade":     "there is a claim data-atoll-4",
		"--set=replicas=4": "there is a claim data-atoll-4",
		"--is-upgrade --set=replicas=5,host=registry.example.com":                                "give all clients the new ca.crt",
		"--is-upgrade --set=replicas=5,redirects.via=services,redirects.name=x{pod}.example.net": "was not made for *.example.net",
	} {
		if _, err := helmTemplate(append(cluster, strings.Fields(flags)...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}

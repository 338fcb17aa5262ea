//go:build linux

package deploytest

import (
	"encoding/json"
	"encoding/pem"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
)

// runCertsJob runs the Job that creates certificates, with an API server that allows only what the release's Role does.
func (k *kubernetes) runCertsJob(job object) error {
	t := k.t
	p := k.prepare(job.Metadata.Name, job.Spec.Template)
	account := p.Spec.ServiceAccountName
	binding := k.get("RoleBinding/" + account)
	if k.get("ServiceAccount/"+account).Metadata.Name != binding.Subjects[0].Name {
		t.Fatalf("the service account %s has no role", account)
	}
	// The certificate of httptest is for the loopback address, so the server listens in the pod's own network.
	listener, err := p.host.Listen(t.Context(), "tcp", "127.0.0.1:6443")
	check(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: k.serveAPI(k.get("Role/" + binding.RoleRef.Name))}}
	server.StartTLS()
	defer server.Close()
	write(t, filepath.Join(p.volumes["kubernetes"], "token"), "token")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	write(t, filepath.Join(p.volumes["kubernetes"], "ca.crt"), string(ca))
	host, port, err := net.SplitHostPort(listener.Addr().String())
	check(t, err)
	c := p.main()
	c.Env = append(c.Env, variable{Name: "KUBERNETES_SERVICE_HOST", Value: host}, variable{Name: "KUBERNETES_SERVICE_PORT", Value: port})
	_, err = p.output(p.command(c, append([]string{entrypoint}, c.Args...)))
	return err
}

// serveAPI creates and patches Secrets and ConfigMaps.
func (k *kubernetes) serveAPI(role object) http.Handler {
	kinds := map[string]string{"secrets": "Secret", "configmaps": "ConfigMap"}
	verbs := map[string]string{http.MethodPost: "create", http.MethodPatch: "patch"}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		resource, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/registry/"), "/")
		verb := verbs[r.Method]
		allows := func(rule policyRule) bool {
			isNamed := rule.ResourceNames == nil || slices.Contains(rule.ResourceNames, name)
			return isNamed && slices.Contains(rule.Verbs, verb) && slices.Contains(rule.Resources, resource)
		}
		var sent object
		if json.NewDecoder(r.Body).Decode(&sent) != nil || !slices.ContainsFunc(role.Rules, allows) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		key := kinds[resource] + "/" + sent.Metadata.Name
		stored, exists := k.objects[key]
		switch {
		case verb == "create" && exists:
			w.WriteHeader(http.StatusConflict)
			return
		case verb == "create":
			stored = sent
		case !exists:
			w.WriteHeader(http.StatusNotFound)
			return
		default:
			stored.Data = merged(stored.Data, sent.Data)
			stored.Metadata.Annotations = merged(stored.Metadata.Annotations, sent.Metadata.Annotations)
		}
		k.objects[key] = stored
		_ = json.NewEncoder(w).Encode(stored) // The Job complains.
	})
}

func merged(stored, patch map[string]string) map[string]string {
	result := map[string]string{}
	maps.Copy(result, stored)
	maps.Copy(result, patch)
	return result
}

// mayEvict decides as the API server does, by the disruption budget and the pods that are ready now.
func (k *kubernetes) mayEvict(ordinal int) bool {
	budget := k.get("PodDisruptionBudget/atoll").Spec
	healthy, isReady := 0, false
	for other, p := range k.pods {
		if p.ready() {
			healthy++
			isReady = isReady || other == ordinal
		}
	}
	desired := k.set().Spec.Replicas - budget.MaxUnavailable
	if isReady {
		return healthy > desired
	}
	return healthy >= desired || budget.UnhealthyPodEvictionPolicy == "AlwaysAllow"
}

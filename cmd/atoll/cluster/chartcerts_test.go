package cluster

import (
	"cmp"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/internal/kubeapi"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// scriptedAnswer is what the API server says to the next request, which has to be this one. Without a body, it repeats that of the request.
type scriptedAnswer struct {
	request string
	status  int
	body    string
}

// ensureWith runs the command against an API server that follows a script, and returns the bodies of the requests.
func ensureWith(t *testing.T, certs chartCerts, script ...scriptedAnswer) ([]string, error) {
	t.Helper()
	var bodies []string
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/registry/")
		body, err := io.ReadAll(r.Body)
		if err != nil || len(script) == 0 || request != script[0].request {
			t.Errorf("the request is %s (%v), and the script has %v", request, err, script)
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		answer := script[0]
		script = script[1:]
		bodies = append(bodies, string(body))
		w.WriteHeader(answer.status)
		fmt.Fprint(w, cmp.Or(answer.body, string(body)))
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
	client, err := kubeapi.Open(folder)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	certs.namespace = "registry"
	err = certs.ensure(t.Context(), client)
	server.Close()
	if len(script) > 0 {
		t.Errorf("these requests were not sent: %v", script)
	}
	return bodies, err
}

func TestChartCertsCreatesWhatIsMissing(t *testing.T) {
	bodies, err := ensureWith(t, chartCerts{authority: "ca", registry: "tls", hosts: []string{"a.example", "*.a.example", "::1"}},
		scriptedAnswer{"PATCH secrets/ca", http.StatusNotFound, ""},
		scriptedAnswer{"POST secrets", http.StatusCreated, ""},
		scriptedAnswer{"PATCH secrets/tls", http.StatusNotFound, ""},
		scriptedAnswer{"POST secrets", http.StatusCreated, ""},
		scriptedAnswer{"PATCH configmaps/tls", http.StatusNotFound, ""},
		scriptedAnswer{"POST configmaps", http.StatusCreated, ""},
	)
	if err != nil {
		t.Fatal(err)
	}
	for request, want := range map[int]string{1: `"immutable":true`, 3: `"atoll/hosts":"a.example,*.a.example,::1"`, 5: "BEGIN CERTIFICATE"} {
		if !strings.Contains(bodies[request], want) {
			t.Errorf("request %d lacks %s", request, want)
		}
	}
}

func TestChartCertsKeepsWhatExists(t *testing.T) {
	ca, cert, key, err := identity.NewRegistryPEM([]string{"a.example"})
	if err != nil {
		t.Fatal(err)
	}
	stored, err := json.Marshal(kubernetesSecret{Data: map[string][]byte{"ca.crt": ca, "tls.crt": cert, "tls.key": key}})
	if err != nil {
		t.Fatal(err)
	}
	exists := scriptedAnswer{"PATCH secrets/tls", http.StatusOK, string(stored)}
	missing := scriptedAnswer{"PATCH secrets/tls", http.StatusNotFound, ""}
	published := scriptedAnswer{"PATCH configmaps/tls", http.StatusOK, ""}
	for name, test := range map[string]struct {
		host   string
		script []scriptedAnswer
		want   string
	}{
		"it exists":              {"a.example", []scriptedAnswer{exists, published}, "<nil>"},
		"another Job was faster": {"a.example", []scriptedAnswer{missing, {"POST secrets", http.StatusConflict, ""}, exists, published}, "<nil>"},
		"it lacks a name":        {"b.example", []scriptedAnswer{exists, published}, "was not made for b.example"},
	} {
		bodies, err := ensureWith(t, chartCerts{registry: "tls", hosts: []string{test.host}}, test.script...)
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Fatalf("%s: %v, want %s", name, err, test.want)
		}
		patch := bodies[len(bodies)-2]
		if strings.Contains(patch, `"data"`) || strings.Contains(patch, "atoll/hosts") || !strings.Contains(patch, "Prune=false") {
			t.Errorf("%s: the Secret is patched with %s", name, patch)
		}
		var configMap kubernetesObject[string]
		if err := json.Unmarshal([]byte(bodies[len(bodies)-1]), &configMap); err != nil || configMap.Data["ca.crt"] != string(ca) {
			t.Errorf("%s: the ConfigMap does not get the stored CA: %v", name, err)
		}
	}
}

// An API server that refuses or fails has not said that the Secret is missing.
func TestChartCertsCreatesNothingInDoubt(t *testing.T) {
	for _, status := range []int{http.StatusForbidden, http.StatusServiceUnavailable} {
		_, err := ensureWith(t, chartCerts{authority: "ca"}, scriptedAnswer{"PATCH secrets/ca", status, `{"message":"not now"}`})
		if want := http.StatusText(status) + ": not now"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

// wholePolicy has every key that a policy may have. Nothing of the upstream full.example fits its quota.
const wholePolicy = somePolicy + `immutable:
  - {repositories: ["**"], tags: ["v*"]}
retention:
  - {repositories: ["ci/**"], keep: {newest: 10, pushed-within: 14d, pulled-within: 30d, tags: [latest]}, untagged-after: 7d}
quotas:
  - {repositories: ["**"], bytes: 1GiB, tags: 500, warn: 85%}
  - {repositories: ["full.example/**"], bytes: 1}
`

const emptyIndex = `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}`

// outsiders is all that the node talks to: another registry, the endpoints of webhooks, and a collector of traces.
type outsiders struct {
	*httptest.Server
	// failing makes the registry fail.
	failing atomic.Bool
	// events has the last body that each webhook has sent, by the name of its format.
	events sync.Map
}

func startOutside(t *testing.T) *outsiders {
	t.Helper()
	o, mux := &outsiders{}, http.NewServeMux()
	mux.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("POST /hooks/{format}", func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			o.events.Store(r.PathValue("format"), body)
		}
	})
	mux.HandleFunc("/v2/app/manifests/", func(w http.ResponseWriter, _ *http.Request) {
		if o.failing.Load() {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		w.Header().Set("Ratelimit-Limit", "100;w=21600")
		w.Header().Set("Ratelimit-Remaining", "99;w=21600")
		_, _ = io.WriteString(w, emptyIndex) // The node reports what it does not get.
	})
	o.Server = httptest.NewServer(mux)
	t.Cleanup(o.Close)
	return o
}

// configure returns a file with the settings that have metrics of their own. Nobody logs in at the issuer.
func (o *outsiders) configure(t *testing.T) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "atoll.yaml")
	text := fmt.Sprintf(`backup: {to: %q}
tracing: {endpoint: %q}
auth: {issuers: [{issuer: "https://%s", audience: atoll, prefix: "sso:"}]}
`, t.TempDir(), o.URL, o.Listener.Addr())
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// offeredWebhooks lists the fields of the events that webhooks send.
func offeredWebhooks(t *testing.T, today offers, n *offeredNode) {
	t.Helper()
	formats := []string{"docker", "cloudevents"}
	for _, format := range formats {
		n.operate(t, "webhook", "add", format, n.outside.URL+"/hooks/"+format, "--format="+format, "--repositories=app")
	}
	n.operate(t, "webhook", "add", "pulls", n.outside.URL+"/hooks/pulls", "--actions=pull")
	n.send(t, http.MethodPut, "/v2/app/manifests/two", []byte(emptyIndex), http.StatusCreated)
	n.send(t, http.MethodGet, "/v2/app/manifests/two", nil, http.StatusOK)
	for _, format := range formats {
		var event any
		proctest.Eventually(t, proctest.ReadyTimeout, "the webhook "+format+" has sent an event", func() bool {
			body, sent := n.outside.events.Load(format)
			return sent && json.Unmarshal(body.([]byte), &event) == nil
		})
		offerFields(t, today, "webhook "+format+" ", event)
	}
}

// offerFields lists the fields of a JSON value by their paths.
func offerFields(t *testing.T, today offers, name string, value any) {
	t.Helper()
	switch value := value.(type) {
	case map[string]any:
		for field, inner := range value {
			offerFields(t, today, name+"."+field, inner)
		}
	case []any:
		for _, inner := range value {
			offerFields(t, today, name+"[]", inner)
		}
	case string:
		today.add(t, name, "text")
	case float64:
		today.add(t, name, "number")
	default:
		today.add(t, name, fmt.Sprintf("%T", value))
	}
}

// useOutside gives the node quotas, a mirror and upstreams, without which their metrics don't appear.
func (n *offeredNode) useOutside(t *testing.T) {
	t.Helper()
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(policy, []byte(wholePolicy), 0o600); err != nil {
		t.Fatal(err)
	}
	n.operate(t, "policy", "set", policy)
	n.operate(t, "mirror", "add", "other", "--from="+n.outside.URL, "--repositories=none")
	for _, upstream := range []string{"other.example", "full.example"} {
		n.operate(t, "upstream", "add", upstream, n.outside.URL, "--ttl=0")
		n.send(t, http.MethodGet, "/v2/"+upstream+"/app/manifests/one", nil, http.StatusOK)
	}
	n.outside.failing.Store(true)
	n.send(t, http.MethodGet, "/v2/other.example/app/manifests/one", nil, http.StatusOK)
}

// operate runs a command against the node, and returns what it prints.
func (n *offeredNode) operate(t *testing.T, args ...string) string {
	t.Helper()
	out, err := runCommand(t, append(args, "--data="+n.data)...)
	if err != nil {
		t.Fatalf("atoll %s: %v", strings.Join(args, " "), err)
	}
	return out
}

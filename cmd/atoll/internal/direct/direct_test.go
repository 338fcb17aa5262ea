package direct

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/node/operator/remote"
)

func TestTheClusterIsNamedBeforeAPush(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	steps := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		steps <- r.Method
		if r.Method == http.MethodPut {
			w.WriteHeader(http.StatusCreated)
		}
	}))
	defer server.Close()
	if err := remote.Keep(server.URL, remote.Login{Expires: time.Now().Add(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	ctx := client.WithChangeNotice(t.Context(), func() { steps <- "notice" })
	registry, release, err := Cluster(ctx, server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	manifest := transfer.Manifest{Digest: digest.FromString("{}").String(), MediaType: "application/example", Content: []byte("{}")}
	if err := registry.PutManifest(ctx, "app", manifest, transfer.Tagging{Tag: "v1"}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for len(steps) > 0 {
		got = append(got, <-steps)
	}
	if !strings.HasSuffix(strings.Join(got, " "), "GET notice PUT") {
		t.Errorf("the steps are %q", got)
	}
}

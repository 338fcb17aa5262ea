package main

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

// ollama logs in once, drops the answer's body, and fetches ranges from its Location without credentials. In a cache, that URL
// has to work while the blob is still on its way.
func TestOllamaPullsThroughACache(t *testing.T) {
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	far, model, rest := s.emptySite(), nodetest.Bytes(1, 2<<20), make(chan struct{})
	if _, err := far.PushImage("model", "v1", [][]byte{model}, far.Members...); err != nil {
		t.Fatal(err)
	}
	sendRest := sync.OnceFunc(func() { close(rest) })
	defer sendRest()
	s.atoll("upstream add hub " + far.behind(func(w http.ResponseWriter, q *http.Request) bool {
		if q.Method != http.MethodGet || !strings.HasSuffix(q.URL.Path, nodetest.Digest(model)) {
			return false
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(model)))
		_, _ = w.Write(model[:1<<20])
		_ = http.NewResponseController(w).Flush()
		<-rest
		_, _ = w.Write(model[1<<20:])
		return true
	}))
	secret := s.printed[access.AccountAnswer]("robot add ollama --pull hub/**").Secret
	path := "/v2/hub/model/blobs/" + nodetest.Digest(model)
	request := requesttest.New(t, http.MethodGet, s.Members[0].URL()+path, nil)
	request.Header = http.Header{"User-Agent": {"ollama/0.12.0 (amd64 linux) Go/go1.24.0"}, "Authorization": {basicLogin("ollama", secret)}}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	direct, err := response.Location()
	if err != nil {
		t.Fatalf("%s: %v", response.Status, err)
	}
	s.http(http.StatusOK, http.MethodHead, direct.RequestURI(), "")
	s.http(http.StatusUnauthorized, http.MethodHead, path, "")
	s.http(http.StatusForbidden, http.MethodHead, strings.Replace(direct.RequestURI(), "/model/", "/other/", 1), "")
	sendRest()
	_, part, err := s.Members[0].Do(http.MethodGet, direct.RequestURI(), nil, http.Header{"Range": {"bytes=1500000-"}})
	if err != nil || !bytes.Equal(part, model[1500000:]) {
		t.Errorf("a range has %d bytes, or the wrong ones: %v", len(part), err)
	}
}

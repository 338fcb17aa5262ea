package edgehub

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/node/security/gates"
	"github.com/atollregistry/atoll/proto"
)

const (
	ship = "ship"
	app  = "apps/web"
	day  = 24 * time.Hour
	// accepted stands for an answer that has no error code.
	accepted    = "accepted"
	unavailable = "unavailable"
)

// fixture is a hub on a real store. The group ship opens apps/** for a day offline, and its edge e1 has enrolled with token.
type fixture struct {
	*testing.T
	*storetest.Registry
	hub   *Hub
	token string
	e1    edgewire.Credentials
	// listStatus, unless it is 0, is the status with which lists of referrers fail.
	listStatus int
}

// run runs a subtest in virtual time.
func run(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{T: t, Registry: storetest.Open(t)}
			gates := gates.New(gates.Config{Store: f.Store, Blobs: f.Registry})
			t.Cleanup(func() { f.Must(gates.Close()) })
			registry := http.NewServeMux()
			registry.HandleFunc("/v2/"+app+"/manifests/{name}", f.serveManifest)
			registry.HandleFunc("/v2/"+app+"/referrers/{digest}", f.serveReferrers)
			watcher := peers.New(storetest.NodeID, nil, f.Store.LocalNodes, zerolog.Nop())
			f.hub = New(Config{Store: f.Store, Peers: watcher, Registry: registry, Gates: gates})
			f.edit(func(g *proto.EdgeGroup) {
				g.Open = []string{"apps/**"}
				g.OfflineMs = day.Milliseconds()
			})
			f.newToken()
			f.e1 = f.enroll("e1", accepted)
			test(f)
		})
	})
}

// serveManifest stands in for the gateway.
func (f *fixture) serveManifest(w http.ResponseWriter, r *http.Request) {
	lookUp := f.Store.ManifestByTag
	if strings.Contains(r.PathValue("name"), ":") {
		lookUp = f.Store.Manifest
	}
	manifest, err := lookUp(r.Context(), app, r.PathValue("name"))
	if err != nil || f.Store.LocalRulings().Names(manifest.GetDigest()) {
		http.Error(w, `{"errors":[{"message":"missing or banned"}]}`, http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", manifest.GetMediaType())
	w.Header().Set("Docker-Content-Digest", manifest.GetDigest())
	w.Write(manifest.GetContent())
}

func (f *fixture) serveReferrers(w http.ResponseWriter, r *http.Request) {
	if f.listStatus != 0 {
		http.Error(w, `{"errors":[{"message":"no list"}]}`, f.listStatus)
		return
	}
	referrers, _, err := f.Store.Referrers(r.Context(), app, r.PathValue("digest"), "", 100)
	f.equal("the error", err, nil)
	var list v1.Index
	for _, referrer := range referrers {
		list.Manifests = append(list.Manifests, v1.Descriptor{Digest: digest.Digest(referrer.GetDigest()), ArtifactType: referrer.GetArtifactType()})
	}
	_ = json.NewEncoder(w).Encode(list) // The reader notices a broken answer.
}

func (f *fixture) equal(what string, got, want any) {
	f.Helper()
	if !reflect.DeepEqual(got, want) {
		f.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func (f *fixture) edit(change func(*proto.EdgeGroup)) {
	f.Helper()
	f.Must(f.Store.EditEdgeGroup(f.Context(), ship, func(g *proto.EdgeGroup) error {
		change(g)
		return nil
	}))
}

func (f *fixture) newToken() {
	f.edit(func(g *proto.EdgeGroup) { f.token, _ = metadata.AddEdgeToken(g, "user:ann", time.Now(), 30*day) })
}

// remove removes an edge, or without a name all that have enrolled with the last token.
func (f *fixture) remove(name string) {
	f.edit(func(g *proto.EdgeGroup) { metadata.AddEdgeRemoval(g, name, g.GetLastToken(), time.Now()) })
}

func (f *fixture) removeGroup() {
	f.Must(f.Store.DeleteEdgeGroup(f.Context(), f.Store.LocalEdgeGroup(ship)))
}

func (f *fixture) endOffline() { f.edit(func(g *proto.EdgeGroup) { g.OfflineMs = 0 }) }

func (f *fixture) loseQuorum() { f.Registry.Log.SetDown(true) }

func codeOf(err error) string {
	if err == nil {
		return accepted
	}
	return api.ErrorOf(err).Code
}

func (f *fixture) post(ctx context.Context, pass, path string, message any) *httptest.ResponseRecorder {
	body, err := json.Marshal(message)
	f.Must(err)
	request := httptest.NewRequestWithContext(ctx, http.MethodPost, edgewire.Prefix+path, bytes.NewReader(body))
	request.Header.Set(headers.EdgePass, pass)
	response := httptest.NewRecorder()
	f.hub.ServeHTTP(response, request)
	return response
}

// call sends a message to the hub, checks the code of the answer, and returns that answer.
func (f *fixture) call[Answer any](pass, path string, message any, wantCode string) (answer Answer) {
	f.Helper()
	response := f.post(f.Context(), pass, path, message)
	code := accepted
	if response.Code == http.StatusOK {
		f.Must(json.Unmarshal(response.Body.Bytes(), &answer))
	} else {
		code = api.ReadError(response.Body.Bytes()).Code
	}
	if code != wantCode {
		f.Fatalf("%s answers %s, want %s", path, response.Body, wantCode)
	}
	return answer
}

// enrollment has a key that follows from the name.
func (f *fixture) enrollment(name string) edgewire.Enrollment {
	seed := make([]byte, ed25519.SeedSize)
	copy(seed, name)
	request, err := edgewire.NewCertificateRequest(ed25519.NewKeyFromSeed(seed))
	f.Must(err)
	return edgewire.Enrollment{Token: f.token, Name: name, Request: request}
}

func (f *fixture) enroll(name, wantCode string) edgewire.Credentials {
	f.Helper()
	return f.call[edgewire.Credentials]("", edgewire.PathEnroll, f.enrollment(name), wantCode)
}

func (f *fixture) report(edge edgewire.Credentials, report edgewire.Report, wantCode string) edgewire.Orders {
	f.Helper()
	return f.call[edgewire.Orders](edge.Pass, edgewire.PathReport, report, wantCode)
}

func (f *fixture) orders() edgewire.Orders {
	f.Helper()
	return f.report(f.e1, edgewire.Report{}, accepted)
}

func (f *fixture) caller(edge edgewire.Credentials) *Caller {
	f.Helper()
	caller, err := f.hub.identify(f.Context(), edge.Pass)
	f.Must(err)
	return caller
}

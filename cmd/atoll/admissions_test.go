package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// addRelease adds the signer release, and returns its key.
func (s *site) addRelease() *signtest.Key {
	key := signtest.NewKey()
	s.atoll("security signer add release --key " + (&gatedSite{site: s}).file(key.PEM))
	return key
}

// admitAndUnsign leaves an image that only its admission lets pass.
func (s *site) admitAndUnsign(key *signtest.Key, repository, digest string) {
	registry := url.URL{Scheme: "http", User: s.Members[0].User, Host: s.Members[0].Config.Registry.Listen}
	signtest.Tagged(digest, ".sig", key.SimpleSignature(digest)).Push(s.t, http.DefaultClient, registry.String(), repository)
	s.atoll("gate check " + repository + "@" + digest)
	s.atoll("tag delete " + repository + ":" + cosignTag(digest))
}

func TestAdmissionsOutlastHarmlessChanges(t *testing.T) {
	const app, gone = "/v2/prod/app/manifests/v1", "/v2/prod/gone/manifests/v1"
	s, folder := startSite(t, 1), t.TempDir()
	key := s.addRelease()
	s.policy("rules: []\n" + signedGate("prod/**", "enforce"))
	s.admitAndUnsign(key, "prod/app", s.push("prod/app", "v1"))
	s.admitAndUnsign(key, "prod/gone", s.push("prod/gone", "v1"))
	s.atoll("security signer change release --repositories prod/**,dev/**")
	s.http(200, "GET", app, "")
	s.atoll("image delete prod/gone:v1")
	s.atoll("backup --blobs --to " + folder)

	next := s.another()
	next.atoll("cluster restore --from " + folder)
	next.http(200, "GET", app, "")
	next.http(404, "GET", gone, "")
	next.atoll("tag restore prod/gone:v1")
	next.http(200, "GET", gone, "")
	next.atoll("security signer change release --repositories prod/app")
	next.http(200, "GET", app, "")
	next.http(403, "GET", gone, "")
}

func TestRetentionSaysWhyAnAdmittedImageStays(t *testing.T) {
	s := startSite(t, 1)
	key := s.addRelease()
	s.policy("rules: []\n" + signedGate("app", "enforce") + "retention: [{repositories: [app], keep: {newest: 1}}]")
	s.admitAndUnsign(key, "app", s.push("app", "v1"))
	s.push("app", "v2")
	s.atoll("retention plan", "the image v1 stays: the gates admit it", "would delete nothing")
	s.atoll("retention run")
	s.http(200, "GET", "/v2/app/manifests/v1", "")
}

func TestAPlainlyAttachedSBOMIsExempt(t *testing.T) {
	g := &gatedSite{site: startSite(t, 1), dir: t.TempDir()}
	g.push("app", "v1")
	for name, content := range map[string]string{"sbom": `{"spdxVersion": "SPDX-2.3"}`, "script": "#!/bin/sh"} {
		filetest.Write(t, filepath.Join(g.dir, name), content)
		g.succeeds("oras", "attach", "--plain-http", "--artifact-type=application/spdx+json", "--export-manifest="+name+".json",
			g.Members[0].Config.Registry.Listen+"/app:v1", name)
	}
	g.atoll("policy set --stop-images " + g.file("rules: []\n"+signedGate("**", "enforce")))
	for name, status := range map[string]int{"sbom": 200, "script": 403} {
		manifest := filetest.ReadBytes(t, filepath.Join(g.dir, name+".json"))
		g.http(status, "GET", "/v2/app/manifests/"+nodetest.Digest(manifest), "")
	}
}

func TestAnUpstreamsSignatureAmongManyReferrers(t *testing.T) {
	origin := startSite(t, 1).signing(t)
	cache := origin.another()
	digest := origin.push("app", "v1")
	key := cache.addRelease()
	signature := key.Sign(digest)
	for signature.Reference < "sha256:f" { // Referrers are listed by their digests.
		signature = key.Sign(digest)
	}
	origin.attach("app", signature)
	for day := range 50 {
		origin.attach("app", key.Attest(digest, "https://cosign.sigstore.dev/attestation/vuln/v1", map[string]int{"day": day}))
	}
	cache.atoll("upstream add origin.invalid " + origin.Members[0].URL())
	cache.policy("rules: []\n" + signedGate("origin.invalid/**", "enforce"))
	cache.http(200, "GET", "/v2/origin.invalid/app/manifests/v1", "")
}

func TestWebhooksTellOfBansAndSigners(t *testing.T) {
	g := startSite(t, 1)
	g.addRelease()
	bodies := make(chan string, 16)
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
	}))
	defer endpoint.Close()
	expect := func(says ...string) {
		t.Helper()
		select {
		case body := <-bodies:
			g.has("the event", body, says...)
		case <-time.After(nodetest.FormTimeout):
			t.Fatalf("no event says %q", says)
		}
	}
	g.refused("webhook add team "+endpoint.URL+" --repositories team/** --actions signer", "about the whole cluster")
	g.atoll("webhook add team " + endpoint.URL + " --repositories team/** --actions ban,exception")
	g.atoll("webhook add all " + endpoint.URL + " --format cloudevents --actions signer")
	digest := g.push("team/app", "v1")
	g.push("other/app", "v1")
	g.atoll("gate ban other/app:v1 --reason secret")
	g.atoll("gate ban team/app:v1 --repositories team/** --reason leaked")
	expect(`"action":"ban"`, `"removed":false`, "leaked", digest)
	g.atoll("gate except team/app:v1 --ttl 1h --reason hotfix")
	expect(`"action":"exception"`, `"until"`)
	g.atoll("security signer remove release")
	expect("atoll.signer.changed", `"name":"release","removed":true`)
	g.atoll("repository events --action ban_added,signer_deleted", "team/**", "release")
}

func TestAPrivateProjectNamesItsOutlets(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	s.atoll("project add team --visibility internal")
	s.atoll("webhook add all " + endpoint.URL)
	s.atoll("webhook add chat --repositories team/** " + endpoint.URL)
	s.atoll("mirror add out --repositories team/** --to " + endpoint.URL)
	mirror := "mirror out sends images to " + endpoint.URL
	s.atoll("project change team --visibility private --json", mirror, "still get its events (chat)")
	s.atoll("repository access team/**", mirror, "webhook chat sends events to "+endpoint.URL, "!webhook all")
}

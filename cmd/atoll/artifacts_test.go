package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/nodetest"
)

// markup would end any element or attribute that it is put into as it is, and clear a terminal.
const markup = `"'></pre></code><script>alert(1)</script><img src=x>` + "\x1b[2J"

// layer pushes a blob, which has a title unless that is empty.
func (s *site) layer(repository, mediaType, title string, content []byte) ocispec.Descriptor {
	s.t.Helper()
	pushed, err := s.PushBlob(repository, content, s.Members...)
	if err != nil {
		s.t.Fatal(err)
	}
	d := ocispec.Descriptor{MediaType: mediaType, Digest: digest.Digest(pushed), Size: int64(len(content))}
	if title != "" {
		d.Annotations = map[string]string{ocispec.AnnotationTitle: title}
	}
	return d
}

func (s *site) encode(value any) []byte {
	s.t.Helper()
	encoded, err := json.Marshal(value)
	if err != nil {
		s.t.Fatal(err)
	}
	return encoded
}

// artifact pushes a manifest to team/things, and returns its page.
func (s *site) artifact(tag, configType string, config any, layers ...ocispec.Descriptor) string {
	s.t.Helper()
	manifest := ocispec.Manifest{
		SchemaVersion: 2, MediaType: ocispec.MediaTypeImageManifest, Config: s.layer("team/things", configType, "", s.encode(config)),
		Layers: layers, Annotations: map[string]string{markup: markup, ocispec.AnnotationDescription: markup},
	}
	s.http(http.StatusCreated, http.MethodPut, "/v2/team/things/manifests/"+tag, string(s.encode(manifest)))
	return s.http(http.StatusOK, http.MethodGet, "/ui/image?repository=team/things&reference="+tag, "")
}

func TestArtifacts(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	s.policy(`{rules: [], immutable: [{repositories: ["team/**"], tags: ["v*"]}]}`)
	s.beRobot("ci", "--push team/** --delete team/**")
	testHostileArtifacts(s)
	testDownloads(s)
	t.Run("immutable", func(t *testing.T) {
		s.has("the page", s.artifact("draft", "text/x", 1, s.layer("team/things", "text/plain", "a", []byte("a"))), "Delete artifact")
		s.artifact("v1", "text/x", 1, s.layer("team/things", "text/plain", "a", []byte("a")))
		page := s.http(http.StatusOK, http.MethodGet, "/ui/image?repository=team/things&reference=draft", "")
		if s.has("the page", page, "it has an immutable tag"); strings.Contains(page, "Delete") {
			t.Errorf("the page offers to delete what another tag makes immutable:\n%s", page)
		}
		s.atoll("image show team/things:draft", "immutable", "draft, v1")
	})
	testGatedArtifacts(s)
}

// testGatedArtifacts has a ban and a gate refuse the chart and the SBOM of testHostileArtifacts, which the node has shown before.
func testGatedArtifacts(s *site) {
	shows := func(tag string, says ...string) {
		s.t.Helper()
		for _, route := range []string{"/ui/image", "/api/v1/image"} {
			s.has(route+" of "+tag, s.http(http.StatusOK, http.MethodGet, route+"?repository=team/things&reference="+tag, ""), says...)
		}
	}
	s.atoll("image copy team/things:chart team/things:latest")
	shows("chart", "shop/values.yaml", "shop/README.md")
	s.atoll("security signer add release --key testdata/signer.pub")
	s.atoll("policy set --stop-images " + (&gatedSite{site: s}).file("rules: []\n"+signedGate("team/**", "enforce")))
	shows("chart", "has not admitted it", "!shop/values.yaml", "!shop/README.md")
	shows("sbom", "!not shown")
	s.has("the repository", s.http(http.StatusOK, http.MethodGet, "/ui/repository?name=team/things", ""), "has not admitted it", "!shop/README.md", `name="readme"`)
	s.policy(`{rules: []}`)
	shows("chart", "shop/values.yaml")
	s.atoll("gate ban team/things:chart --reason secret")
	s.atoll("gate ban team/things:sbom --reason secret")
	shows("chart", "is banned, so", "!shop/values.yaml", "!shop/README.md")
	shows("sbom", "is banned, so")
}

// testHostileArtifacts puts markup wherever an artifact of each kind has room for a text.
func testHostileArtifacts(s *site) {
	var chart bytes.Buffer
	zipper := gzip.NewWriter(&chart)
	archive := tar.NewWriter(zipper)
	for _, name := range []string{"shop/values.yaml", "shop/README.md"} {
		err := archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(name + markup))})
		if _, failed := archive.Write([]byte(name + markup)); errors.Join(err, failed) != nil {
			s.t.Fatal(err, failed)
		}
	}
	if err := errors.Join(archive.Close(), zipper.Close()); err != nil {
		s.t.Fatal(err)
	}
	type object = map[string]any
	named := []object{{"name": "name" + markup, "version": markup, "email": markup, "purl": markup, "licenses": []string{markup}}}
	for _, c := range []struct {
		kind, configType, layerType string
		config                      object
		layer                       []byte
		// page and terminal are what precedes the markup there.
		page, terminal string
	}{
		{"chart", "application/vnd.cncf.helm.config.v1+json", "application/vnd.cncf.helm.chart.content.v1.tar+gzip",
			object{"name": markup, "version": markup, "home": markup, "maintainers": named, "dependencies": named}, chart.Bytes(), "shop/values.yaml", "name"},
		{"model", "application/vnd.cncf.model.config.v1+json", "application/vnd.cncf.model.weight.v1.raw", object{"config": object{"paramSize": "8b" + markup}}, []byte("weights"), "8b", "8b"},
		{"sbom", "application/vnd.cyclonedx+json", "application/vnd.cyclonedx+json", nil, s.encode(object{"bomFormat": markup, "components": named}), "name", "name"},
		{"attestation", "application/vnd.in-toto+json", "application/vnd.in-toto+json", nil,
			s.encode(object{"predicateType": "type" + markup, "predicate": named, "subject": []object{{"digest": object{markup: markup}}}}), "type", "type"},
		{"files", "text/x", "text/html", nil, []byte(markup), "title", "title"},
	} {
		page := s.artifact(c.kind, c.configType, c.config, s.layer("team/things", c.layerType, "title"+markup, c.layer))
		s.has("the page of "+c.kind, page, `class="tile `+c.kind+`"`, c.page+html.EscapeString(markup))
		if strings.Contains(page, "<script>") || strings.Contains(page, "<img") {
			s.t.Errorf("the page of %s takes a text for markup:\n%s", c.kind, page)
		}
		if out := s.atoll("image show team/things:"+c.kind, "kind "+c.kind, c.terminal+`"'></pre>`); strings.Contains(out, "\x1b") {
			s.t.Errorf("%s sends commands to the terminal: %q", c.kind, out)
		}
	}
}

var downloadLink = regexp.MustCompile(`href="\.\.(/api/v1/image/file\?[^"]*)"`)

func testDownloads(s *site) {
	content := append([]byte("<!doctype html><script>alert(1)</script>"), nodetest.Bytes(1, 300<<10)...)
	file := s.layer("team/things", "text/html", "../a\"; filename=\r\nSet-Cookie: b.html", content)
	page := s.artifact("site", "text/x", 1, file, s.layer("team/things", "image/svg+xml", "größe.svg", content), s.layer("team/things", "text/plain", "empty", nil))
	links := downloadLink.FindAllStringSubmatch(page, -1)
	if len(links) != 3 {
		s.t.Fatalf("the page has %d links to files:\n%s", len(links), page)
	}
	for _, c := range []struct {
		link, status       int
		wanted, attachment string
		content            []byte
	}{
		{0, http.StatusOK, "", "filename=a___filename___Set-Cookie__b.html", content},
		{1, http.StatusOK, "", "filename*=utf-8''gr%C3%B6%C3%9Fe.svg", content},
		{2, http.StatusOK, "", "filename=empty", nil},
		{1, http.StatusPartialContent, "bytes=200000-", "filename*=utf-8''gr%C3%B6%C3%9Fe.svg", content[200000:]},
		{1, http.StatusOK, "bytes=0-1,9-12", "filename*=utf-8''gr%C3%B6%C3%9Fe.svg", content},
	} {
		answer, got, err := s.Members[0].Do(http.MethodGet, html.UnescapeString(links[c.link][1]), nil, http.Header{"Range": {c.wanted}})
		if err != nil || answer.StatusCode != c.status || !bytes.Equal(got, c.content) {
			s.t.Fatalf("file %d, range %q: %v, %v, %.200q", c.link, c.wanted, answer, err, got)
		}
		for name, want := range map[string]string{
			"Content-Type": "application/octet-stream", "Content-Disposition": "attachment; " + c.attachment, "X-Content-Type-Options": "nosniff",
			"Content-Security-Policy": "default-src 'none'; sandbox", "Content-Length": fmt.Sprint(len(c.content)), "Set-Cookie": "",
		} {
			if got := answer.Header.Get(name); got != want {
				s.t.Errorf("file %d, range %q: %s is %q, want %q", c.link, c.wanted, name, got, want)
			}
		}
	}
	link := html.UnescapeString(links[0][1])
	s.http(http.StatusRequestedRangeNotSatisfiable, http.MethodGet, link, "", "Range", "bytes=900000-")
	s.artifact("other", "text/x", 2, s.layer("team/things", "text/plain", "a", []byte("a")))
	s.has("a blob of another manifest", s.http(http.StatusNotFound, http.MethodGet, "/api/v1/image/file?repository=team/things&reference=other&file="+file.Digest.String(), ""), "no such file")
	s.http(http.StatusBadRequest, http.MethodGet, "/api/v1/image/file?repository=team/things&reference=site&file=../manifests/site", "")
	stranger := basicLogin("stranger", s.printed[access.AccountAnswer]("robot add stranger --pull other/**").Secret)
	s.http(http.StatusForbidden, http.MethodGet, link, "", "Authorization", stranger)
	s.atoll("gate ban team/things:site --reason leaked")
	s.has("the download of what is banned", s.http(http.StatusForbidden, http.MethodGet, link, ""), "banned")
}

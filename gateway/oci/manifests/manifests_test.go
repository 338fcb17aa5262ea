package manifests

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

func digestsOf(descriptors []*proto.Descriptor) (digests []string) {
	for _, d := range descriptors {
		digests = append(digests, d.Digest)
	}
	return digests
}

// indexWithTokens returns a valid index with so many names, values and brackets.
func indexWithTokens(count int) string {
	const others = 11
	return indexJSON(`,"x":[` + strings.Repeat("1,", count-others) + `1]`)
}

func TestParseManifestLinks(t *testing.T) {
	layer := func(mediaType, digest string) string { return descriptorJSON(mediaType, digest) }
	const tarType = "application/vnd.oci.image.layer.v1.tar"
	for _, test := range []struct {
		name, contentType, content string
		blobs, manifests, optional []string
		subject, artifactType      string
	}{
		{name: "image", contentType: OCIManifestType, content: imageJSON(`,"layers":[` + layer(tarType, digestB) + `,` + layer(tarType, digestC) + `]`),
			blobs: []string{digestA, digestB, digestC}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "docker image", contentType: DockerManifestType, content: imageJSON(`,"layers":[` + layer(tarType, digestB) + `]`),
			blobs: []string{digestA, digestB}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "same blob twice", contentType: OCIManifestType, content: imageJSON(`,"layers":[` + layer(tarType, digestA) + `,` + layer(tarType, digestB) + `,` + layer(tarType, digestB) + `]`),
			blobs: []string{digestA, digestB}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "no layers", contentType: OCIManifestType, content: imageJSON(""), blobs: []string{digestA}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "null layers", contentType: OCIManifestType, content: imageJSON(`,"layers":null,"subject":null,"annotations":null,"artifactType":null`), blobs: []string{digestA}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "layers elsewhere", contentType: OCIManifestType, content: imageJSON(`,"layers":[` +
			layer("application/vnd.oci.image.layer.nondistributable.v1.tar+zstd", digestB) + `,` +
			`{"mediaType":"x/y","digest":"` + digestC + `","size":1,"urls":["https://example.com"]}]`),
			blobs: []string{digestA}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "no urls after all", contentType: OCIManifestType, content: imageJSON(`,"layers":[{"mediaType":"x/y","digest":"` + digestC + `","size":1,"urls":[]}]`),
			blobs: []string{digestA, digestC}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "artifact", contentType: OCIManifestType, content: imageJSON(`,"artifactType":"application/vnd.example","layers":[],"subject":` + layer(OCIManifestType, digestB)),
			blobs: []string{digestA}, artifactType: "application/vnd.example", subject: digestB},
		{name: "index", contentType: OCIIndexType, content: `{"schemaVersion":2,"manifests":[` + layer(OCIManifestType, digestA) + `,` + layer(DockerListType, digestB) + `],"subject":` + layer(OCIManifestType, digestC) + `}`,
			manifests: []string{digestA, digestB}, subject: digestC},
		{name: "docker list", contentType: DockerListType, content: `{"schemaVersion":2,"manifests":[` + layer(DockerManifestType, digestA) + `]}`, manifests: []string{digestA}},
		{name: "BuildKit cache", contentType: OCIIndexType, content: `{"schemaVersion":2,"manifests":[` + layer(tarType, digestA) + `,` + layer("application/vnd.buildkit.cacheconfig.v0", digestB) + `]}`,
			blobs: []string{digestA, digestB}},
		{name: "empty index", contentType: OCIIndexType, content: indexJSON("")},
		{name: "type from the manifest", content: indexJSON(`,"mediaType":"` + OCIIndexType + `"`)},
		{name: "neither types nor sizes", contentType: DockerManifestType, content: `{"schemaVersion":2,"config":{"digest":"` + digestA + `"},"layers":[{"digest":"` + digestB + `","mediaType":null,"size":null}],
			"subject":{"digest":"` + digestC + `"}}`, blobs: []string{digestA, digestB}, subject: digestC},
		{name: "index without types", contentType: OCIIndexType, content: `{"schemaVersion":2,"manifests":[{"digest":"` + digestA + `"},{"mediaType":"","digest":"` + digestB + `"}]}`,
			manifests: []string{digestA, digestB}, optional: []string{digestA, digestB}},
		{name: "null in the place of what an image has not", contentType: OCIManifestType, content: imageJSON(`,"manifests":null,"fsLayers":null,"annotations":{"a":null}`),
			blobs: []string{digestA}, artifactType: "application/vnd.oci.image.config.v1+json"},
		{name: "null in the place of what an index has not", contentType: OCIIndexType, content: indexJSON(`,"config":null,"layers":null`)},
		{name: "null in the place of an index's list", contentType: OCIIndexType, content: `{"schemaVersion":2,"manifests":null}`},
		{name: "lone surrogate", contentType: OCIIndexType, content: indexJSON(`,"annotations":{"a":"\ud800"}`)},
		{name: "deepest nesting", contentType: OCIIndexType, content: indexJSON(`,"x":` + strings.Repeat("[", MaxDepth) + strings.Repeat("]", MaxDepth))},
		{name: "most tokens", contentType: OCIIndexType, content: indexWithTokens(MaxTokens)},
		{name: "unknown fields", contentType: OCIIndexType, content: indexJSON(`,"x":{"config":1,"manifests":{"a":[[1]]},"A":1,"a":2}`)},
	} {
		t.Run(test.name, func(t *testing.T) {
			m, err := Parse([]byte(test.content), test.contentType)
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(digestsOf(m.Blobs), test.blobs) || !slices.Equal(digestsOf(m.Manifests), test.manifests) {
				t.Errorf("blobs %v, manifests %v", digestsOf(m.Blobs), digestsOf(m.Manifests))
			}
			if test.optional != nil && !slices.Equal(digestsOf(m.OptionalBlobs), test.optional) {
				t.Errorf("blobs that may be elsewhere are %v", digestsOf(m.OptionalBlobs))
			}
			if m.Subject != test.subject || m.ArtifactType != test.artifactType || m.Size != uint64(len(test.content)) {
				t.Errorf("subject %q, artifact type %q, size %d", m.Subject, m.ArtifactType, m.Size)
			}
		})
	}
}

func TestParseManifestRefuses(t *testing.T) {
	deep := strings.Repeat("[", MaxDepth+1) + strings.Repeat("]", MaxDepth+1)
	for _, test := range []struct{ name, contentType, content, problem string }{
		{"nothing", OCIManifestType, "", "not valid JSON"},
		{"two values", OCIManifestType, imageJSON("") + "{}", "not valid JSON"},
		{"not an object", OCIManifestType, "[]", "not an object"},
		{"null", OCIManifestType, "null", "not an object"},
		{"broken UTF-8", OCIManifestType, imageJSON(",\"x\":\"\xff\""), "not valid UTF-8"},
		{"byte order mark", OCIManifestType, "\ufeff" + imageJSON(""), "not valid JSON"},
		{"trailing comma", OCIManifestType, imageJSON(","), "not valid JSON"},
		{"field twice", OCIManifestType, imageJSON(`,"config":null`), `duplicate field "config"`},
		{"field twice, escaped", OCIManifestType, imageJSON(`,"\u0063onfig":null`), `duplicate field "config"`},
		{"unknown field twice", OCIManifestType, imageJSON(`,"x":1,"x":1`), `duplicate field "x"`},
		{"field twice inside", OCIManifestType, imageJSON(`,"x":[{"a":1,"a":2}]`), `x.0: duplicate field "a"`},
		{"annotation twice", OCIManifestType, imageJSON(`,"annotations":{"a":"1","a":"2"}`), `annotations: duplicate field "a"`},
		{"digest twice", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","digest":"` + digestA + `","digest":"` + digestB + `","size":1}]`), "layers.0: duplicate field"},
		{"another case", OCIManifestType, imageJSON(`,"Layers":[]`), `field "Layers" must be written "layers"`},
		{"another case below", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","Digest":"` + digestA + `","size":1}]`), `layers.0: field "Digest"`},
		{"Kelvin sign", OCIManifestType, imageJSON(`,"ſubject":{}`), `must be written "subject"`},
		{"too deep", OCIManifestType, imageJSON(`,"x":` + deep), "nested deeper"},
		{"value too deep", OCIManifestType, imageJSON(`,"x":` + strings.Repeat("[", MaxDepth) + "1" + strings.Repeat("]", MaxDepth)), "nested deeper"},
		{"too many tokens", OCIIndexType, indexWithTokens(MaxTokens + 1), "names, values and brackets"},
		{"lone surrogates that clients read alike", OCIIndexType, indexJSON(`,"\ud800":1,"\udc00":2`), "duplicate field"},
		{"cut off", OCIIndexType, `{"schemaVersion":2,"manifests":[`, "not valid JSON"},
		{"image and index", OCIManifestType, imageJSON(`,"manifests":[]`), `has no "manifests"`},
		{"image and schema 1", DockerManifestType, imageJSON(`,"fsLayers":[]`), `has no "fsLayers"`},
		{"index and image", OCIIndexType, indexJSON(`,"layers":[]`), `has no "layers"`},
		{"index and config", OCIIndexType, indexJSON(`,"config":` + descriptorJSON("a", digestB)), `has no "config"`},
		{"index as image", OCIManifestType, indexJSON(""), `has no "manifests"`},
		{"image as index", DockerListType, imageJSON(""), `has no "config"`},
		{"no config", OCIManifestType, `{"schemaVersion":2,"layers":[]}`, `"config" is missing`},
		{"null config", OCIManifestType, `{"schemaVersion":2,"config":null}`, `"config" is missing`},
		{"no manifests", OCIIndexType, `{"schemaVersion":2}`, `"manifests" is missing`},
		{"no version", OCIIndexType, `{"manifests":[]}`, "schemaVersion is not 2"},
		{"version 1", OCIIndexType, `{"schemaVersion":1,"manifests":[]}`, "schemaVersion is not 2"},
		{"version as text", OCIIndexType, `{"schemaVersion":"2","manifests":[]}`, "schemaVersion: not a number"},
		{"version as float", OCIIndexType, `{"schemaVersion":2.0,"manifests":[]}`, "schemaVersion: not an integer"},
		{"types differ", OCIManifestType, imageJSON(`,"mediaType":"` + DockerManifestType + `"`), "but Content-Type is"},
		{"type not text", OCIManifestType, imageJSON(`,"mediaType":1`), "mediaType: not a string"},
		{"no type", "", imageJSON(""), "gives the manifest's type"},
		{"bad Content-Type", "a/b/c", imageJSON(""), "is not a media type"},
		{"schema 1", "application/vnd.docker.distribution.manifest.v1+json", `{"schemaVersion":1}`, "are not supported"},
		{"artifact manifest", "application/vnd.oci.artifact.manifest.v1+json", `{"mediaType":"application/vnd.oci.artifact.manifest.v1+json"}`, "are not supported"},
		{"any JSON", "application/json", imageJSON(""), "are not supported"},
		{"config not a descriptor", OCIManifestType, `{"schemaVersion":2,"config":"x"}`, "config: not an object"},
		{"layers not an array", OCIManifestType, imageJSON(`,"layers":{}`), "layers: not an array"},
		{"layer not an object", OCIManifestType, imageJSON(`,"layers":[null]`), "layers.0: not an object"},
		{"no digest", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","size":1}]`), "layers.0: digest is not"},
		{"bad digest", OCIManifestType, imageJSON(`,"subject":{"mediaType":"a","digest":"sha256:../..","size":1}`), "subject: digest is not"},
		{"negative size", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","digest":"` + digestA + `","size":-1}]`), "layers.0: size is negative"},
		{"huge size", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","digest":"` + digestA + `","size":9223372036854775808}]`), "size: not an integer"},
		{"fractional size", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","digest":"` + digestA + `","size":1e3}]`), "size: not an integer"},
		{"urls not an array", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","digest":"` + digestA + `","size":1,"urls":"x"}]`), "urls: not an array"},
		{"url not text", OCIManifestType, imageJSON(`,"layers":[{"mediaType":"a","digest":"` + digestA + `","size":1,"urls":[1]}]`), "urls.0: not a string"},
		{"annotations not an object", OCIManifestType, imageJSON(`,"annotations":[]`), "annotations: not an object"},
		{"annotation not text", OCIManifestType, imageJSON(`,"annotations":{"a":1}`), "annotations.a: not a string"},
		{"long media type", OCIManifestType, imageJSON(`,"artifactType":"` + strings.Repeat("a", 256) + `"`), "artifactType: longer than"},
		{"many layers", OCIManifestType, imageJSON(`,"layers":[` + strings.Repeat(descriptorJSON("a", digestB)+",", MaxReferences) + descriptorJSON("a", digestB) + `]`), "at most 4096 descriptors"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := Parse([]byte(test.content), test.contentType)
			if !errors.Is(err, refusal.ErrManifestInvalid) {
				t.Fatalf("got %v", err)
			}
			if !strings.Contains(err.Error(), test.problem) {
				t.Errorf("got %q, want %q in it", err, test.problem)
			}
		})
	}
}

func TestAnnotationsStayOutOfTheLog(t *testing.T) {
	plain, err := Parse([]byte(imageJSON(`,"annotations":{"a":"b"}`)), OCIManifestType)
	if err != nil || plain.Annotations != nil {
		t.Errorf("without a subject: %v, %v", plain, err)
	}
	referrer, err := Parse([]byte(imageJSON(`,"annotations":{"a":"b"},"subject":`+descriptorJSON("x", digestB))), OCIManifestType)
	if err != nil || referrer.Annotations["a"] != "b" {
		t.Errorf("with a subject: %v, %v", referrer, err)
	}
}

// looseManifest is how a Go client parses a manifest.
type looseManifest struct {
	SchemaVersion int               `json:"schemaVersion"`
	MediaType     string            `json:"mediaType"`
	ArtifactType  string            `json:"artifactType"`
	Config        *looseDescriptor  `json:"config"`
	Layers        []looseDescriptor `json:"layers"`
	Manifests     []looseDescriptor `json:"manifests"`
	Subject       *looseDescriptor  `json:"subject"`
	Annotations   map[string]string `json:"annotations"`
}

type looseDescriptor struct {
	MediaType string   `json:"mediaType"`
	Digest    string   `json:"digest"`
	Size      int64    `json:"size"`
	URLs      []string `json:"urls"`
}

func (d looseDescriptor) parsed() parsedDescriptor {
	return parsedDescriptor{mediaType: d.MediaType, digest: d.Digest, size: d.Size, external: len(d.URLs) > 0}
}

// FuzzDecodeManifest: accepted manifests mean the same to encoding/json, which takes the last of duplicate fields and
// ignores case.
func FuzzDecodeManifest(f *testing.F) {
	f.Add([]byte(imageJSON(`,"layers":[` + descriptorJSON("a", digestB) + `],"annotations":{"a":"b"},"subject":null`)))
	f.Add([]byte(indexJSON(`,"mediaType":"` + OCIIndexType + `","manifests ":[[]]`)))
	f.Add([]byte(imageJSON(`,"Layers":[],"layers":[]`)))
	f.Add([]byte(`{"schemaVersion":2,"config":{},"config":{}}`))
	f.Add([]byte(imageJSON(`,"x":[` + strings.Repeat(`{},`, 10_000) + `1]`)))
	f.Fuzz(func(t *testing.T, content []byte) {
		alloctest.Limit(t, 1000*len(content))
		parsed, err := decodeManifest(content)
		if err != nil {
			return
		}
		var loose looseManifest
		if err := json.Unmarshal(content, &loose); err != nil {
			t.Fatalf("accepted what encoding/json refuses: %v", err)
		}
		if parsed.SchemaVersion != int64(loose.SchemaVersion) || string(parsed.MediaType) != loose.MediaType || string(parsed.ArtifactType) != loose.ArtifactType {
			t.Errorf("got %+v, encoding/json %+v", parsed, loose)
		}
		same := func(what string, mine []parsedDescriptor, theirs []looseDescriptor) {
			equal := func(a parsedDescriptor, b looseDescriptor) bool { return a == b.parsed() }
			if !slices.EqualFunc(mine, theirs, equal) {
				t.Errorf("%s: got %v, encoding/json %v", what, mine, theirs)
			}
		}
		same("layers", parsed.Layers, loose.Layers)
		same("manifests", parsed.Manifests.entries, loose.Manifests)
		one := func(what string, mine *parsedDescriptor, theirs *looseDescriptor) {
			if (mine == nil) != (theirs == nil) || (mine != nil && *mine != theirs.parsed()) {
				t.Errorf("%s: got %v, encoding/json %v", what, mine, theirs)
			}
		}
		one("config", parsed.Config, loose.Config)
		one("subject", parsed.Subject, loose.Subject)
		if len(parsed.Annotations) != len(loose.Annotations) {
			t.Errorf("%d annotations, encoding/json %d", len(parsed.Annotations), len(loose.Annotations))
		}
		for _, contentType := range []string{"", OCIManifestType, OCIIndexType, DockerManifestType, DockerListType} {
			_, _ = Parse(content, contentType)
		}
	})
}

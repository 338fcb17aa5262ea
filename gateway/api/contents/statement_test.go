package contents

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/gateway/api"
)

// Annotations that say what an attestation tells, of cosign's bundles, of older clients of cosign, and of BuildKit.
const (
	bundlePredicateAnnotation = "dev.sigstore.bundle.predicateType"
	cosignPredicateAnnotation = "predicateType"
	inTotoPredicateAnnotation = "in-toto.io/predicate-type"
)

// signaturePredicate is what cosign's attestations tell that are mere signatures.
const signaturePredicate = "https://sigstore.dev/cosign/sign/v1"

// signerCertificate names somebody as Sigstore's authority does, in DER.
func signerCertificate(t *testing.T) []byte {
	t.Helper()
	issuer, err := asn1.MarshalWithParams("https://login.example", "utf8")
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "unused"}, EmailAddresses: []string{"ann@example.com"},
		ExtraExtensions: []pkix.Extension{{Id: issuerExtensions[0], Value: issuer}},
	}
	return certtest.Issue(template, nil).Leaf.Raw
}

// refer pushes an artifact with one file about an image.
func (r *registry) refer(subject *ocispec.Descriptor, artifactType, fileType, content string, annotations, onFile map[string]string) {
	r.Helper()
	file := r.pushBlob("app", fileType, []byte(content), 0)
	file.Annotations = onFile
	r.putManifest("app", ocispec.Manifest{
		SchemaVersion: 2, Config: r.pushBlob("app", ocispec.MediaTypeEmptyJSON, []byte(`{}`), 0), ArtifactType: artifactType,
		Subject: subject, Layers: []ocispec.Descriptor{file}, Annotations: annotations,
	}, ocispec.MediaTypeImageManifest)
}

func TestStatements(t *testing.T) {
	der := signerCertificate(t)
	certificate := base64.StdEncoding.EncodeToString(der)
	const bundle, about = "application/vnd.dev.sigstore.bundle.v0.3+json", "sha256:aaaa"
	statement := func(predicate string) string {
		return `{"_type":"https://in-toto.io/Statement/v1","predicateType":"` + predicate + `","subject":[{"name":"app","digest":{"sha256":"aaaa"}}],"predicate":{"a":[1,2]}}`
	}
	envelope := func(predicate string) string {
		return `{"payloadType":"application/vnd.in-toto+json","payload":"` + base64.StdEncoding.EncodeToString([]byte(statement(predicate))) + `","signatures":[{"sig":"MEUC"}]}`
	}
	bundled := func(material, predicate string) string {
		return `{"mediaType":"` + bundle + `","verificationMaterial":{` + material + `},"dsseEnvelope":` + envelope(predicate) + `}`
	}
	notation := base64.RawURLEncoding.EncodeToString([]byte(`{"targetArtifact":{"digest":"sha256:aaaa"}}`))
	const provenance = "https://slsa.dev/provenance/v1"
	for _, test := range []struct {
		name, artifactType, fileType, content string
		annotations, onFile                   map[string]string
		want                                  Statement
	}{
		{"cosign signs", bundle, bundle, bundled(`"certificate":{"rawBytes":"`+certificate+`"}`, signaturePredicate), map[string]string{"dev.sigstore.bundle.content": "dsse-envelope", bundlePredicateAnnotation: signaturePredicate}, nil,
			Statement{Kind: kindSignature, PredicateType: signaturePredicate, Subjects: []string{about}, Signer: "ann@example.com", Issuer: "https://login.example"}},
		{"provenance in an older bundle", bundle, bundle, bundled(`"x509CertificateChain":{"certificates":[{"rawBytes":"`+certificate+`"}]}`, provenance), nil, nil,
			Statement{Kind: kindAttestation, PredicateType: provenance, Subjects: []string{about}, Signer: "ann@example.com", Issuer: "https://login.example"}},
		{"signed with a key", bundle, bundle, bundled(`"publicKey":{"hint":"x"}`, "https://cyclonedx.org/bom"), nil, nil,
			Statement{Kind: kindSBOM, Format: "CycloneDX", PredicateType: "https://cyclonedx.org/bom", Subjects: []string{about}}},
		{"an older cosign signs", "", "application/vnd.dev.cosign.simplesigning.v1+json", `{"critical":{"image":{"docker-manifest-digest":"sha256:aaaa"}}}`, nil,
			map[string]string{cosignCertificateAnnotation: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))},
			Statement{Kind: kindSignature, Subjects: []string{about}, Signer: "ann@example.com", Issuer: "https://login.example"}},
		{"an older cosign attests", "", "application/vnd.dsse.envelope.v1+json", envelope(provenance), nil, map[string]string{cosignPredicateAnnotation: "something else"},
			Statement{Kind: kindAttestation, PredicateType: provenance, Subjects: []string{about}}},
		{"notation signs", "application/vnd.cncf.notary.signature", "application/jose+json", `{"payload":"` + notation + `","protected":"e30","header":{"x5c":["` + certificate + `"]},"signature":"x"}`, nil, nil,
			Statement{Kind: kindSignature, Subjects: []string{about}, Signer: "ann@example.com", Issuer: "https://login.example"}},
		{"an SBOM", "application/spdx+json", "application/spdx+json", `{"spdxVersion":"SPDX-2.3"}`, nil, nil, Statement{Kind: kindSBOM, Format: "SPDX"}},
		{"no statement", "application/vnd.in-toto+json", "application/vnd.in-toto+json", `no JSON`, nil, map[string]string{inTotoPredicateAnnotation: provenance},
			Statement{Kind: kindAttestation, PredicateType: provenance, Problem: "the statement can't be read"}},
		{"a large one", "application/vnd.in-toto+json", "application/vnd.in-toto+json", strings.Repeat(" ", maxConfigBytes) + `{}`, nil, map[string]string{inTotoPredicateAnnotation: "https://spdx.dev/Document"},
			Statement{Kind: kindSBOM, Format: "SPDX", PredicateType: "https://spdx.dev/Document", Problem: "bytes, and is not shown"}},
		{"a bad certificate", bundle, bundle, bundled(`"certificate":{"rawBytes":"AAAA"}`, provenance), nil, nil, Statement{Kind: kindAttestation, PredicateType: provenance, Subjects: []string{about}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := open(t, nil)
			image := r.pushImage("app", []byte(`{}`), nil, "v1")
			r.refer(&image, test.artifactType, test.fileType, test.content, test.annotations, test.onFile)
			list := r.get[api.List[Referrer]]("/referrers", "repository", "app", "reference", "v1", "statements", "true")
			if len(list.Items) != 1 || len(list.Items[0].Statements) != 1 {
				t.Fatalf("%+v", list)
			}
			got := list.Items[0].Statements[0]
			if !strings.Contains(got.Problem, test.want.Problem) || (got.Problem == "") != (test.want.Problem == "") || !strings.HasPrefix(got.File, "sha256:") {
				t.Errorf("%+v", got)
			}
			got.Problem, got.File = test.want.Problem, ""
			if !reflect.DeepEqual(got, test.want) {
				t.Errorf("%+v\nwant %+v", got, test.want)
			}
			if list := r.get[api.List[Referrer]]("/referrers", "repository", "app", "reference", "v1"); list.Items[0].Statements != nil {
				t.Errorf("nobody has asked for %+v", list.Items[0].Statements)
			}
		})
	}
}

// TestChart pushes a chart as helm does.
func TestChart(t *testing.T) {
	r := open(t, nil)
	config := r.pushBlob("app", chartType, []byte(`{"name":"shop","version":"1.2.3","appVersion":"7","description":"<b>","maintainers":[{"name":"ann"}],"dependencies":[{"name":"db","version":"1"}],"annotations":{"a":"b"}}`), 0)
	r.putManifest("app", ocispec.Manifest{
		SchemaVersion: 2, Config: config, Layers: []ocispec.Descriptor{r.pushBlob("app", "application/vnd.cncf.helm.chart.content.v1.tar+gzip", []byte("tar"), 0)},
	}, ocispec.MediaTypeImageManifest, "1.2.3")
	image := r.get[Image]("/image", "repository", "app", "reference", "1.2.3")
	want := &Chart{Name: "shop", Version: "1.2.3", AppVersion: "7", Description: "<b>", Maintainers: []Maintainer{{Name: "ann"}}, Dependencies: []Dependency{{"db", "1"}}}
	if got := image.Platforms[0].Statements; image.ArtifactType != chartType || len(got) != 1 || !reflect.DeepEqual(got[0].Chart, want) {
		t.Errorf("%+v", image)
	}
}

// TestTagsTellAll lists tags of images whose configs are too large for the state, some of which are signed.
func TestTagsTellAll(t *testing.T) {
	r := open(t, nil)
	long := strings.Repeat("x", 40<<10)
	for i := range 20 {
		image := r.pushImage("app", fmt.Appendf(nil, `{"os":"linux","architecture":"arm64","n":%d,"a":"%s"}`, i, long), nil, fmt.Sprintf("v%02d", i))
		switch i {
		case 3:
			r.refer(&image, "application/vnd.cncf.notary.signature", "application/jose+json", `{}`, nil, nil)
		case 4:
			r.pushImage("app", []byte(`{}`), nil, olderTag(string(image.Digest), signatureSuffix))
		case 5:
			for n := range referrersLooked + 1 {
				r.refer(&image, "application/spdx+json", "application/spdx+json", fmt.Sprint(n), nil, nil)
			}
		}
	}
	for range 2 { // read, and then remembered
		for _, tag := range r.get[api.List[Tag]]("/tags", "repository", "app", "prefix", "v").Items {
			if !reflect.DeepEqual(tag.Platforms, []string{"linux/arm64"}) {
				t.Errorf("%s is for %q", tag.Name, tag.Platforms)
			}
			signed := "unknown"
			if tag.Signed != nil {
				signed = fmt.Sprint(*tag.Signed)
			}
			want := map[string]string{"v03": "true", "v04": "true", "v05": "unknown"}[tag.Name]
			if want == "" {
				want = "false"
			}
			if signed != want {
				t.Errorf("%s is signed: %s, want %s", tag.Name, signed, want)
			}
		}
		clear(r.stored)
	}
}

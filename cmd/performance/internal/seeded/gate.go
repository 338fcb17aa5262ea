package seeded

import (
	"archive/zip"
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	// Signer is the name by which Policy knows PublicKey.
	Signer = "release"
	// CommonVulnerability is in every image.
	CommonVulnerability = "CVE-2025-10000"
	// The feed has so many advisories, of which the first openAdvisories apply to the images.
	advisories, openAdvisories = 2000, 30
)

// Policy has a gate that every signed image passes, and a retention rule that gives notice to some images of each repository.
const Policy = `rules:
  - repositories: ["**"]
    subjects: ["group:admins"]
    rights: [admin]
gates:
  - repositories: ["` + gatedPrefix + `**"]
    signed-by: [` + Signer + `]
    vulnerabilities: {severity: high, fixed: true}
    mode: enforce
retention:
  - repositories: ["**"]
    keep: {newest: 90, pulled-within: 30d, tags: ["semver:stable"]}
`

var signingKey = must(ecdsa.ParseRawPrivateKey(elliptic.P256(), newSource("key", 0).bytes(32)))

// PublicKey returns the key of all signatures, in PEM.
func PublicKey() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(signingKey.Public()))})
}

// sign returns a signature as cosign 2 writes it.
func sign(image Image) *Image {
	const payloadForm = `{"critical":{"identity":{"docker-reference":"registry.example.com/%s"},"image":{"docker-manifest-digest":%q},` +
		`"type":"cosign container image signature"},"optional":null}`
	const configForm = `{"architecture":"","created":"0001-01-01T00:00:00Z","history":[{"created":"0001-01-01T00:00:00Z"}],"os":"",` +
		`"rootfs":{"type":"layers","diff_ids":[%q]},"config":{}}`
	payload := newBlob("application/vnd.dev.cosign.simplesigning.v1+json", fmt.Appendf(nil, payloadForm, image.Repository.Name, image.Manifest.Digest))
	sum := sha256.Sum256(payload.Content)
	signed := must(signingKey.Sign(nil, sum[:], crypto.SHA256)) // Without randomness, it is the same each time.
	payload.Annotations = map[string]string{"dev.cosignproject.cosign/signature": base64.StdEncoding.EncodeToString(signed)}
	config := newBlob(ocispec.MediaTypeImageConfig, fmt.Appendf(nil, configForm, payload.Digest))
	signature := assemble(Repository{Name: image.Repository.Name}, "sha256-"+image.Manifest.Digest.Encoded()+".sig", config, payload)
	return &signature
}

// Feed returns an archive of advisories, as OSV exports it.
func Feed(modified time.Time) []byte {
	const form = `{"id":"DEBIAN-CVE-2025-%d","modified":%q,"summary":"A flaw in %[3]s","affected":[{"package":{"ecosystem":"Debian:12","name":%[3]q},` +
		`"ranges":[{"type":"ECOSYSTEM","events":[{"introduced":"0"},{"fixed":%q}]}],"ecosystem_specific":{"urgency":"low"}}]}`
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for number := range advisories {
		fixed := "0.9"
		if number < openAdvisories {
			fixed = "10.0"
		}
		record := must(archive.CreateHeader(&zip.FileHeader{Name: fmt.Sprint(number, ".json")}))
		fmt.Fprintf(record, form, 10000+number, modified.UTC().Format(time.RFC3339), debianPackage(number%(2*allPackages)), fixed)
	}
	check(archive.Close())
	return packed.Bytes()
}

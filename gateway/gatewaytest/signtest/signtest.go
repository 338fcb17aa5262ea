// Package signtest signs images for tests as cosign does with a key, without running it.
package signtest

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/requesttest"
)

const (
	// SignaturePredicate is the predicate type of a statement that is a signature.
	SignaturePredicate = "https://sigstore.dev/cosign/sign/v1"
	// ManifestType is the media type of every artifact's manifest.
	ManifestType = "application/vnd.oci.image.manifest.v1+json"
	// BundleType is the media type of a bundle.
	BundleType = "application/vnd.dev.sigstore.bundle.v0.3+json"

	statementType = "application/vnd.in-toto+json"
)

type object = map[string]any

// Key is a new ECDSA key.
type Key struct {
	// PEM is its public part, as in cosign.pub.
	PEM     string
	private *ecdsa.PrivateKey
}

// NewKey returns a key.
func NewKey() *Key {
	private := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	return &Key{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(private.Public()))})), private}
}

// Sign returns the signature of a manifest or an index, as a bundle that refers to it.
func (k *Key) Sign(digest string) Artifact { return k.Attest(digest, SignaturePredicate, object{}) }

// Attest returns an attestation, as a bundle that refers to the digest. The predicate is encoded as JSON.
func (k *Key) Attest(digest, predicateType string, predicate any) Artifact {
	return Referrer(digest, BundleType, map[string]string{"dev.sigstore.bundle.predicateType": predicateType}, k.Bundle(digest, predicateType, predicate))
}

// Bundle returns the layer of Attest.
func (k *Key) Bundle(digest, predicateType string, predicate any) Layer {
	return Layer{MediaType: BundleType, Content: must(json.Marshal(object{
		"mediaType": BundleType, "verificationMaterial": object{"publicKey": object{"hint": "test"}},
		"dsseEnvelope": k.envelope(Statement(digest, predicateType, predicate)),
	}))}
}

// SimpleSignature returns a signature as cosign 2 writes it, for Tagged with the suffix .sig.
func (k *Key) SimpleSignature(digest string) Layer {
	payload := SimplePayload(digest)
	return Layer{"application/vnd.dev.cosign.simplesigning.v1+json", payload, map[string]string{
		"dev.cosignproject.cosign/signature": base64.StdEncoding.EncodeToString(k.sign(payload)),
	}}
}

// Envelope returns an attestation as cosign 2 writes it, for Tagged with the suffix .att.
func (k *Key) Envelope(digest, predicateType string, predicate any) Layer {
	content := must(json.Marshal(k.envelope(Statement(digest, predicateType, predicate))))
	return Layer{"application/vnd.dsse.envelope.v1+json", content, map[string]string{"predicateType": predicateType}}
}

func (k *Key) envelope(statement []byte) object {
	message := fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(statementType), statementType, len(statement), statement)
	return object{"payloadType": statementType, "payload": statement, "signatures": []object{{"sig": k.sign(message)}}}
}

func (k *Key) sign(message []byte) []byte {
	sum := sha256.Sum256(message)
	return must(ecdsa.SignASN1(rand.Reader, k.private, sum[:]))
}

// Statement returns an in-toto statement about a digest.
func Statement(digest, predicateType string, predicate any) []byte {
	algorithm, sum, _ := strings.Cut(digest, ":")
	return must(json.Marshal(object{
		"_type": "https://in-toto.io/Statement/v1", "subject": []object{{"digest": object{algorithm: sum}}}, "predicateType": predicateType, "predicate": predicate,
	}))
}

// SimplePayload returns what cosign 2 signs for a digest.
func SimplePayload(digest string) []byte {
	return must(json.Marshal(object{"critical": object{"type": "cosign container image signature", "image": object{"docker-manifest-digest": digest}}}))
}

// Layer is a file of an artifact.
type Layer struct {
	MediaType   string
	Content     []byte
	Annotations map[string]string
}

// Artifact is a manifest with its blobs.
type Artifact struct {
	Manifest []byte
	Blobs    [][]byte
	// Reference is the tag or digest under which it is pushed.
	Reference string
}

// Referrer returns an artifact whose subject is a digest. Nothing reads the subject's size and type, so they are made up.
func Referrer(subject, artifactType string, annotations map[string]string, layers ...Layer) Artifact {
	manifest := object{"artifactType": artifactType, "subject": object{"mediaType": ManifestType, "digest": subject, "size": 1}}
	a := artifact(annotated(manifest, annotations), layers)
	a.Reference = Digest(a.Manifest)
	return a
}

// Tagged returns an artifact under the tag sha256-HEX followed by a suffix.
func Tagged(subject, suffix string, layers ...Layer) Artifact {
	a := artifact(object{}, layers)
	a.Reference = strings.Replace(subject, ":", "-", 1) + suffix
	return a
}

func artifact(manifest object, layers []Layer) (a Artifact) {
	describe := func(layer Layer) object {
		a.Blobs = append(a.Blobs, layer.Content)
		return annotated(object{"mediaType": layer.MediaType, "digest": Digest(layer.Content), "size": len(layer.Content)}, layer.Annotations)
	}
	config, described := describe(Layer{MediaType: "application/vnd.oci.empty.v1+json", Content: []byte("{}")}), []object{}
	for _, layer := range layers {
		described = append(described, describe(layer))
	}
	manifest["schemaVersion"], manifest["mediaType"], manifest["config"], manifest["layers"] = 2, ManifestType, config, described
	a.Manifest = must(json.Marshal(manifest))
	return a
}

func annotated(o object, annotations map[string]string) object {
	if len(annotations) > 0 {
		o["annotations"] = annotations
	}
	return o
}

// Digest returns the SHA-256 digest of some content.
func Digest(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

// Push pushes the artifact to a repository. The registry's URL may have a login, as in https://ann:secret@127.0.0.1:5000.
func (a Artifact) Push(t testing.TB, client *http.Client, registry, repository string) {
	t.Helper()
	send := func(method, path, contentType string, body []byte) {
		t.Helper()
		request := must(http.NewRequestWithContext(t.Context(), method, registry+"/v2/"+repository+path, bytes.NewReader(body)))
		request.Header.Set("Content-Type", contentType)
		if answer := requesttest.Do(t, client, request); answer.StatusCode != http.StatusCreated {
			t.Fatalf("%s %s in %s: %s: %s", method, path, repository, answer.Status, answer.Text)
		}
	}
	for _, blob := range a.Blobs {
		send(http.MethodPost, "/blobs/uploads/?digest="+Digest(blob), "application/octet-stream", blob)
	}
	send(http.MethodPut, "/manifests/"+a.Reference, ManifestType, a.Manifest)
}

// must is for calls that fail only if the test has passed something that can't be encoded.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

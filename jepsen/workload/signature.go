package workload

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	signaturePredicate = "https://sigstore.dev/cosign/sign/v1"
	bundleType         = "application/vnd.dev.sigstore.bundle.v0.3+json"
	statementType      = "application/vnd.in-toto+json"
	emptyConfig        = "{}"
)

type object = map[string]any

// signingKey signs as cosign 3 does with a key, and without a transparency log.
type signingKey ed25519.PrivateKey

func newSigningKey() signingKey {
	_, key, _ := ed25519.GenerateKey(nil) // The system's random numbers never fail.
	return signingKey(key)
}

func (k signingKey) public() []byte {
	encoded, _ := x509.MarshalPKIXPublicKey(ed25519.PrivateKey(k).Public()) // It fails only for unknown kinds of keys.
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: encoded})
}

// bundle returns a signed statement about a digest.
func (k signingKey) bundle(digest, predicateType string) []byte {
	statement := encodeObject(object{
		"_type": "https://in-toto.io/Statement/v1", "predicateType": predicateType, "predicate": object{},
		"subject": []object{{"digest": object{"sha256": strings.TrimPrefix(digest, "sha256:")}}},
	})
	signature := ed25519.Sign(ed25519.PrivateKey(k), fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(statementType), statementType, len(statement), statement))
	return encodeObject(object{
		"mediaType": bundleType, "verificationMaterial": object{"publicKey": object{}},
		"dsseEnvelope": object{"payloadType": statementType, "payload": statement, "signatures": []object{{"sig": signature}}},
	})
}

// referrerOf returns the manifest that attaches a bundle to a subject.
func referrerOf(subject registry.Descriptor, bundle []byte) []byte {
	return encodeObject(object{
		"schemaVersion": 2, "mediaType": registry.ManifestType, "artifactType": bundleType, "subject": subject,
		"config": registry.Describe("application/vnd.oci.empty.v1+json", []byte(emptyConfig)), "layers": []registry.Descriptor{registry.Describe(bundleType, bundle)},
	})
}

func encodeObject(o object) []byte {
	encoded, err := json.Marshal(o)
	if err != nil {
		panic(err) // strings, bytes and numbers can be encoded
	}
	return encoded
}

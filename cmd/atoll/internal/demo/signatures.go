package demo

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/registry/remote"
)

const (
	// signaturePredicate is what an attestation tells that is a mere signature.
	signaturePredicate = "https://sigstore.dev/cosign/sign/v1"
	bundleType         = "application/vnd.dev.sigstore.bundle.v0.3+json"
	statementType      = "application/vnd.in-toto+json"
)

// newKey makes a key of cosign's kind, and returns its public half in PEM too.
func newKey() (key *ecdsa.PrivateKey, public []byte, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, err
	}
	encoded, err := x509.MarshalPKIXPublicKey(key.Public())
	return key, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: encoded}), err
}

func (f *filler) sign(message []byte) ([]byte, error) {
	sum := sha256.Sum256(message)
	return ecdsa.SignASN1(rand.Reader, f.key, sum[:])
}

// attest attaches a signed statement to an image as cosign 3 does: in a Sigstore bundle, here without a transparency log.
func (f *filler) attest(ctx context.Context, to *remote.Repository, image ocispec.Descriptor, predicateType string, predicate object) error {
	statement := encode(object{
		"_type": "https://in-toto.io/Statement/v1", "predicateType": predicateType, "predicate": predicate,
		"subject": []object{{"digest": object{"sha256": image.Digest.Encoded()}}},
	})
	signature, err := f.sign(fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(statementType), statementType, len(statement), statement))
	if err != nil {
		return err
	}
	public, err := x509.MarshalPKIXPublicKey(f.key.Public())
	if err != nil {
		return err
	}
	hint := sha256.Sum256(public)
	bundle := encode(object{
		"mediaType": bundleType, "verificationMaterial": object{"publicKey": object{"hint": hint[:]}},
		"dsseEnvelope": object{"payload": statement, "payloadType": statementType, "signatures": []object{{"sig": signature}}},
	})
	manifest := ocispec.Manifest{ArtifactType: bundleType, Subject: &image, Annotations: map[string]string{
		"dev.sigstore.bundle.content": "dsse-envelope", "dev.sigstore.bundle.predicateType": predicateType,
	}}
	_, err = f.push(ctx, to, manifest, noConfig, []blob{newBlob(bundleType, bundle)})
	return err
}

// signByTag signs an image as cosign 2 does.
func (f *filler) signByTag(ctx context.Context, to *remote.Repository, image ocispec.Descriptor) error {
	payload := newBlob("application/vnd.dev.cosign.simplesigning.v1+json", encode(object{"optional": nil, "critical": object{
		"identity": object{"docker-reference": f.Host + "/" + to.Reference.Repository},
		"image":    object{"docker-manifest-digest": image.Digest}, "type": "cosign container image signature",
	}}))
	signature, err := f.sign(payload.content)
	if err != nil {
		return err
	}
	payload.Annotations = map[string]string{"dev.cosignproject.cosign/signature": base64.StdEncoding.EncodeToString(signature)}
	config := ocispec.Image{RootFS: ocispec.RootFS{Type: "layers", DiffIDs: []digest.Digest{payload.Digest}}}
	_, err = f.push(ctx, to, ocispec.Manifest{}, newBlob(ocispec.MediaTypeImageConfig, encode(config)), []blob{payload}, "sha256-"+image.Digest.Encoded()+".sig")
	return err
}

package signers

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"testing"
	"time"

	"github.com/sigstore/sigstore-go/pkg/root"
	"github.com/sigstore/sigstore-go/pkg/testing/ca"
	"github.com/sigstore/sigstore-go/pkg/testing/data"
	"github.com/sigstore/sigstore-go/pkg/tlog"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/proto"
)

const (
	issuer   = "https://token.actions.githubusercontent.com"
	workflow = "release@build.example.com"
)

type object = map[string]any

// sigstore is a virtual Sigstore, whose signatures are written as cosign writes them.
type sigstore struct {
	*ca.VirtualSigstore
	t testing.TB
	// root has no log of certificates, since the virtual authority writes to none.
	root string
}

func newSigstore(t testing.TB) *sigstore {
	virtual, err := ca.NewVirtualSigstore()
	noError(t, err)
	s := &sigstore{VirtualSigstore: virtual, t: t}
	s.root = s.rootWith(nil)
	return s
}

func (s *sigstore) rootWith(certificateLogs map[string]*root.TransparencyLog) string {
	logs := s.RekorLogs()
	for id, log := range logs {
		log.ID, _ = hex.DecodeString(id)
	}
	trusted, err := root.NewTrustedRoot(root.TrustedRootMediaType01, s.FulcioCertificateAuthorities(), certificateLogs, s.TimestampingAuthorities(), logs)
	noError(s.t, err)
	return string(encode(s.t, trusted))
}

func (s *sigstore) signer(name, identity string) *proto.Signer {
	return &proto.Signer{Name: name, TrustedRoot: s.root, Issuer: issuer, Identity: identity}
}

// parts returns what an entity has, with the log's entry as cosign 2 writes it.
func (s *sigstore) parts(entity *ca.TestEntity) (certificate, signature []byte, envelope any, promise object) {
	verification, err := entity.VerificationContent()
	noError(s.t, err)
	content, err := entity.SignatureContent()
	noError(s.t, err)
	if content.EnvelopeContent() != nil {
		envelope = content.EnvelopeContent().RawEnvelope()
	}
	entries, err := entity.TlogEntries()
	noError(s.t, err)
	entry := entries[0].TransparencyLogEntry()
	payload := tlog.RekorPayload{
		Body: base64.StdEncoding.EncodeToString(entry.GetCanonicalizedBody()), IntegratedTime: entry.GetIntegratedTime(),
		LogIndex: entry.GetLogIndex(), LogID: hex.EncodeToString(entry.GetLogId().GetKeyId()),
	}
	signed, err := s.RekorSignPayload(payload)
	noError(s.t, err)
	return verification.Certificate().Raw, content.Signature(), envelope, object{"SignedEntryTimestamp": signed, "Payload": payload}
}

// bundle returns a statement as cosign 3 writes it with the second version of Sigstore's log, whose entries have no time.
func (s *sigstore) bundle(identity, issuer, digest, predicateType string) signtest.Layer {
	entity, err := s.AttestHashedRekordV2(identity, issuer, signtest.Statement(digest, predicateType, 1))
	noError(s.t, err)
	certificate, _, envelope, _ := s.parts(entity)
	entries, err := entity.TlogEntries()
	noError(s.t, err)
	timestamps, err := entity.Timestamps()
	noError(s.t, err)
	entry, err := protojson.Marshal(entries[0].TransparencyLogEntry())
	noError(s.t, err)
	return signtest.Layer{MediaType: signtest.BundleType, Content: encode(s.t, object{
		"mediaType": signtest.BundleType, "dsseEnvelope": envelope,
		"verificationMaterial": object{
			"certificate": object{"rawBytes": certificate}, "tlogEntries": []json.RawMessage{entry},
			"timestampVerificationData": object{"rfc3161Timestamps": []object{{"signedTimestamp": timestamps[0]}}},
		},
	})}
}

// layer returns an entity as cosign 2 writes it.
func (s *sigstore) layer(entity *ca.TestEntity, err error) signtest.Layer {
	noError(s.t, err)
	certificate, signature, envelope, promise := s.parts(entity)
	layer := signtest.Layer{MediaType: simpleSigningType, Annotations: map[string]string{
		signatureAnnotation:   base64.StdEncoding.EncodeToString(signature),
		certificateAnnotation: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})),
		logAnnotation:         string(encode(s.t, promise)),
	}}
	if envelope != nil {
		layer.MediaType, layer.Content, layer.Annotations[signatureAnnotation] = envelopeType, encode(s.t, envelope), ""
	}
	return layer
}

func (s *sigstore) simple(identity, issuer, digest string) signtest.Layer {
	layer := s.layer(s.Sign(identity, issuer, signtest.SimplePayload(digest)))
	layer.Content = signtest.SimplePayload(digest)
	return layer
}

func TestKeyless(t *testing.T) {
	ours, theirs := newSigstore(t), newSigstore(t)
	forms := map[string]func(s *sigstore, identity, issuer, digest string) signtest.Layer{
		"tag": (*sigstore).simple,
		"bundle": func(s *sigstore, identity, issuer, digest string) signtest.Layer {
			return s.bundle(identity, issuer, digest, signaturePredicate)
		},
	}
	for name, test := range map[string]struct {
		by                             *sigstore
		pattern, issuer, digest, wrong string
	}{
		"the identity":      {ours, workflow, issuer, "", ""},
		"a pattern":         {ours, "*@build.example.com", issuer, "", ""},
		"its beginning":     {ours, "release@build.example", issuer, "", "has the identity"},
		"its end":           {ours, "ease@build.example.com", issuer, "", "has the identity"},
		"a dot for a sign":  {ours, "release.build.example.com", issuer, "", "has the identity"},
		"another issuer":    {ours, workflow, issuer + ".example", "", "has the identity"},
		"another authority": {theirs, workflow, issuer, "", "does not vouch"},
		"another image":     {ours, workflow, issuer, signtest.Digest(nil), "another image"},
	} {
		for form, sign := range forms {
			t.Run(name+" in a "+form, func(t *testing.T) {
				r := newRegistry(t)
				image := r.image()
				r.trust(ours.signer("github", test.pattern))
				layer := sign(test.by, workflow, test.issuer, cmp.Or(test.digest, image))
				if form == "tag" {
					r.push(signtest.Tagged(image, ".sig", layer))
				} else {
					r.push(signtest.Referrer(image, signtest.BundleType, nil, layer))
				}
				if test.wrong != "" {
					r.expect(image, "unverified", test.wrong)
				} else if got := r.expect(image, "github").Signatures[0].Identity; got != workflow {
					t.Errorf("the identity is %q", got)
				}
			})
		}
	}
}

func TestKeylessNeedsItsLogs(t *testing.T) {
	r, s := newRegistry(t), newSigstore(t)
	image := r.image()
	r.trust(s.signer("github", workflow))
	r.push(signtest.Tagged(image, ".att", s.layer(s.Attest(workflow, issuer, signtest.Statement(image, sbomPredicate, 1)))))
	r.expect(image, "github:"+sbomPredicate)
	r.push(signtest.Tagged(image, ".att"))

	layer := s.simple(workflow, issuer, image)
	layer.Annotations[logAnnotation] = s.simple(workflow, issuer, image).Annotations[logAnnotation]
	r.push(signtest.Tagged(image, ".sig", layer))
	r.expect(image, "unverified", "transparency log signature does not match")

	delete(layer.Annotations, logAnnotation)
	r.push(signtest.Tagged(image, ".sig", layer))
	r.expect(image, "unverified", "not enough verified log entries")

	late := s.layer(s.SignAtTime(workflow, issuer, layer.Content, time.Now().Add(30*time.Minute)))
	late.Content = layer.Content
	r.push(signtest.Tagged(image, ".sig", late))
	r.expect(image, "unverified", "outside certificate validity")

	r.push(signtest.Tagged(image, ".sig", s.simple(workflow, issuer, image)))
	r.expect(image, "github")
	r.trust(&proto.Signer{Name: "github", TrustedRoot: s.rootWith(s.CTLogs()), Issuer: issuer, Identity: workflow})
	r.expect(image, "unverified", "signed certificate timestamp")
}

// The bundle is that of a release on GitHub, from Sigstore's public instance.
func TestPublicSigstore(t *testing.T) {
	r, content := newRegistry(t), encode(t, data.Bundle(t, "sigstore.js@2.0.0-provenance.sigstore.json"))
	parsed, err := parseCosign(&evidence{from: Signature{Format: FormatBundle}}, content)
	noError(t, err)
	var statement struct {
		Subject []struct{ Digest struct{ SHA512 string } }
	}
	noError(t, json.Unmarshal(parsed.payload, &statement))
	subject := "sha512:" + statement.Subject[0].Digest.SHA512
	r.manifests[subject] = &proto.Manifest{Digest: subject}
	r.push(signtest.Referrer(subject, signtest.BundleType, nil, signtest.Layer{MediaType: signtest.BundleType, Content: content}))

	signer := func(identity string) *proto.Signer {
		return &proto.Signer{Name: "github", TrustedRoot: string(encode(t, data.TrustedRoot(t, "public-good.json"))), Issuer: issuer, Identity: identity}
	}
	r.trust(signer("https://github.com/sigstore/*"))
	r.expect(subject, "github:https://slsa.dev/provenance/v1")
	r.trust(signer("https://github.com/example/*"))
	r.expect(subject, "", "https://github.com/sigstore/sigstore-js/")
}

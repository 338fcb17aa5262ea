package signers

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/notaryproject/notation-core-go/signature/cose"
	"github.com/notaryproject/notation-core-go/signature/jws"
	"github.com/notaryproject/notation-go"
	"github.com/notaryproject/notation-go/verifier"
	"github.com/notaryproject/notation-go/verifier/trustpolicy"
	"github.com/notaryproject/notation-go/verifier/truststore"
	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/proto"
)

const notationType = "application/vnd.cncf.notary.signature"

var notationEnvelopeTypes = []string{jws.MediaTypeEnvelope, cose.MediaTypeEnvelope}

// notationRecheck is how long a rejection of notation's signature is remembered. It depends on the clock: the certificate may not have
// been valid yet.
const notationRecheck = time.Minute

// authorities are the trust store of one signer.
type authorities []*x509.Certificate

func (a authorities) GetCertificates(context.Context, truststore.Type, string) ([]*x509.Certificate, error) {
	return a, nil
}

// loadNotation returns a verifier that has no plugins, and that does not ask the addresses in certificates whether they are revoked.
func loadNotation(text, identity string) (v notation.Verifier, summary string, err error) {
	var trusted authorities
	var names []string
	for rest := []byte(text); len(bytes.TrimSpace(rest)) > 0; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil || block.Type != "CERTIFICATE" {
			return nil, "", errors.New("the CA must consist of certificates in PEM, which begin with -----BEGIN CERTIFICATE-----")
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, "", fmt.Errorf("a certificate of the CA can't be read: %w", err)
		}
		trusted = append(trusted, certificate)
		names = append(names, fmt.Sprintf("%s, valid until %s", certificate.Subject, certificate.NotAfter.UTC().Format(time.DateOnly)))
	}
	if len(trusted) == 0 || identity == "" {
		return nil, "", errors.New("a signer for notation needs a CA and an identity: the subject of the signing certificate, or * for all that the CA has issued")
	}
	if identity != "*" {
		identity = "x509.subject:" + identity
	}
	v, err = verifier.New(&trustpolicy.Document{Version: "1.0", TrustPolicies: []trustpolicy.TrustPolicy{{
		Name: "signer", RegistryScopes: []string{"*"}, TrustStores: []string{"ca:signer"}, TrustedIdentities: []string{identity},
		SignatureVerification: trustpolicy.SignatureVerification{
			VerificationLevel: trustpolicy.LevelStrict.Name,
			Override:          map[trustpolicy.ValidationType]trustpolicy.ValidationAction{trustpolicy.TypeRevocation: trustpolicy.ActionSkip},
		},
	}}}, trusted, nil)
	if err != nil {
		return nil, "", fmt.Errorf("the identity must be a subject with at least C, ST and O, like \"C=US, ST=WA, O=Example\": %w", err)
	}
	return v, strings.Join(names, "; "), nil
}

// examineNotation returns which signers have made a signature of notation.
func examineNotation(ctx context.Context, b *budget, signers []*signer, e *evidence, subject *proto.Manifest, content []byte) (result Result) {
	target := v1.Descriptor{MediaType: subject.GetMediaType(), Digest: digest.Digest(subject.GetDigest()), Size: int64(subject.GetSize())}
	// The reference only selects the trust policy, of which there is one.
	options := notation.VerifierVerifyOptions{ArtifactReference: "localhost/image@" + subject.GetDigest(), SignatureMediaType: e.MediaType}
	reason := "no signer of the repository has a CA for notation"
	for _, signer := range signers {
		if signer.notation == nil {
			continue
		}
		b.spend(certificateWork)
		outcome, err := signer.notation.Verify(ctx, target, content, options)
		if err != nil {
			reason = fmt.Sprintf("signer %s has not made it: %v", signer.GetName(), err)
			continue
		}
		info := outcome.EnvelopeContent.SignerInfo
		result.Signatures = append(result.Signatures, e.by(signer, info.CertificateChain[0].Subject.String()))
		result.holdsUntil(info.SignedAttributes.Expiry)
		for _, certificate := range info.CertificateChain {
			result.holdsUntil(certificate.NotAfter)
		}
	}
	if len(result.Signatures) == 0 {
		result = e.reject("%s", reason)
		result.holdsUntil(time.Now().Add(notationRecheck))
	}
	return result
}

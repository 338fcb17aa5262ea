package signers

import (
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	protobundle "github.com/sigstore/protobuf-specs/gen/pb-go/bundle/v1"
	protocommon "github.com/sigstore/protobuf-specs/gen/pb-go/common/v1"
	protorekor "github.com/sigstore/protobuf-specs/gen/pb-go/rekor/v1"
	"github.com/sigstore/sigstore-go/pkg/bundle"
	"github.com/sigstore/sigstore-go/pkg/fulcio/certificate"
	"github.com/sigstore/sigstore-go/pkg/root"
	"github.com/sigstore/sigstore-go/pkg/verify"
)

// The annotations in which cosign 2 keeps what a bundle has as its verification material.
const (
	certificateAnnotation = "dev.sigstore.cosign/certificate"
	logAnnotation         = "dev.sigstore.cosign/bundle"
	timestampAnnotation   = "dev.sigstore.cosign/rfc3161timestamp"
)

// keyless verifies signatures with a certificate of Sigstore's authority.
type keyless struct {
	verifier *verify.Verifier
	identity verify.CertificateIdentity
}

// loadKeyless demands an entry in each kind of log that the root has. A private Sigstore may have none, and relies on timestamps.
func loadKeyless(trustedRoot, issuer, identity string) (k *keyless, summary string, err error) {
	if issuer == "" || strings.Trim(identity, "*") == "" {
		return nil, "", errors.New("a keyless signer needs an issuer, and an identity that is more than a *: anybody can get a certificate from Sigstore")
	}
	trusted, err := root.NewTrustedRootFromJSON([]byte(trustedRoot))
	if err != nil {
		return nil, "", fmt.Errorf("the trusted root can't be read (%w): give Sigstore's trusted_root.json", err)
	}
	authorities, logs, clocks := len(trusted.FulcioCertificateAuthorities()), len(trusted.RekorLogs()), len(trusted.TimestampingAuthorities())
	if authorities == 0 || logs+clocks == 0 {
		return nil, "", errors.New("the trusted root can verify nothing: it needs a certificate authority, and a transparency log or a timestamp authority")
	}
	options := []verify.VerifierOption{verify.WithObserverTimestamps(1), verify.WithoutStatementPredicate()}
	if logs > 0 {
		options = append(options, verify.WithTransparencyLog(1))
	}
	if len(trusted.CTLogs()) > 0 {
		options = append(options, verify.WithSignedCertificateTimestamps(1))
	}
	k = &keyless{}
	if k.verifier, err = verify.NewVerifier(trusted, options...); err != nil {
		return nil, "", err
	}
	whole := `\A` + strings.ReplaceAll(regexp.QuoteMeta(identity), `\*`, `.*`) + `\z`
	k.identity, err = verify.NewShortCertificateIdentity(issuer, "", "", whole)
	return k, fmt.Sprintf("certificate authorities: %d, transparency logs: %d, timestamp authorities: %d", authorities, logs, clocks), err
}

func (k *keyless) verify(b *bundle.Bundle, artifact verify.ArtifactPolicyOption) error {
	_, err := k.verifier.Verify(b, verify.NewPolicy(artifact, verify.WithCertificateIdentity(k.identity)))
	return err
}

// certified is a signature with a certificate, before it is verified.
type certified struct {
	bundle *bundle.Bundle
	names  certificate.Summary
}

// parseKeyless returns nil for a signature without a usable certificate. It also says why the signature is rejected if no signer fits.
func parseKeyless(e *evidence, s signed) (c *certified, reason string) {
	var err error
	if e.from.Format == FormatCosignTag && e.Annotations[certificateAnnotation] != "" {
		s.bundle.MediaType = bundleType + "+json;version=0.1" // the last version that takes a log's promise for a proof
		s.bundle.VerificationMaterial, err = materialOf(e.Annotations)
	}
	if material := s.bundle.GetVerificationMaterial(); err == nil && material.GetCertificate() == nil && material.GetX509CertificateChain() == nil {
		return nil, "no signer of the repository has its key"
	}
	if err == nil {
		c, err = certify(s.bundle)
	}
	if err != nil {
		return nil, fmt.Sprintf("its certificate or its log entry can't be read: %v", err)
	}
	return c, fmt.Sprintf("no signer of the repository has the identity %q of the issuer %q", c.names.SubjectAlternativeName, c.names.Issuer)
}

func certify(unchecked *protobundle.Bundle) (*certified, error) {
	checked, err := bundle.NewBundle(unchecked)
	if err != nil {
		return nil, err
	}
	content, err := checked.VerificationContent()
	if err != nil {
		return nil, err
	}
	names, err := certificate.SummarizeCertificate(content.Certificate())
	return &certified{checked, names}, err
}

// materialOf returns the verification material that cosign 2 has put into a layer's annotations.
func materialOf(annotations map[string]string) (*protobundle.VerificationMaterial, error) {
	leaf, _ := pem.Decode([]byte(annotations[certificateAnnotation]))
	if leaf == nil {
		return nil, errors.New("the certificate is not in PEM")
	}
	material := &protobundle.VerificationMaterial{Content: &protobundle.VerificationMaterial_X509CertificateChain{
		X509CertificateChain: &protocommon.X509CertificateChain{Certificates: []*protocommon.X509Certificate{{RawBytes: leaf.Bytes}}},
	}}
	if text := annotations[timestampAnnotation]; text != "" {
		var timestamp struct{ SignedRFC3161Timestamp []byte }
		if err := json.Unmarshal([]byte(text), &timestamp); err != nil {
			return nil, err
		}
		material.TimestampVerificationData = &protobundle.TimestampVerificationData{
			Rfc3161Timestamps: []*protocommon.RFC3161SignedTimestamp{{SignedTimestamp: timestamp.SignedRFC3161Timestamp}},
		}
	}
	if text := annotations[logAnnotation]; text != "" {
		entry, err := logEntryOf(text)
		if err != nil {
			return nil, err
		}
		material.TlogEntries = []*protorekor.TransparencyLogEntry{entry}
	}
	return material, nil
}

// logEntryOf reads the promise of a transparency log. sigstore-go then checks that its body is about this signature and certificate.
func logEntryOf(text string) (*protorekor.TransparencyLogEntry, error) {
	var promise struct {
		SignedEntryTimestamp []byte
		Payload              struct {
			Body                     []byte
			IntegratedTime, LogIndex int64
			LogID                    string
		}
	}
	if err := json.Unmarshal([]byte(text), &promise); err != nil {
		return nil, err
	}
	var body struct{ Kind, APIVersion string }
	logID, err := hex.DecodeString(promise.Payload.LogID)
	if err = errors.Join(err, json.Unmarshal(promise.Payload.Body, &body)); err != nil {
		return nil, err
	}
	return &protorekor.TransparencyLogEntry{
		LogIndex: promise.Payload.LogIndex, LogId: &protocommon.LogId{KeyId: logID}, IntegratedTime: promise.Payload.IntegratedTime,
		KindVersion:       &protorekor.KindVersion{Kind: body.Kind, Version: body.APIVersion},
		InclusionPromise:  &protorekor.InclusionPromise{SignedEntryTimestamp: promise.SignedEntryTimestamp},
		CanonicalizedBody: promise.Payload.Body,
	}, nil
}

package signers

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"
	protobundle "github.com/sigstore/protobuf-specs/gen/pb-go/bundle/v1"
	protocommon "github.com/sigstore/protobuf-specs/gen/pb-go/common/v1"
	protodsse "github.com/sigstore/protobuf-specs/gen/pb-go/dsse"
	"github.com/sigstore/sigstore-go/pkg/bundle"
	"github.com/sigstore/sigstore-go/pkg/verify"
	"google.golang.org/protobuf/encoding/protojson"
)

const (
	bundleType        = "application/vnd.dev.sigstore.bundle" // followed by a version
	simpleSigningType = "application/vnd.dev.cosign.simplesigning.v1+json"
	envelopeType      = "application/vnd.dsse.envelope.v1+json"

	// signaturePredicate is the predicate type of a statement that is a signature. All others are attestations.
	signaturePredicate = "https://sigstore.dev/cosign/sign/v1"
	// predicateHint is the annotation in which a bundle's manifest repeats the predicate type. Nobody has signed it.
	predicateHint = "dev.sigstore.bundle.predicateType"
	// simpleSignature is the type of what cosign 2 signs.
	simpleSignature     = "cosign container image signature"
	signatureAnnotation = "dev.cosignproject.cosign/signature"
)

// maxValues bounds the values of JSON in an envelope, and likewise in a statement's subjects. Once parsed, a value of three bytes can
// take hundreds. A predicate may have any number: the envelope has it in base64, and it is not parsed.
const maxValues = 10_000

func hasTooManyValues(text []byte) bool { return bytes.Count(text, []byte(",")) >= maxValues }

// signed is a signature of cosign in any of its forms, before it is verified.
type signed struct {
	// bundle has the signature, and what a keyless one comes with.
	bundle *protobundle.Bundle
	// payload is a statement if the bundle has an envelope, and else the payload of simple signing.
	payload []byte
}

// message returns the bytes that the signature covers, and the signature.
func (s signed) message() (message, signature []byte) {
	if envelope := s.bundle.GetDsseEnvelope(); envelope != nil {
		return dsse.PAE(envelope.GetPayloadType(), s.payload), envelope.GetSignatures()[0].GetSig()
	}
	return s.payload, s.bundle.GetMessageSignature().GetSignature()
}

// parseCosign reads a layer of cosign.
func parseCosign(e *evidence, content []byte) (s signed, err error) {
	if hasTooManyValues(content) {
		return s, fmt.Errorf("it has more than %d values", maxValues)
	}
	s.bundle = &protobundle.Bundle{}
	lenient := protojson.UnmarshalOptions{DiscardUnknown: true}
	switch {
	case e.from.Format == FormatBundle:
		err = lenient.Unmarshal(content, s.bundle)
	case e.MediaType == envelopeType:
		envelope := &protodsse.Envelope{}
		s.bundle.Content, err = &protobundle.Bundle_DsseEnvelope{DsseEnvelope: envelope}, lenient.Unmarshal(content, envelope)
	default:
		sum := sha256.Sum256(content)
		message := &protocommon.MessageSignature{MessageDigest: &protocommon.HashOutput{Algorithm: protocommon.HashAlgorithm_SHA2_256, Digest: sum[:]}}
		message.Signature, err = base64.StdEncoding.DecodeString(e.Annotations[signatureAnnotation])
		s.bundle.Content, s.payload = &protobundle.Bundle_MessageSignature{MessageSignature: message}, content
		return s, err
	}
	envelope := s.bundle.GetDsseEnvelope()
	if err == nil && (envelope.GetPayloadType() != bundle.IntotoMediaType || len(envelope.GetSignatures()) != 1) {
		err = errors.New("it is no in-toto statement with one signature")
	}
	s.payload = envelope.GetPayload()
	return s, err
}

// subject is an artifact that a statement is about.
type subject struct {
	Digest map[string]string `json:"digest"`
}

type subjects []subject

// UnmarshalJSON bounds them. It starts afresh, or a statement could go on filling them by repeating the key.
func (s *subjects) UnmarshalJSON(text []byte) error {
	if hasTooManyValues(text) {
		return fmt.Errorf("its subjects have more than %d values", maxValues)
	}
	*s = nil
	return json.Unmarshal(text, (*[]subject)(s))
}

// about returns the payload's predicate type, and whether it names a digest as its subject.
func (s signed) about(digest string) (predicateType string, names bool, err error) {
	if s.bundle.GetDsseEnvelope() == nil {
		var simple struct {
			Critical struct {
				Type  string `json:"type"`
				Image struct {
					Digest string `json:"docker-manifest-digest"`
				} `json:"image"`
			} `json:"critical"`
		}
		if err = json.Unmarshal(s.payload, &simple); err == nil && simple.Critical.Type != simpleSignature {
			err = fmt.Errorf("its type is %q, not %q", simple.Critical.Type, simpleSignature)
		}
		return signaturePredicate, simple.Critical.Image.Digest == digest, err
	}
	var statement struct {
		Subjects      subjects `json:"subject"`
		PredicateType string   `json:"predicateType"`
	}
	if err = json.Unmarshal(s.payload, &statement); err == nil && (statement.PredicateType == "" || len(statement.PredicateType) > maxQuotedBytes) {
		err = fmt.Errorf("its predicate type must have 1 to %d bytes", maxQuotedBytes)
	}
	algorithm, sum, _ := strings.Cut(digest, ":")
	return statement.PredicateType, slices.ContainsFunc(statement.Subjects, func(s subject) bool { return s.Digest[algorithm] == sum }), err
}

// artifact returns what sigstore-go is to find signed.
func (s signed) artifact(digest string) verify.ArtifactPolicyOption {
	if s.bundle.GetDsseEnvelope() == nil {
		return verify.WithArtifact(bytes.NewReader(s.payload))
	}
	algorithm, sum, _ := strings.Cut(digest, ":")
	raw, _ := hex.DecodeString(sum) // A digest that is not hexadecimal matches no subject.
	return verify.WithArtifactDigest(algorithm, raw)
}

// examineCosign returns which signers have made a layer of cosign.
func examineCosign(b *budget, signers []*signer, e *evidence, content []byte) (result Result) {
	s, err := parseCosign(e, content)
	if err != nil {
		return e.reject("it can't be read: %v", err)
	}
	predicateType, names, err := s.about(e.from.Subject)
	if err != nil {
		return e.reject("it can't be read: %v", err)
	}
	if e.isSignature = predicateType == signaturePredicate; !names {
		return e.reject("it is about another image")
	}
	if e.isSignature && len(content) > maxSignatureBytes {
		return e.reject("it has %d bytes, and a signature may have %d", len(content), maxSignatureBytes)
	}
	message, signature := s.message()
	certified, reason := parseKeyless(e, s)
	for _, signer := range signers {
		identity, made := "", false
		switch {
		case signer.key != nil:
			b.spend(keyWork)
			made = signer.key.hasSigned(message, signature)
		case signer.keyless != nil && certified != nil && signer.keyless.identity.Verify(certified.names) == nil:
			b.spend(certificateWork)
			err := signer.keyless.verify(certified.bundle, s.artifact(e.from.Subject))
			if identity, made = certified.names.SubjectAlternativeName, err == nil; !made {
				reason = fmt.Sprintf("the trusted root of signer %s does not vouch for it: %v", signer.GetName(), err)
			}
		}
		switch {
		case made && e.isSignature:
			result.Signatures = append(result.Signatures, e.by(signer, identity))
		case made:
			result.Attestations = append(result.Attestations, Attestation{e.by(signer, identity), predicateType, sha256.Sum256(s.payload)})
		}
	}
	if len(result.Signatures)+len(result.Attestations) == 0 {
		return e.reject("%s", reason)
	}
	return result
}

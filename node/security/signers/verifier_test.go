package signers

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/proto"
)

func TestKeys(t *testing.T) {
	stranger, other := signtest.NewKey(), signtest.Digest([]byte("another image"))
	type key = *signtest.Key
	bundled := func(image string, hint string, layer signtest.Layer) signtest.Artifact {
		return signtest.Referrer(image, signtest.BundleType, map[string]string{predicateHint: hint}, layer)
	}
	for name, test := range map[string]struct {
		attach       func(k key, image string) signtest.Artifact
		want, reason string
	}{
		"a bundle":   {key.Sign, "release", ""},
		"a tag":      {func(k key, i string) signtest.Artifact { return signtest.Tagged(i, ".sig", k.SimpleSignature(i)) }, "release", ""},
		"an SBOM":    {func(k key, i string) signtest.Artifact { return k.Attest(i, sbomPredicate, 1) }, "release:" + sbomPredicate, ""},
		"a stranger": {func(_ key, i string) signtest.Artifact { return stranger.Sign(i) }, "unverified", "has its key"},
		"an SBOM under a tag": {func(k key, i string) signtest.Artifact {
			return signtest.Tagged(i, ".att", k.Envelope(i, sbomPredicate, 1))
		}, "release:" + sbomPredicate, ""},
		"an SBOM that is called a signature": {func(k key, i string) signtest.Artifact {
			return bundled(i, signaturePredicate, k.Bundle(i, sbomPredicate, 1))
		}, "release:" + sbomPredicate, ""},
		"an SBOM under the tag of signatures": {func(k key, i string) signtest.Artifact {
			return signtest.Tagged(i, ".sig", k.Envelope(i, sbomPredicate, 1))
		}, "release:" + sbomPredicate, ""},
		"a stranger before the signer": {func(k key, i string) signtest.Artifact {
			return signtest.Tagged(i, ".sig", stranger.SimpleSignature(i), k.SimpleSignature(i))
		}, "release unverified", "has its key"},
		"the bundle of another image": {func(k key, i string) signtest.Artifact {
			return bundled(i, signaturePredicate, k.Bundle(other, signaturePredicate, 1))
		}, "unverified", "another image"},
		"the payload of another image": {func(k key, i string) signtest.Artifact {
			return signtest.Tagged(i, ".sig", k.SimpleSignature(other))
		}, "unverified", "another image"},
		"a signature moved to another payload": {func(k key, i string) signtest.Artifact {
			layer := k.SimpleSignature(other)
			layer.Content = signtest.SimplePayload(i)
			return signtest.Tagged(i, ".sig", layer)
		}, "unverified", "has its key"},
		"too large": {func(k key, i string) signtest.Artifact {
			return k.Attest(i, signaturePredicate, strings.Repeat("x", maxSignatureBytes))
		}, "unverified", "a signature may have"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRegistry(t)
			image := r.image()
			r.push(test.attach(r.trustKey("release"), image))
			result := r.expect(image, test.want, test.reason)
			for _, a := range result.Attestations {
				if statement, err := r.Statement(t.Context(), "prod/app", a); err != nil || !bytes.Equal(statement, signtest.Statement(image, sbomPredicate, 1)) {
					t.Errorf("its statement is %s, %v", statement, err)
				}
			}
			listed, err := r.Signatures(t.Context(), "prod/app", []string{image})
			if err != nil || !slices.Equal(listed[image].Signers(), result.Signers()) {
				t.Errorf("a list has %q, %v", summary(listed[image]), err)
			}
		})
	}
}

func TestResultsFollowSignersAndContent(t *testing.T) {
	r, key := newRegistry(t), signtest.NewKey()
	image := r.image()
	signature := r.push(key.Sign(image))
	r.expect(image, "unverified", "has no signer")

	r.trust(&proto.Signer{Name: "release", Key: key.PEM, Repositories: []string{"dev/**"}})
	r.expect(image, "unverified")
	r.trust(&proto.Signer{Name: "release", Key: key.PEM, Repositories: []string{"prod/**"}})
	r.broken = true
	r.expect(image, "incomplete")
	r.broken = false
	if got := r.expect(image, "release").Signatures[0]; got.Revision != r.signers[0].GetRevision() || got.Manifest != signature {
		t.Errorf("the signature is %+v", got)
	}
	reads := r.reads
	if r.expect(image, "release"); r.reads != reads {
		t.Error("a known signature was read again")
	}
	if elsewhere, err := r.Verify(t.Context(), "dev/app", image); err != nil || summary(elsewhere) != "unverified" {
		t.Errorf("in another repository the image is %q, %v", summary(elsewhere), err)
	}

	next := r.trustKey("release")
	r.expect(image, "unverified")
	r.delete(signature)
	r.expect(image, "")

	// A cache has a manifest before it has its blobs.
	late := next.Sign(image)
	r.put(signtest.ManifestType, late.Manifest)
	r.expect(image, "unverified", "lacks its blob")
	r.push(late)
	r.expect(image, "release")
}

func TestPartsOfIndexes(t *testing.T) {
	const provenance = "https://slsa.dev/provenance/v1"
	r := newRegistry(t)
	key, amd64, arm64 := r.trustKey("release"), r.image(), r.image()
	built := func(platform string, types ...string) descriptor {
		var layers []signtest.Layer
		for _, predicateType := range types {
			layers = append(layers, signtest.Layer{
				MediaType: "application/vnd.in-toto+json", Content: signtest.Statement(platform, predicateType, 1),
				Annotations: map[string]string{buildPredicateAnnotation: predicateType},
			})
		}
		return descriptor{
			Digest:      r.push(signtest.Tagged("built", "", layers...)),
			Annotations: map[string]string{buildTypeAnnotation: buildAttestationType, buildSubjectAnnotation: platform},
		}
	}
	index := r.index(part(amd64), part(arm64), built(amd64, provenance, sbomPredicate), built(arm64, provenance))
	r.expect(index, "")
	r.expect(amd64, "")

	r.push(key.Sign(amd64))
	r.expect(index, "")
	r.expect(amd64, "release")

	r.push(key.Sign(r.index(part(index))))
	r.expect(index, "release release:"+provenance+" release:"+provenance)
	r.expect(amd64, "release release:"+provenance+" release:"+sbomPredicate)
	a := r.expect(arm64, "release release:"+provenance).Attestations[0]
	if statement, err := r.Statement(t.Context(), "prod/app", a); err != nil || !bytes.Equal(statement, signtest.Statement(arm64, provenance, 1)) {
		t.Errorf("its statement is %s, %v", statement, err)
	}

	// Anybody can list a signed image in an index of their own.
	foreign := r.image()
	r.expect(r.index(part(arm64), part(foreign), built(arm64, sbomPredicate)), "")
	r.expect(foreign, "")
	r.expect(arm64, "release release:"+provenance)
}

// Lists have the smallest budget, so their junk need not be much to exceed it.
func TestJunkHidesNoSignature(t *testing.T) {
	const junk = 1500
	stranger := signtest.NewKey()
	for name, fill := range map[string]func(r *registry, key *signtest.Key, image string) (good string){
		"referrers": func(r *registry, key *signtest.Key, image string) string {
			for range junk {
				r.push(stranger.Sign(image))
			}
			for { // The good one is to come late.
				if good := key.Sign(image); good.Reference > "sha256:f" {
					return r.push(good)
				}
			}
		},
		"layers": func(r *registry, key *signtest.Key, image string) string {
			layers := slices.Repeat([]signtest.Layer{stranger.SimpleSignature(image)}, junk)
			return r.push(signtest.Tagged(image, ".sig", append(layers, key.SimpleSignature(image))...))
		},
		"indexes": func(r *registry, key *signtest.Key, image string) string {
			for range junk {
				r.push(stranger.Sign(r.index(part(image))))
			}
			return r.push(key.Sign(r.indexes[image][junk-1]))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRegistry(t)
			image := r.image()
			good := fill(r, r.trustKey("release"), image)
			list := func() Result {
				r.results.Purge() // as if there were more junk than a node remembers
				r.reads = 0
				results, err := r.Signatures(t.Context(), "prod/app", []string{image})
				if err != nil || r.reads > listWork/listShares/keyWork {
					t.Fatalf("a call has read %d blobs, %v", r.reads, err)
				}
				return results[image]
			}
			calls := 1
			for result := list(); !result.SignedBy("release"); result = list() {
				if calls++; !result.Incomplete || calls > 20 {
					t.Fatalf("after %d calls the image is %q", calls, summary(result))
				}
			}
			if calls == 1 {
				t.Fatal("the junk was too little to cut a call short")
			}
			for range 3 {
				if result := list(); !result.SignedBy("release") {
					t.Fatalf("the signature was lost again: the image is %q", summary(result))
				}
			}
			if r.delete(good); list().SignedBy("release") {
				t.Fatal("a deleted signature still counts")
			}
		})
	}
}

func TestCopiesOfAnAttestationCountOnce(t *testing.T) {
	r := newRegistry(t)
	key, image := r.trustKey("release"), r.image()
	layer := key.Bundle(image, sbomPredicate, 1)
	for range 20 {
		layer.Content = append(slices.Clone(layer.Content), ' ')
		r.push(signtest.Referrer(image, signtest.BundleType, nil, layer))
	}
	r.expect(image, "release:"+sbomPredicate)
}

// A changed byte either leaves what was signed as it is, or spoils the signature.
func TestDamagedEnvelopes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	r, sigstore := newRegistry(t), newSigstore(t)
	key, image := r.trustKey("release"), r.image()
	r.trust(sigstore.signer("github", workflow))
	layers := []signtest.Layer{
		key.Bundle(image, sbomPredicate, 1), key.Envelope(image, sbomPredicate, 1), sigstore.bundle(workflow, issuer, image, sbomPredicate),
	}
	rejected := 0
	for i := range 600 {
		layer := layers[i%len(layers)]
		layer.Content = slices.Clone(layer.Content)
		layer.Content[random.IntN(len(layer.Content))] = `"{}[]:,0Aa/\`[random.IntN(12)]
		r.push(signtest.Tagged(image, ".att", layer))
		result := r.verify(image)
		rejected += len(result.Rejections)
		for _, a := range result.Attestations {
			statement, err := r.Statement(t.Context(), "prod/app", a)
			if err != nil || !bytes.Equal(statement, signtest.Statement(image, sbomPredicate, 1)) {
				t.Fatalf("%s is verified as %s, %v", layer.Content, statement, err)
			}
		}
		if len(result.Signatures) > 0 || strings.Contains(fmt.Sprint(result.Rejections), "runtime error") {
			t.Fatalf("%s: %+v", layer.Content, result)
		}
	}
	if rejected < 300 {
		t.Errorf("only %d of 600 were rejected", rejected)
	}
}

func TestBadSigners(t *testing.T) {
	key, root := signtest.NewKey().PEM, newSigstore(t).root
	for says, signer := range map[string]*proto.Signer{
		"no name for a signer":  {Name: "Release", Key: key},
		"give one of these":     {Name: "a", Key: key, Identity: "ann"},
		"not one public key":    {Name: "a", Key: key + key},
		"no pattern":            {Name: "a", Key: key, Repositories: []string{"Prod/**"}},
		"more than a *":         {Name: "a", TrustedRoot: root, Issuer: issuer, Identity: "**"},
		"needs an issuer":       {Name: "a", TrustedRoot: root, Identity: workflow},
		"root can't be read":    {Name: "a", TrustedRoot: "{}", Issuer: issuer, Identity: workflow},
		"certificates in PEM":   {Name: "a", Authorities: key, Identity: "*"},
		"more than 131072 byte": {Name: "a", Key: strings.Repeat("x", 1<<17)},
	} {
		if _, err := Describe(signer); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
}

package metadata

import (
	"errors"
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

func TestForeverSparesTagsNamedAfterTheImage(t *testing.T) {
	t.Parallel()
	for level := uint32(historyLevel); level <= NewestLevel; level++ {
		k, own := openKeeper(t, level), attachment.Tags(digestOf("tool"))[0]
		tool := k.image("app", "tool", "try", own)
		noError(t, k.DeleteForever(t.Context(), "app", "try", nil))
		expect(t, "pullable by the other tag and the digest", k.pullable("app", own, tool), 2)

		// A mirror has converted the image that this tag is named after.
		converted := attachment.Tags(digestOf("original"))[0]
		original := k.image("app", "original")
		k.image("app", "converted", converted)
		noError(t, k.DeleteForever(t.Context(), "app", original, nil))
		expect(t, "the converted image", k.pullable("app", converted), 1)
	}
}

func TestSignaturesInAnotherRepositoryStay(t *testing.T) {
	t.Parallel()
	for level, want := range map[uint32]int{historyLevel: 0, attachmentLevel: 1} {
		k := openKeeper(t, level)
		k.set(func(s *proto.Settings) { s.CollectUntaggedMs = new(day.Milliseconds()) })
		signature := manifestOf("signature")
		signature.Subject = k.image("app", "image", "v1")
		noError(t, k.put("signatures", signature))
		k.pass(2 * day)
		expect(t, fmt.Sprint("kept at level ", level), k.pullable("signatures", signature.GetDigest()), want)
		noError(t, k.DeleteManifest(t.Context(), "app", signature.GetSubject(), nil))
		k.pass(2 * day)
		expect(t, "kept without its image", k.pullable("signatures", signature.GetDigest()), 0)
	}
}

func TestImmutableTagProtectsSignaturesElsewhere(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	image, signature, sbom := manifestOf("image"), manifestOf("signature"), manifestOf("sbom")
	sbom.Subject = image.GetDigest()
	tag := attachment.Tags(image.GetDigest())[1]
	noError(t, errors.Join(k.put("app", image, "v1"), k.put("signatures", signature, tag), k.put("sboms", sbom)))
	k.setPolicy(`immutable: [{repositories: [app], tags: [v1]}]`)
	for what, err := range map[string]error{
		"delete the signature's tag":        k.DeleteForever(ctx, "signatures", tag, nil),
		"replace it":                        k.put("signatures", manifestOf("another"), tag),
		"delete the signature":              k.DeleteManifest(ctx, "signatures", signature.GetDigest(), nil),
		"delete the SBOM":                   k.DeleteManifest(ctx, "sboms", sbom.GetDigest(), nil),
		"delete the signatures' repository": k.DeleteRepository(ctx, "signatures"),
		"delete the SBOMs' repository":      k.DeleteRepository(ctx, "sboms"),
	} {
		expectError(t, what, err, ErrTagImmutable)
	}
	// Once the image has copies beside it, it does not depend on these.
	noError(t, errors.Join(k.put("app", signature, tag), k.put("app", sbom)))
	noError(t, errors.Join(k.DeleteTag(ctx, "signatures", tag, nil), k.DeleteRepository(ctx, "sboms")))
}

func TestImmutableTagProtectsSignatures(t *testing.T) {
	t.Parallel()
	list := func(signers ...string) *proto.Manifest {
		content := `{"layers":[{"digest":"payload"}`
		for _, signer := range signers {
			content += `,{"digest":"payload","annotations":{"signature":"` + signer + `"}}`
		}
		return manifestOf(content + "]}")
	}
	for _, pattern := range []string{"v*", "*"} {
		k, ctx := openKeeper(t, attachmentLevel), t.Context()
		all, tags := k.signed("app", "v1"), attachment.Tags(digestOf("index"))
		noError(t, k.put("app", list("ann"), tags[2]))
		k.setPolicy(`immutable: [{repositories: [app], tags: ["` + pattern + `"]}]`)
		for what, err := range map[string]error{
			"delete the signature's tag":        k.DeleteTag(ctx, "app", tags[1], nil),
			"delete the signature":              k.DeleteManifest(ctx, "app", digestOf("signature"), nil),
			"delete its layer":                  k.DeleteBlob(ctx, "app", digestOf("layer of signature")),
			"delete a platform's SBOM for good": k.DeleteForever(ctx, "app", digestOf("sbom"), nil),
			"replace an attestation":            k.put("app", list("bob"), tags[2]),
		} {
			expectError(t, what, err, ErrTagImmutable)
		}
		expect(t, "pullable", k.pullable("app", all...), len(all))
		noError(t, k.put("app", list("ann", "bob"), tags[2]))
		k.restores(TagRestore{Tag: tags[2]}, "", ErrTagImmutable)
		noError(t, k.DeleteManifest(ctx, "app", list("ann").GetDigest(), nil)) // the list that was extended
	}

	k := openKeeper(t, historyLevel)
	k.signed("app", "v1")
	k.setPolicy(`immutable: [{repositories: [app], tags: [v1]}]`)
	noError(t, errors.Join(k.DeleteTag(t.Context(), "app", attachment.Tags(digestOf("index"))[1], nil), k.DeleteManifest(t.Context(), "app", digestOf("sbom"), nil)))
}

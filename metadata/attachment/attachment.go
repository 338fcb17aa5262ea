// Package attachment decides which tags are attached to another image, as its signatures, attestations and SBOMs are.
//
// Cosign attaches them by tags like sha256-HEX.sig, and clients without the referrers API list them in an index under sha256-HEX.
// But oc-mirror and imgpkg give such names to ordinary images. So a tag's name only says what it may be attached to, and its
// manifest decides. A manifest with a subject needs no tag: it is attached to that subject.
//
// The state machine uses these functions from level 3 on, so their answers may change only with the level.
package attachment

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// tagDigits is how many digits of a digest a tag has room for (OCI distribution specification, "Referrers Tag Schema").
const tagDigits = 64

var digestTag = regexp.MustCompile(`^(sha256|sha512)-([0-9a-f]{64})(\..*)?$`)

// NamedAfter returns the digest that a tag is named after, or an empty string. Of a SHA-512 digest, that is the first half.
func NamedAfter(tag string) string {
	digest, _ := split(tag)
	return digest
}

func split(tag string) (digest, suffix string) {
	if !strings.HasPrefix(tag, "sha") { // Most tags are spared the regular expression.
		return "", ""
	}
	match := digestTag.FindStringSubmatch(tag)
	if match == nil {
		return "", ""
	}
	return match[1] + ":" + match[2], match[3]
}

// InTags returns as much of a digest as NamedAfter finds in tags.
func InTags(digest string) string {
	return digest[:min(len(digest), strings.IndexByte(digest, ':')+1+tagDigits)]
}

// Tags returns the names under which clients look for what is attached to a digest.
func Tags(digest string) []string {
	tag := strings.Replace(InTags(digest), ":", "-", 1)
	return []string{tag, tag + ".sig", tag + ".att", tag + ".sbom"}
}

// Parts looks up a manifest that an index lists. It returns nil for one that is missing.
type Parts func(digest string) (*proto.Manifest, error)

// Subject returns the digest of the image that a tag is attached to, in the form of NamedAfter. It returns an empty string if the
// tag names an image of its own. Of the tag's manifest it needs the digest, the media type, and what an index lists.
func Subject(tag string, manifest *proto.Manifest, parts Parts) (string, error) {
	named, suffix := split(tag)
	switch {
	case named == "", named == InTags(manifest.GetDigest()), suffix == ".imgpkg":
		return "", nil
	case !IsIndex(manifest) && suffix == "": // a mirrored image that was converted on its way
		return "", nil
	}
	// An index of referrers has only such entries, and that of a multi-platform image has none.
	for _, listed := range manifest.GetManifests() {
		switch part, err := parts(listed.GetDigest()); {
		case err != nil:
			return "", err
		case part != nil && InTags(part.GetSubject()) == named:
			return named, nil
		case part != nil:
			return "", nil
		}
	}
	if len(manifest.GetManifests()) > 0 {
		return "", nil
	}
	return named, nil
}

// IsIndex reports whether a manifest is an index, which may be empty.
func IsIndex(manifest *proto.Manifest) bool {
	return len(manifest.GetManifests()) > 0 || manifest.GetMediaType() == "application/vnd.oci.image.index.v1+json" ||
		manifest.GetMediaType() == "application/vnd.docker.distribution.manifest.list.v2+json"
}

// Extends reports whether the content of a manifest has all signatures and referrers that an earlier one lists.
func Extends(content, earlier []byte) bool {
	has, ok := entries(content)
	had, earlierOK := entries(earlier)
	for entry := range had {
		ok = ok && has[entry]
	}
	return ok && earlierOK
}

// entries returns what a manifest lists. Cosign's signatures of one image differ only in their annotations.
func entries(content []byte) (found map[string]bool, ok bool) {
	var list struct {
		Manifests []struct{ Digest string }
		Layers    []struct {
			Digest      string
			Annotations map[string]string
		}
	}
	if json.Unmarshal(content, &list) != nil {
		return nil, false
	}
	found = map[string]bool{}
	for _, manifest := range list.Manifests {
		found[manifest.Digest] = true
	}
	for _, layer := range list.Layers {
		found[fmt.Sprintf("%s %q", layer.Digest, layer.Annotations)] = true
	}
	return found, true
}

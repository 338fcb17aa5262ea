package manifests

import (
	"fmt"
)

const (
	digestA = "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	digestB = "sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
	digestC = "sha256:cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc"
)

func descriptorJSON(mediaType, digest string) string {
	return fmt.Sprintf(`{"mediaType":%q,"digest":%q,"size":7}`, mediaType, digest)
}

// imageJSON is an image manifest with more top-level fields.
func imageJSON(fields string) string {
	return `{"schemaVersion":2,"config":` + descriptorJSON("application/vnd.oci.image.config.v1+json", digestA) + fields + `}`
}

func indexJSON(fields string) string { return `{"schemaVersion":2,"manifests":[]` + fields + `}` }

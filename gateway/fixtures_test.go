package gateway

import (
	"fmt"
)

const (
	digestA = "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
)

func descriptorJSON(mediaType, digest string) string {
	return fmt.Sprintf(`{"mediaType":%q,"digest":%q,"size":7}`, mediaType, digest)
}

// imageJSON is an image manifest with more top-level fields.
func imageJSON(fields string) string {
	return `{"schemaVersion":2,"config":` + descriptorJSON("application/vnd.oci.image.config.v1+json", digestA) + fields + `}`
}

func indexJSON(fields string) string { return `{"schemaVersion":2,"manifests":[]` + fields + `}` }

const someDigest = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

package packed

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/klauspost/compress/s2"
)

// A value is packed like a key. Its first byte says whether it was compressed after that.
const (
	formPlain = iota
	formCompressed
)

// Values between these sizes are compressed. The upper one bounds what a damaged value can allocate.
const (
	minCompressedBytes = 96
	maxCompressedBytes = 1 << 20
)

// commonText has what most manifests and configurations say. Compressed values refer to it, so it must never change.
var commonText = []byte(`{"architecture":"amd64","config":{"User":"","ExposedPorts":{"/tcp":{}},` +
	`"Env":["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],"Entrypoint":["],"Cmd":["],"WorkingDir":"/","Labels":{` +
	`"history":[{"created":"20","created_by":"RUN /bin/sh -c set -eux; apt-get update && apt-get install -y --no-install-recommends ` +
	`rm -rf /var/lib/apt/lists/* # buildkit","comment":"buildkit.dockerfile.v0","empty_layer":true},{"created":"20` +
	`"os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:` +
	`"annotations":{"org.opencontainers.image.created":"20","org.opencontainers.image.revision":"` +
	`","org.opencontainers.image.source":"https://github.com/","org.opencontainers.image.version":"` +
	`"dev.cosignproject.cosign/signature":"application/vnd.dev.cosign.simplesigning.v1+json` +
	`"artifactType":"application/vnd.dev.sigstore.bundle.v0.3+json","subject":{application/vnd.oci.empty.v1+json` +
	`application/vnd.in-toto+json"vnd.docker.reference.type":"attestation-manifest"` +
	`application/vnd.oci.image.index.v1+json","manifests":[{"platform":{"architecture":"arm64","os":"linux"}},` +
	`application/vnd.docker.distribution.manifest.list.v2+json` +
	"{\n   \"schemaVersion\": 2,\n   \"mediaType\": \"application/vnd.docker.distribution.manifest.v2+json\",\n   \"config\": {\n" +
	"      \"mediaType\": \"application/vnd.docker.container.image.v1+json\",\n      \"size\": \"\n   },\n   \"layers\": [\n      {\n" +
	"         \"mediaType\": \"application/vnd.docker.image.rootfs.diff.tar.gzip\",\n         \"size\": ,\n         \"digest\": \"sha256:" +
	`{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",` +
	`"config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":"sha256:","size":},` +
	`"layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar+gzip","digest":"sha256:","size":}]}`)

var dictionary = s2.MakeDict(commonText, nil)

// Value packs a value into new memory. Two releases may pack it differently.
func Value(value []byte) []byte {
	short := Key(value)
	if len(short) >= minCompressedBytes && len(short) <= maxCompressedBytes {
		compressed := dictionary.Encode(nil, short) //nolint:staticcheck // S2 is the stored format.
		if len(compressed) < len(short) && decompressesTo(compressed, short) {
			return slices.Concat([]byte{formCompressed}, compressed)
		}
	}
	return slices.Concat([]byte{formPlain}, short)
}

// decompressesTo guards against a fault of the compressor, which would destroy a record on all nodes at once.
func decompressesTo(compressed, want []byte) bool {
	got, err := decompress(compressed)
	return err == nil && bytes.Equal(got, want)
}

// Value unpacks a value. The result may be a part of stored.
func (u *Unpacker) Value(stored []byte) ([]byte, error) {
	if len(stored) == 0 || stored[0] > formCompressed {
		return nil, ErrMalformed
	}
	if stored[0] == formPlain {
		return u.Key(stored[1:])
	}
	short, err := decompress(stored[1:])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return u.Key(short)
}

func decompress(compressed []byte) ([]byte, error) {
	if size, err := s2.DecodedLen(compressed); err != nil || size > maxCompressedBytes {
		return nil, s2.ErrCorrupt
	}
	return dictionary.Decode(nil, compressed)
}

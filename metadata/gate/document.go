package gate

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/artifact"
)

// An SBOM from a plain 'oras attach' has the media type of an image's layer, and a feed of advisories has types of its own. Both are
// known by what their blobs hold. That includes the config: a runtime which has the layers that a config names may start the image
// without fetching those of the manifest.

// ArtifactBlobs returns the digests that a manifest lists. There are none if it is plainly an image, so that no blob of one is read.
func ArtifactBlobs(content []byte) (config string, layers []string) {
	manifest := parseManifest(content)
	if artifact.IsImageConfig(manifest.Config.MediaType) && manifest.Config.Size > int64(len("{}")) {
		return "", nil
	}
	for _, layer := range manifest.Layers {
		if layer.hasTable() {
			return "", nil
		}
		layers = append(layers, layer.Digest)
	}
	return manifest.Config.Digest, layers
}

// IsEmptyConfig reports whether a blob is the config of an artifact that needs none.
func IsEmptyConfig(blob []byte) bool { return len(blob) == 0 || string(blob) == "{}" }

// IsProgram reports whether a blob begins like machine code, a script or a jar.
func IsProgram(head []byte) bool {
	return hasAnyPrefix(string(head), []string{"\x7fELF", "MZ", "\x00asm", "\xcf\xfa\xed\xfe", "#!", "PK\x03\x04"})
}

// textSBOM matches the beginning of SPDX as tags and values, and of CycloneDX in XML.
var textSBOM = regexp.MustCompile(`\A\s*(SPDXVersion: SPDX-|(<\?xml[^>]*>\s*)?<bom\s[^>]*"http://cyclonedx\.org/schema/bom/)`)

// IsDocument reports whether a whole blob is an SBOM, or a statement of OpenVEX or in-toto.
func IsDocument(blob []byte) bool {
	if textSBOM.Match(blob) {
		return !bytes.Contains(blob, []byte{0})
	}
	var document struct {
		SPDXVersion, BOMFormat string
		Context                json.RawMessage `json:"@context"`
		Type                   string          `json:"_type"`
		Schema                 struct{ URL string }
	}
	if json.Unmarshal(blob, &document) != nil {
		return false
	}
	return strings.HasPrefix(document.SPDXVersion, "SPDX-") ||
		bytes.Contains(document.Context, []byte(`"https://spdx.org/rdf/`)) ||
		document.BOMFormat == "CycloneDX" ||
		strings.Contains(document.Schema.URL, "/anchore/syft/") ||
		bytes.Contains(document.Context, []byte(`"https://openvex.dev/ns`)) ||
		strings.HasPrefix(document.Type, "https://in-toto.io/Statement/")
}

// IsFeedConfig reports whether a blob is the config of a feed of advisories, and could not serve as an image's.
func IsFeedConfig(blob []byte) bool {
	var config struct {
		Date           string
		Tables         []struct{}
		RootFS, Config json.RawMessage
	}
	return json.Unmarshal(blob, &config) == nil && config.Date != "" && len(config.Tables) > 0 && config.RootFS == nil && config.Config == nil
}

// TailBytes is how much IsFeedTable needs of a blob: more than a table's list of files.
const TailBytes = 128 << 10

// tableFile matches the names that gateway/advisories gives to the files of a table.
var tableFile = regexp.MustCompile(`^(NOTICE|[0-9]{4})$`)

// IsFeedTable reports whether a blob with this head, tail and size is a zip archive with only the files of a feed's table. So it is
// no jar, no wheel, and no program with an archive at its end.
func IsFeedTable(head, tail []byte, size int64) bool {
	if !bytes.HasPrefix(head, []byte("PK\x03\x04")) {
		return false
	}
	archive, err := zip.NewReader(tailReader{bytes.NewReader(tail), size - int64(len(tail))}, size)
	if err != nil || len(archive.File) == 0 {
		return false
	}
	return !slices.ContainsFunc(archive.File, func(f *zip.File) bool { return !tableFile.MatchString(f.Name) || f.Mode()&^0o666 != 0 })
}

// tailReader is a file of which only the bytes from start on can be read.
type tailReader struct {
	tail  io.ReaderAt
	start int64
}

func (r tailReader) ReadAt(p []byte, offset int64) (int, error) {
	return r.tail.ReadAt(p, offset-r.start)
}

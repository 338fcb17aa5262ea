package contents

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/contents/internal/sbom"
	"github.com/atollregistry/atoll/metadata/artifact"
)

// ArtifactSBOM is what the SBOMs of an artifact list.
type ArtifactSBOM struct {
	Format   string            `json:"format" doc:"Such as SPDX 2.3 or CycloneDX 1.6."`
	Total    int               `json:"total" doc:"How many packages it lists."`
	Matching int               `json:"matching" doc:"How many of those have the text that was asked for."`
	Packages []ArtifactPackage `json:"packages" doc:"The first 500 that match, by name."`
}

// ArtifactPackage is a package that an SBOM lists.
type ArtifactPackage struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	License string `json:"license,omitempty"`
	URL     string `json:"purl,omitempty" doc:"Its package URL."`
}

const (
	// maxPackages is how many packages of an SBOM are listed.
	maxPackages = 500
	// maxPredicateBytes is how much of an attestation's predicate is shown.
	maxPredicateBytes = 32 << 10
)

// readStatements reads the files of an SBOM or an attestation. Of an SBOM it lists the packages that have a text.
func (u *unpacker) readStatements(ctx context.Context, text string) {
	if len(u.manifest.Layers) > maxStatements {
		u.Problems = append(u.Problems, fmt.Sprintf("only the first %d files are read: download the others", maxStatements))
	}
	for i, layer := range u.manifest.Layers[:min(len(u.manifest.Layers), maxStatements)] {
		file := &u.Files[i]
		switch {
		case isEnveloped(layer.MediaType):
			u.unpack(ctx, file.SaveAs, file.Digest, maxPackedBytes, func(content []byte) error { return u.readAttestation(ctx, file, content, text) })
		case layer.Kind() == artifact.SBOM, u.manifest.Kind() == artifact.SBOM:
			u.unpack(ctx, file.SaveAs, file.Digest, maxPackedBytes, func(content []byte) error { return u.readSBOM(ctx, content, text) })
		}
	}
}

// isEnveloped reports whether files of a type are or hold in-toto statements.
func isEnveloped(mediaType string) bool {
	return slices.ContainsFunc([]string{"dev.sigstore.bundle", "dsse.envelope", "in-toto"}, func(name string) bool {
		return strings.HasPrefix(mediaType, "application/vnd."+name)
	})
}

// readAttestation reads an in-toto statement, which may be in a DSSE envelope, and that in a Sigstore bundle.
func (a *Artifact) readAttestation(ctx context.Context, file *ArtifactFile, content []byte, text string) error {
	var outer struct {
		envelopeJSON
		Bundled envelopeJSON `json:"dsseEnvelope"`
	}
	if err := json.Unmarshal(content, &outer); err != nil {
		return err
	}
	if payload := slices.Concat(outer.Payload, outer.Bundled.Payload); len(payload) > 0 {
		content = payload
	}
	var statement struct {
		PredicateType string          `json:"predicateType"`
		Predicate     json.RawMessage `json:"predicate"`
	}
	if err := json.Unmarshal(content, &statement); err != nil {
		return err
	}
	switch artifact.KindOfPredicate(statement.PredicateType) {
	case artifact.SBOM:
		return a.readSBOM(ctx, unwrapped(statement.Predicate), text)
	case artifact.Attestation:
		var cut bool
		if file.Says, cut = indent(statement.Predicate); cut {
			a.Problems = append(a.Problems, fmt.Sprintf("only the first %d bytes of what %s says are shown: download it for the rest", maxPredicateBytes, file.SaveAs))
		}
	default:
	}
	return nil
}

// unwrapped returns the SBOM in a predicate. cosign 1 puts it into an object of its own, and all releases quote one that is not JSON.
func unwrapped(predicate []byte) []byte {
	var wrapper struct{ Data json.RawMessage }
	if json.Unmarshal(predicate, &wrapper) == nil && wrapper.Data != nil {
		predicate = wrapper.Data
	}
	var quoted string
	if bytes.HasPrefix(predicate, []byte(`"`)) && json.Unmarshal(predicate, &quoted) == nil {
		return []byte(quoted)
	}
	return predicate
}

// indent returns JSON as people read it, or only its beginning as it is if it is long. Indentation grows with the square of the depth,
// so what has many brackets for that stays as it is, too.
func indent(value []byte) (text string, cut bool) {
	if len(value) > maxPredicateBytes {
		return strings.ToValidUTF8(string(value[:maxPredicateBytes]), ""), true
	}
	var indented bytes.Buffer
	if bytes.Count(value, []byte("["))+bytes.Count(value, []byte("{")) > 256 || json.Indent(&indented, value, "", "  ") != nil || indented.Len() > 4*maxPredicateBytes {
		return string(value), false
	}
	return indented.String(), false
}

// readSBOM adds the packages of an SBOM that have a text. One that can't be read to its end adds none.
func (a *Artifact) readSBOM(ctx context.Context, content []byte, text string) error {
	listed := ArtifactSBOM{Packages: []ArtifactPackage{}}
	if a.SBOM != nil {
		listed = *a.SBOM
		listed.Packages = slices.Clone(listed.Packages)
	}
	keepFirst := func() {
		slices.SortFunc(listed.Packages, func(a, b ArtifactPackage) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version), cmp.Compare(a.URL, b.URL))
		})
		listed.Packages = listed.Packages[:min(len(listed.Packages), maxPackages)]
	}
	text = strings.ToLower(text)
	format, err := sbom.Read(ctx, content, func(p sbom.Package) {
		if listed.Total++; !strings.Contains(strings.ToLower(p.Name), text) && !strings.Contains(strings.ToLower(p.URL), text) {
			return
		}
		listed.Matching++
		if listed.Packages = append(listed.Packages, ArtifactPackage(p)); len(listed.Packages) >= 4*maxPackages {
			keepFirst()
		}
	})
	if err != nil {
		return err
	}
	keepFirst()
	listed.Format, a.SBOM = cmp.Or(listed.Format, format), &listed
	return nil
}

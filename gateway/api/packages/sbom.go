package packages

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/package-url/packageurl-go"

	"github.com/atollregistry/atoll/gateway/api"
)

// object is a part of an SBOM.
type object = map[string]any

type sbomAnswer struct {
	ContentType string `header:"Content-Type"`
	Disposition string `header:"Content-Disposition"`
	Body        []byte
}

// GetSBOMInput is the input of GetSBOM.
type GetSBOMInput struct {
	OfPlatform
	Format string `query:"format" required:"true" enum:"spdx,cyclonedx"`
}

func (r *routes) sbom(ctx context.Context, in *GetSBOMInput) (*sbomAnswer, error) {
	listing, err := r.list(ctx, &in.OfPlatform)
	if err != nil {
		return nil, err
	}
	// An SBOM outlives its answer, so there is none that would be better a moment later, or that has nothing to say.
	switch {
	case slices.ContainsFunc(listing.Layers, func(l Layer) bool { return l.State == Waiting }):
		return nil, &api.Error{Status: http.StatusConflict, Code: "waiting", Message: "some of the image's layers have not been read yet: try again later"}
	case listing.State == NotExamined && len(listing.Packages) == 0:
		return nil, &api.Error{Status: http.StatusConflict, Code: "not_examined", Message: "the image is not examined: " + listing.Reason}
	}
	document := sbom{Contents: &listing.Contents, release: r.release, id: uuid.New().String(), created: time.Now().UTC().Format(time.RFC3339)}
	content, mediaType, extension := document.spdx, "application/spdx+json", "spdx.json"
	if in.Format == "cyclonedx" {
		content, mediaType, extension = document.cycloneDX, "application/vnd.cyclonedx+json", "cdx.json"
	}
	body, err := json.Marshal(content())
	return &sbomAnswer{mediaType, fmt.Sprintf(`attachment; filename="%s.%s"`, path.Base(in.Repository), extension), body}, err
}

// sbom is what both formats are made from.
type sbom struct {
	*Contents
	release, id, created string
}

func (s sbom) imageURL() string {
	return packageurl.NewPackageURL(packageurl.TypeOCI, "", path.Base(s.Repository), s.Digest, nil, "").ToString()
}

// gaps says what the SBOM may lack.
func (s sbom) gaps() (gaps []string) {
	for _, layer := range s.Layers {
		if layer.State != Examined {
			gaps = append(gaps, fmt.Sprintf("Layer %s is not examined: %s.", layer.Digest, layer.Reason))
		}
	}
	for _, file := range s.Unread {
		gaps = append(gaps, fmt.Sprintf("%s was not read: %s.", file.Path, file.Reason))
	}
	if files := s.Unidentified; len(files) > 0 {
		gaps = append(gaps, fmt.Sprintf("Programs or archives were not identified (%d, such as %s).", len(files), files[0].Path))
	}
	return gaps
}

func (s sbom) spdx() object {
	const image, unknown = "SPDXRef-Image", "NOASSERTION"
	references := func(url string) []object {
		return []object{{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": url}}
	}
	listed := []object{{
		"SPDXID": image, "name": s.Repository, "versionInfo": s.Digest, "primaryPackagePurpose": "CONTAINER", "externalRefs": references(s.imageURL()),
		"downloadLocation": unknown, "filesAnalyzed": false,
	}}
	relationships := []object{{"spdxElementId": "SPDXRef-DOCUMENT", "relationshipType": "DESCRIBES", "relatedSpdxElement": image}}
	add := func(id string, p object) {
		p["SPDXID"], p["downloadLocation"], p["filesAnalyzed"] = id, unknown, false
		listed = append(listed, p)
		relationships = append(relationships, object{"spdxElementId": image, "relationshipType": "CONTAINS", "relatedSpdxElement": id})
	}
	if s.System != nil {
		add("SPDXRef-OperatingSystem", object{"name": s.System.ID, "versionInfo": s.System.VersionID, "primaryPackagePurpose": "OPERATING_SYSTEM"})
	}
	for i, p := range s.Packages {
		entry := object{"name": p.Name, "versionInfo": p.FullVersion(), "externalRefs": references(p.URL(s.System)), "sourceInfo": "found in " + p.Path + ", layer " + p.Layer}
		if p.License != "" { // What packages declare need not be an expression of SPDX.
			entry["licenseComments"] = "The package declares: " + p.License
		}
		add(fmt.Sprint("SPDXRef-Package-", i+1), entry)
	}
	document := object{
		"spdxVersion": "SPDX-2.3", "dataLicense": "CC0-1.0", "SPDXID": "SPDXRef-DOCUMENT", "name": s.Repository + "@" + s.Digest, "documentNamespace": "urn:uuid:" + s.id,
		"creationInfo": object{"created": s.created, "creators": []string{"Tool: atoll-" + s.release}}, "packages": listed, "relationships": relationships,
	}
	if gaps := s.gaps(); len(gaps) > 0 {
		document["comment"] = "This SBOM is incomplete. " + strings.Join(gaps, " ")
	}
	return document
}

func (s sbom) cycloneDX() object {
	const image = "image"
	property := func(name, value string) object { return object{"name": "atoll:" + name, "value": value} }
	components := []object{}
	if s.System != nil {
		components = append(components, object{"bom-ref": "system", "type": "operating-system", "name": s.System.ID, "version": s.System.VersionID})
	}
	for i, p := range s.Packages {
		properties := []object{property("path", p.Path), property("layer", p.Layer)}
		if p.Owner != "" {
			properties = append(properties, property("owner", p.Owner))
		}
		component := object{"bom-ref": fmt.Sprint("package-", i+1), "type": "library", "name": p.Name, "version": p.FullVersion(), "purl": p.URL(s.System), "properties": properties}
		if group, artifact, found := strings.Cut(p.Name, ":"); found && p.Type == Maven {
			component["group"], component["name"] = group, artifact
		}
		if p.License != "" {
			component["licenses"] = []object{{"license": object{"name": p.License}}}
		}
		components = append(components, component)
	}
	about := object{
		"timestamp": s.created, "tools": object{"components": []object{{"type": "application", "name": "atoll", "version": s.release}}},
		"component": object{"bom-ref": image, "type": "container", "name": s.Repository, "version": s.Digest, "purl": s.imageURL()},
	}
	document := object{"bomFormat": "CycloneDX", "specVersion": "1.6", "serialNumber": "urn:uuid:" + s.id, "version": 1, "metadata": about, "components": components}
	if gaps := s.gaps(); len(gaps) > 0 {
		about["properties"] = []object{property("incomplete", strings.Join(gaps, " "))}
		document["compositions"] = []object{{"aggregate": "incomplete", "assemblies": []string{image}}}
	}
	return document
}

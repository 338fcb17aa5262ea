// Package sbom lists the packages that an SBOM names: SPDX as JSON or tags, CycloneDX as JSON or XML, and Syft's JSON, each also as the
// predicate of an in-toto statement. Anybody who may push has written the SBOM, so packages are handed over one by one, and nothing grows with
// their number.
package sbom

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/package-url/packageurl-go"

	"github.com/atollregistry/atoll/consensus/util/brief"
)

// Package is one that an SBOM names.
type Package struct {
	Name, Version, License string
	// URL is its package URL.
	URL string
}

const (
	// maxDepth is how deep packages may be inside others.
	maxDepth = 32
	// maxField is how many bytes of a name or another field are kept.
	maxField = 300
	// maxURLBytes is the length of the longest package URL that is parsed.
	maxURLBytes = 2048
)

// namespaceSeparators has the beginnings of the package URLs whose namespace is a part of the name.
var namespaceSeparators = map[string]string{"pkg:npm/": "/", "pkg:composer/": "/", "pkg:maven/": ":"}

var (
	errNoSBOM  = errors.New("it is neither SPDX nor CycloneDX")
	errTooDeep = fmt.Errorf("its parts are nested more than %d deep", maxDepth)
)

// reader reads one SBOM.
type reader struct {
	ctx    context.Context
	found  func(Package)
	format string
}

// Read calls found for each package, and returns the SBOM's format, such as "SPDX 2.3". It stops when ctx ends.
func Read(ctx context.Context, content []byte, found func(Package)) (format string, err error) {
	r := &reader{ctx: ctx, found: found}
	switch content = bytes.TrimLeft(content, "\ufeff \t\r\n"); {
	case bytes.HasPrefix(content, []byte("{")):
		err = r.readJSON(content)
	case bytes.HasPrefix(content, []byte("<")):
		err = r.readXML(content)
	default:
		err = r.readTags(content)
	}
	if err == nil && r.format == "" {
		err = errNoSBOM
	}
	return clip(r.format), err
}

func (r *reader) add(p Package) {
	if p.License == "NOASSERTION" {
		p.License = ""
	}
	if p.Name != "" {
		r.found(Package{clip(p.fullName()), clip(p.Version), clip(p.License), clip(p.URL)})
	}
}

// fullName returns the name by which a package's ecosystem knows it. CycloneDX leaves npm's scope, Composer's vendor and Maven's group
// out of names.
func (p *Package) fullName() string {
	for kind, separator := range namespaceSeparators {
		if !strings.HasPrefix(p.URL, kind) || len(p.URL) > maxURLBytes {
			continue
		}
		if url, err := packageurl.FromString(p.URL); err == nil && url.Namespace != "" && url.Name == p.Name {
			return url.Namespace + separator + p.Name
		}
	}
	return p.Name
}

func clip(text string) string {
	return brief.Text(text, maxField, "…")
}

// addLicense adds a license to those that a package has.
func (p *Package) addLicense(license string) {
	switch {
	case license == "", license == "NOASSERTION", license == p.License, len(p.License) > maxField:
	case p.License == "":
		p.License = license
	default:
		p.License += ", " + license
	}
}

// readTags reads SPDX in lines of TAG: VALUE.
func (r *reader) readTags(content []byte) error {
	var p Package
	for line := range bytes.Lines(content) {
		if err := r.ctx.Err(); err != nil {
			return err
		}
		tag, value, _ := strings.Cut(string(line), ":")
		switch value = strings.TrimSpace(value); tag {
		case "SPDXVersion":
			r.format = strings.Replace(value, "-", " ", 1)
		case "PackageName":
			r.add(p)
			p = Package{Name: value}
		case "PackageVersion":
			p.Version = value
		case "PackageLicenseDeclared", "PackageLicenseConcluded":
			p.addLicense(value)
		case "ExternalRef":
			_, url, _ := strings.Cut(value, " purl ")
			p.URL = cmp.Or(p.URL, url)
		}
	}
	r.add(p)
	return nil
}

// readXML reads CycloneDX. A component counts if it is listed below bom, and not in its metadata.
func (r *reader) readXML(content []byte) error {
	decoder := xml.NewDecoder(bytes.NewReader(content))
	var path []string
	var open []Package
	inComponent := func() bool { return len(path) > 2 && path[1] == "components" && path[len(path)-1] == "component" }
	for r.ctx.Err() == nil {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch token := token.(type) {
		case xml.StartElement:
			if path = append(path, token.Name.Local); len(path) > 2*maxDepth {
				return errTooDeep
			}
			if version, is := strings.CutPrefix(token.Name.Space, "http://cyclonedx.org/schema/bom/"); is && len(path) == 1 {
				r.format = "CycloneDX " + version
			}
			if inComponent() {
				open = append(open, Package{})
			}
		case xml.CharData:
			if len(open) > 0 {
				open[len(open)-1].setXML(path[len(path)-2]+"/"+path[len(path)-1], strings.TrimSpace(string(token)))
			}
		case xml.EndElement:
			if inComponent() {
				r.add(open[len(open)-1])
				open = open[:len(open)-1]
			}
			path = path[:len(path)-1]
		}
	}
	return r.ctx.Err()
}

func (p *Package) setXML(element, text string) {
	switch element {
	case "component/name":
		p.Name = cmp.Or(p.Name, text)
	case "component/version":
		p.Version = cmp.Or(p.Version, text)
	case "component/purl":
		p.URL = cmp.Or(p.URL, text)
	case "license/id", "license/name", "licenses/expression":
		p.addLicense(text)
	}
}

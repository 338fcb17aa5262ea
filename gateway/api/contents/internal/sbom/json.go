package sbom

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strings"
)

// jsonReader walks through an SBOM in JSON. The formats have few keys in common, so it need not know which one it reads.
type jsonReader struct {
	*reader
	decoder *jsontext.Decoder
	depth   int
}

func (r *reader) readJSON(content []byte) error {
	// An SBOM is only shown, so what its tool got wrong in one text does not hide the rest.
	decoder := jsontext.NewDecoder(bytes.NewBuffer(content), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	j := &jsonReader{reader: r, decoder: decoder}
	var name, version string
	var document func(key string) error
	document = func(key string) error {
		switch key {
		case "predicate":
			return j.object(document)
		case "packages", "components":
			return j.array(j.readPackage)
		case "artifacts":
			name = "Syft"
			return j.array(j.readPackage)
		case "spdxVersion", "bomFormat":
			return j.text(&name)
		case "specVersion":
			return j.text(&version)
		}
		return j.skip()
	}
	err := j.object(document)
	if name != "" {
		r.format = strings.TrimSpace(strings.Replace(name, "SPDX-", "SPDX ", 1) + " " + version)
	}
	if syntax, is := errors.AsType[*jsontext.SyntacticError](err); is { // Its own text begins with the name of Go's package.
		return fmt.Errorf("its JSON is damaged after %d bytes: %w", syntax.ByteOffset, syntax.Err)
	}
	return err
}

func (j *jsonReader) readPackage() error {
	var p Package
	var kind string
	err := j.object(func(key string) error {
		switch key {
		case "name":
			return j.text(&p.Name)
		case "version", "versionInfo":
			return j.text(&p.Version)
		case "purl":
			return j.text(&p.URL)
		case "type":
			return j.text(&kind)
		case "licenseDeclared", "licenseConcluded":
			return j.readLicense(&p)
		case "licenses":
			return j.array(func() error { return j.readLicense(&p) })
		case "externalRefs":
			return j.array(func() error { return j.readReference(&p) })
		case "components":
			return j.array(j.readPackage)
		}
		return j.skip()
	})
	if err == nil && kind != "file" { // CycloneDX lists files among the packages.
		j.add(p)
	}
	return err
}

// readLicense reads a text, or an object of CycloneDX or Syft.
func (j *jsonReader) readLicense(p *Package) error {
	raw, err := j.decoder.ReadValue()
	if err != nil {
		return err
	}
	var text string
	var said struct {
		Expression, Value string
		License           struct{ ID, Name string }
	}
	if json.Unmarshal(raw, &text) != nil {
		_ = json.Unmarshal(raw, &said) // What has another form names no license.
	}
	for _, license := range []string{text, said.Expression, said.Value, said.License.ID, said.License.Name} {
		p.addLicense(license)
	}
	return nil
}

func (j *jsonReader) readReference(p *Package) error {
	var reference struct{ ReferenceType, ReferenceLocator string }
	raw, err := j.decoder.ReadValue()
	_ = json.Unmarshal(raw, &reference) // What has another form is no reference.
	if reference.ReferenceType == "purl" && p.URL == "" {
		p.URL = reference.ReferenceLocator
	}
	return err
}

// text reads a string, and passes over any other value.
func (j *jsonReader) text(into *string) error {
	if j.decoder.PeekKind() != jsontext.KindString {
		return j.skip()
	}
	token, err := j.decoder.ReadToken()
	*into = token.String()
	return err
}

func (j *jsonReader) skip() error {
	_, err := j.decoder.ReadValue()
	return err
}

// object has read take the value of each key.
func (j *jsonReader) object(read func(key string) error) error {
	return j.within(jsontext.KindBeginObject, jsontext.KindEndObject, func() error {
		key, err := j.decoder.ReadToken()
		if err != nil {
			return err
		}
		return read(key.String())
	})
}

// array has read take each element.
func (j *jsonReader) array(read func() error) error {
	return j.within(jsontext.KindBeginArray, jsontext.KindEndArray, read)
}

// within calls read until an object or an array ends. A plain value in its place, such as null, counts as an empty one.
func (j *jsonReader) within(opening, closing jsontext.Kind, read func() error) error {
	token, err := j.decoder.ReadToken()
	if err != nil || token.Kind() != jsontext.KindBeginObject && token.Kind() != jsontext.KindBeginArray {
		return err
	}
	if token.Kind() != opening {
		return errNoSBOM
	}
	if j.depth++; j.depth > 2*maxDepth {
		return errTooDeep
	}
	for j.decoder.PeekKind() != closing {
		if err := j.ctx.Err(); err != nil {
			return err
		}
		if err := read(); err != nil {
			return err
		}
	}
	j.depth--
	_, err = j.decoder.ReadToken()
	return err
}

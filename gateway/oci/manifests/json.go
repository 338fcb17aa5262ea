package manifests

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// Limits on a manifest's JSON.
const (
	// MaxDepth is the deepest nesting. Current manifests need 5.
	MaxDepth = 64
	// MaxTokens is the number of names, values and brackets. The most descriptors, with ten annotations each, need
	// 130,000.
	MaxTokens = 1 << 19
)

// loneSurrogates lets an escape like \ud800 stand for U+FFFD, as it does for clients. The option would also let invalid
// bytes pass, so checkText looks for those itself.
var loneSurrogates = jsontext.AllowInvalidUTF8(true)

// decodeManifest parses a manifest's JSON. Parsers differ in which of two duplicate names counts, in matching names
// regardless of case, and in handling invalid UTF-8: whatever they could read differently is refused.
func decodeManifest(content []byte) (*parsedManifest, error) {
	if err := checkText(content); err != nil {
		return nil, err
	}
	m := &parsedManifest{}
	if err := json.Unmarshal(content, m, loneSurrogates); err != nil {
		return nil, explain(err)
	}
	err := m.Others.checkCase(
		"schemaVersion", "mediaType", "artifactType", "config", "layers", "manifests", "fsLayers", "subject", "annotations")
	return m, err
}

// checkText refuses a text that is no object of JSON, or is beyond the limits. They bound the memory for decoding it.
func checkText(content []byte) error {
	if !utf8.Valid(content) {
		return errors.New("not valid UTF-8")
	}
	decoder := jsontext.NewDecoder(bytes.NewBuffer(content), loneSurrogates)
	isObject := decoder.PeekKind() == jsontext.KindBeginObject
	for range MaxTokens {
		wasTooDeep := decoder.StackDepth() > MaxDepth
		if _, err := decoder.ReadToken(); err != nil {
			return explain(err)
		}
		if wasTooDeep && decoder.StackDepth() > MaxDepth { // An empty array or object nests nothing.
			return fmt.Errorf("nested deeper than %d", MaxDepth)
		}
		if decoder.StackDepth() == 0 {
			if _, err := decoder.ReadToken(); !errors.Is(err, io.EOF) {
				return errNoJSON
			}
			if !isObject {
				return errNoObject
			}
			return nil
		}
	}
	return fmt.Errorf("more than %d names, values and brackets", MaxTokens)
}

// fault is what is wrong with a value, in words for the client. explain adds where the value is.
type fault string

func (f fault) Error() string { return string(f) }

const (
	errNoJSON   fault = "not valid JSON"
	errNoObject fault = "not an object"
)

// explain words an error of the decoder. The library's own texts name Go's types, and change with its versions.
func explain(err error) error {
	if syntax, is := errors.AsType[*jsontext.SyntacticError](err); is && errors.Is(err, jsontext.ErrDuplicateName) {
		return faultAt(syntax.JSONPointer.Parent(), fmt.Errorf("duplicate field %q", clip(syntax.JSONPointer.LastToken())))
	}
	mistyped, is := errors.AsType[*json.SemanticError](err)
	if !is {
		return errNoJSON
	}
	problem, isOwn := errors.AsType[fault](err)
	switch kind := mistyped.GoType.Kind(); {
	case isOwn:
	case kind == reflect.String:
		problem = "not a string"
	case kind == reflect.Int64 && mistyped.JSONKind == jsontext.KindNumber: // Parsers disagree about 2.0 and 1e3.
		problem = "not an integer"
	case kind == reflect.Int64:
		problem = "not a number"
	case kind == reflect.Slice:
		problem = "not an array"
	default:
		problem = errNoObject
	}
	return faultAt(mistyped.JSONPointer, problem)
}

// faultAt puts a path like layers.0.size before a problem.
func faultAt(place jsontext.Pointer, problem error) error {
	var path []string
	for name := range place.Tokens() {
		path = append(path, clip(name))
	}
	if len(path) == 0 {
		return problem
	}
	return fmt.Errorf("%s: %w", strings.Join(path, "."), problem)
}

// otherFields are the fields of an object that the registry does not need.
type otherFields map[string]jsontext.Value

// checkCase refuses a name that differs from a known one only by case: Go's encoding/json, and so most clients, treat
// them as equal.
func (o otherFields) checkCase(known ...string) error {
	for name := range o {
		for _, field := range known {
			if strings.EqualFold(name, field) {
				return fault(fmt.Sprintf("field %q must be written %q", name, field))
			}
		}
	}
	return nil
}

// parsedType is a media type.
type parsedType string

// UnmarshalJSONFrom bounds its length.
func (t *parsedType) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	if err := json.UnmarshalDecode(decoder, (*string)(t)); err != nil {
		return err
	}
	if len(*t) > MaxMediaTypeBytes {
		return fault(fmt.Sprintf("longer than %d bytes", MaxMediaTypeBytes))
	}
	return nil
}

// parsedList is the list of an index.
type parsedList struct {
	// named says that the field is there, if only with null.
	named   bool
	entries []parsedDescriptor
}

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (l *parsedList) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	l.named = true
	return json.UnmarshalDecode(decoder, &l.entries)
}

// UnmarshalJSONFrom checks a descriptor at once, so that a list of thousands of empty ones ends at its first. Old tools
// omit type and size, and clients pull by the digest.
func (d *parsedDescriptor) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	var fields *struct {
		MediaType parsedType  `json:"mediaType"`
		Digest    string      `json:"digest"`
		Size      int64       `json:"size"`
		URLs      []string    `json:"urls"`
		Others    otherFields `json:",embed"`
	}
	if err := json.UnmarshalDecode(decoder, &fields); err != nil {
		return err
	}
	if fields == nil {
		return errNoObject
	}
	if err := fields.Others.checkCase("mediaType", "digest", "size", "urls"); err != nil {
		return err
	}
	if _, _, ok := reference.SplitDigest(fields.Digest); !ok {
		return fault("digest is not a sha256 or sha512 digest")
	}
	if fields.Size < 0 {
		return fault("size is negative")
	}
	*d = parsedDescriptor{mediaType: string(fields.MediaType), digest: fields.Digest, size: fields.Size, external: len(fields.URLs) > 0}
	return nil
}

// clip shortens a name for an error message.
func clip(name string) string {
	const longest = 64
	return brief.Text(name, longest, "...")
}

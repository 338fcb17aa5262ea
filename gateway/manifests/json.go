package manifests

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/atollregistry/atoll/consensus/brief"
	"github.com/atollregistry/atoll/gateway/reference"
)

// Limits on a manifest's JSON.
const (
	// MaxDepth is the deepest nesting. Current manifests need 5.
	MaxDepth = 64
	// MaxTokens is the number of names, values and brackets. The most descriptors, with ten annotations each, need
	// 130,000.
	MaxTokens = 1 << 19
)

// decodeManifest parses a manifest's JSON more strictly than encoding/json. Parsers differ in which of two duplicate
// names counts, in matching names regardless of case, and in handling invalid UTF-8: whatever they could read
// differently is refused.
func decodeManifest(content []byte) (*parsedManifest, error) {
	if !utf8.Valid(content) {
		return nil, errors.New("not valid UTF-8")
	}
	// The decoder below returns tokens without checking that they form one JSON value.
	if !json.Valid(content) {
		return nil, errors.New("not valid JSON")
	}
	s := &scanner{decoder: json.NewDecoder(bytes.NewReader(content))}
	s.decoder.UseNumber()
	m := &parsedManifest{fields: make(map[string]struct{})}
	err := s.object(m.fields, map[string]func() error{
		"schemaVersion": func() error { return s.integer(&m.schemaVersion) },
		"mediaType":     func() error { return s.mediaType(&m.mediaType) },
		"artifactType":  func() error { return s.mediaType(&m.artifactType) },
		"config":        func() error { return s.optionalDescriptor(&m.config) },
		"layers":        func() error { return s.descriptors(&m.layers) },
		"manifests":     func() error { return s.descriptors(&m.manifests) },
		"fsLayers":      func() error { return s.anything(&m.fsLayers) },
		"subject":       func() error { return s.optionalDescriptor(&m.subject) },
		"annotations":   func() error { return s.strings(&m.annotations) },
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

// scanner reads JSON token by token. It keeps the path for error messages.
type scanner struct {
	tokens  int
	decoder *json.Decoder
	path    []string
}

func (s *scanner) fail(problem string) error {
	if len(s.path) == 0 {
		return errors.New(problem)
	}
	return fmt.Errorf("%s: %s", strings.Join(s.path, "."), problem)
}

// token returns the next token. Names are kept to find duplicates, so their number must be limited.
func (s *scanner) token() (json.Token, error) {
	if s.tokens++; s.tokens > MaxTokens {
		return nil, s.fail(fmt.Sprintf("more than %d names, values and brackets", MaxTokens))
	}
	token, err := s.decoder.Token()
	if err != nil {
		return nil, s.fail(err.Error())
	}
	return token, nil
}

// within runs read with a name appended to the path.
func (s *scanner) within(name string, read func() error) error {
	if len(s.path) >= MaxDepth {
		return fmt.Errorf("nested deeper than %d", MaxDepth)
	}
	s.path = append(s.path, name)
	defer func() { s.path = s.path[:len(s.path)-1] }()
	return read()
}

// object reads an object: known fields by their functions, others are skipped. All names are added to seen.
func (s *scanner) object(seen map[string]struct{}, known map[string]func() error) error {
	token, err := s.token()
	if err != nil {
		return err
	}
	if token != json.Delim('{') {
		return s.fail("not an object")
	}
	return s.members(seen, known)
}

// members reads what follows an object's opening brace.
func (s *scanner) members(seen map[string]struct{}, known map[string]func() error) error {
	for {
		token, err := s.token()
		if err != nil {
			return err
		}
		if token == json.Delim('}') {
			return nil
		}
		name, _ := token.(string) // valid JSON has nothing else here
		if _, twice := seen[name]; twice {
			return s.fail(fmt.Sprintf("duplicate field %q", clip(name)))
		}
		seen[name] = struct{}{}
		read, found := known[name]
		if !found {
			if err := s.checkCase(name, known); err != nil {
				return err
			}
			read = s.skip
		}
		if err := s.within(clip(name), read); err != nil {
			return err
		}
	}
}

// checkCase refuses a name that differs from a known one only by case: Go's encoding/json, and so most clients, treat
// them as equal.
func (s *scanner) checkCase(name string, known map[string]func() error) error {
	for field := range known {
		if strings.EqualFold(name, field) {
			return s.fail(fmt.Sprintf("field %q must be written %q", clip(name), field))
		}
	}
	return nil
}

// skip reads and discards any value, but validates it like the others.
func (s *scanner) skip() error {
	var there bool
	return s.anything(&there)
}

// anything is skip, and reports whether there is a value; null is none.
func (s *scanner) anything(there *bool) error {
	token, err := s.token()
	if err != nil {
		return err
	}
	*there = token != nil
	switch token {
	case json.Delim('{'):
		return s.members(make(map[string]struct{}), nil)
	case json.Delim('['):
		return s.elements(s.skip)
	}
	return nil
}

// elements reads what follows an array's opening bracket, each element with read.
func (s *scanner) elements(read func() error) error {
	for i := 0; s.decoder.More(); i++ {
		if err := s.within(strconv.Itoa(i), read); err != nil {
			return err
		}
	}
	_, err := s.token() // the closing bracket
	return err
}

// text reads a string; null counts as empty.
func (s *scanner) text(into *string) error {
	token, err := s.token()
	if err != nil {
		return err
	}
	switch value := token.(type) {
	case string:
		*into = value
	case nil:
	default:
		return s.fail("not a string")
	}
	return nil
}

func (s *scanner) mediaType(into *string) error {
	if err := s.text(into); err != nil {
		return err
	}
	if len(*into) > MaxMediaTypeBytes {
		return s.fail(fmt.Sprintf("longer than %d bytes", MaxMediaTypeBytes))
	}
	return nil
}

// integer reads an integer; null counts as 0.
func (s *scanner) integer(into *int64) error {
	token, err := s.token()
	if err != nil || token == nil {
		return err
	}
	number, ok := token.(json.Number)
	if !ok {
		return s.fail("not a number")
	}
	// Not a float: parsers disagree about 2.0 and 1e3.
	*into, err = strconv.ParseInt(number.String(), 10, 64)
	if err != nil {
		return s.fail("not an integer")
	}
	return nil
}

// strings reads an object of strings; null counts as none, and within it as the empty string.
func (s *scanner) strings(into *map[string]string) error {
	token, err := s.token()
	if err != nil || token == nil {
		return err
	}
	if token != json.Delim('{') {
		return s.fail("not an object")
	}
	*into = make(map[string]string)
	for s.decoder.More() {
		token, err := s.token()
		if err != nil {
			return err
		}
		name, _ := token.(string) // valid JSON has nothing else here
		if _, twice := (*into)[name]; twice {
			return s.fail(fmt.Sprintf("duplicate field %q", clip(name)))
		}
		token, err = s.token()
		if err != nil {
			return err
		}
		value, ok := token.(string)
		if !ok && token != nil {
			return s.fail(fmt.Sprintf("%q is not a string", clip(name)))
		}
		(*into)[name] = value
	}
	_, err = s.token() // the closing brace
	return err
}

// descriptors reads an array of descriptors; null counts as empty.
func (s *scanner) descriptors(into *[]parsedDescriptor) error {
	token, err := s.token()
	if err != nil || token == nil {
		return err
	}
	if token != json.Delim('[') {
		return s.fail("not an array")
	}
	*into = []parsedDescriptor{}
	return s.elements(func() error {
		token, err := s.token()
		if err != nil {
			return err
		}
		if token != json.Delim('{') {
			return s.fail("not an object")
		}
		if len(*into) >= MaxReferences {
			return s.fail(fmt.Sprintf("more than %d descriptors", MaxReferences))
		}
		*into = append(*into, parsedDescriptor{})
		return s.descriptor(&(*into)[len(*into)-1])
	})
}

// optionalDescriptor reads a descriptor; null counts as none.
func (s *scanner) optionalDescriptor(into **parsedDescriptor) error {
	token, err := s.token()
	if err != nil || token == nil {
		return err
	}
	if token != json.Delim('{') {
		return s.fail("not an object")
	}
	*into = &parsedDescriptor{}
	return s.descriptor(*into)
}

// descriptor reads what follows a descriptor's opening brace. Old tools omit type and size, and clients pull by the
// digest.
func (s *scanner) descriptor(d *parsedDescriptor) error {
	seen := make(map[string]struct{})
	err := s.members(seen, map[string]func() error{
		"mediaType": func() error { return s.mediaType(&d.mediaType) },
		"digest":    func() error { return s.text(&d.digest) },
		"size":      func() error { return s.integer(&d.size) },
		"urls":      func() error { return s.urls(&d.external) },
	})
	if err != nil {
		return err
	}
	if _, _, ok := reference.SplitDigest(d.digest); !ok {
		return s.fail("digest is not a sha256 or sha512 digest")
	}
	if d.size < 0 {
		return s.fail("size is negative")
	}
	return nil
}

// urls reads an array of strings and reports whether it has any.
func (s *scanner) urls(any *bool) error {
	token, err := s.token()
	if err != nil || token == nil {
		return err
	}
	if token != json.Delim('[') {
		return s.fail("not an array")
	}
	return s.elements(func() error {
		*any = true
		var url string
		return s.text(&url)
	})
}

// clip shortens a name for an error message.
func clip(name string) string {
	const longest = 64
	return brief.Text(name, longest, "...")
}

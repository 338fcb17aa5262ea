// Package input reads values as people write them, in files, variables and flags, and says what is wrong with those that it
// can't read.
package input

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// AsText makes values texts, unless they have an explicit tag.
func AsText(node *yaml.Node) {
	if node.Kind == yaml.ScalarNode && node.Tag != "!!null" && node.Style&yaml.TaggedStyle == 0 {
		node.Tag = "!!str"
	}
	for _, part := range node.Content {
		AsText(part)
	}
}

// Kind is how a setting is written.
type Kind int

// The kinds of values.
const (
	Text Kind = iota + 1
	List
	Bool
	Number
	Bytes
	Duration
	Issuers
	File
	Folders
	Headers
	Keyword
)

var kinds = [...]struct {
	name    string
	parse   func(any) (any, error)
	allowed string
}{
	Text:     {"text", scalar(parseText), "a text"},
	List:     {"list", parseList, "a list of texts"},
	Bool:     {"bool", parseBool, "true or false"},
	Number:   {"number", scalar(parseNumber), "a whole number"},
	Bytes:    {"bytes", scalar(ParseBytes), "a number of bytes, like 1048576, 64MiB or 10GB"},
	Duration: {"duration", scalar(ParseDuration), "a duration, like 500ms, 30s, 12h or 90d"},
	Issuers:  {"issuers", parseIssuers, `a list of issuers, like [{issuer: https://login.example, audience: registry, prefix: "sso:"}]`},
	File:     {"text", scalar(parseFileName), "the name of a file"},
	Folders:  {"list", parseFolders, "a list of folders"},
	Headers:  {"headers", parseHeaders, `a list of headers, like ["Strict-Transport-Security: max-age=31536000"]`},
	Keyword:  {"text", scalar(parseKeyword), "a text"},
}

// String is the kind's name in help.
func (k Kind) String() string { return kinds[k].name }

// Allowed describes valid values, to complete "x is not ...".
func (k Kind) Allowed() string { return kinds[k].allowed }

// Parse converts a value from YAML, the environment or the command line to the setting's type.
func (k Kind) Parse(value any) (any, error) {
	text, isText := value.(string)
	if isText && k != Folders && k != Headers { // Each folder is judged by itself, since its name may have a quote.
		plain, err := Plain(text)
		if err != nil {
			return nil, err
		}
		text, value = plain, plain
	}
	parsed, err := kinds[k].parse(value)
	switch causes := yamltext.Lookalikes(text); {
	case err == nil:
		return parsed, nil
	case len(causes) > 0 && (k == Issuers || k == Headers): // Their texts are YAML.
		return nil, Advice("in its value, " + causes[0].Error())
	case errors.As(err, new(pathError)) || errors.As(err, new(Advice)) || errors.Is(err, textfile.ErrQuoted):
		return nil, err
	case value == nil:
		return nil, fmt.Errorf("no value: expected %s", k.Allowed())
	case isText:
		return nil, fmt.Errorf("%q is not %s", text, k.Allowed())
	}
	return nil, fmt.Errorf("%v is not %s", value, k.Allowed())
}

// Format writes a default value in a form that Parse reads.
func (k Kind) Format(value any) string {
	if k != Bytes {
		return fmt.Sprint(value)
	}
	switch size := value.(type) {
	case int64:
		return FormatBytes(uint64(size))
	case uint64:
		return FormatBytes(size)
	}
	return fmt.Sprint(value)
}

// errValue stands for any unfit value: Parse describes it.
var errValue = errors.New("value does not fit")

// scalar has a parser of texts also accept what YAML has read as a whole number.
func scalar[T any](parse func(string) (T, error)) func(any) (any, error) {
	return func(value any) (any, error) {
		switch value.(type) {
		case string, int:
			return parse(fmt.Sprint(value))
		}
		return nil, errValue
	}
}

func parseText(text string) (string, error) { return text, nil }

func parseKeyword(text string) (string, error) { return yamltext.Keyword(text), nil }

func parseNumber(text string) (int, error) { return strconv.Atoi(strings.TrimSpace(text)) }

// parseList accepts a YAML list, or texts separated by commas.
func parseList(value any) (any, error) {
	var parts []any
	switch value := value.(type) {
	case string:
		for part := range strings.SplitSeq(value, ",") {
			if part = strings.TrimSpace(part); part != "" {
				parts = append(parts, part)
			}
		}
	case []any:
		parts = value
	default:
		return nil, errValue
	}
	list := []string{}
	for _, part := range parts {
		text, isText := part.(string)
		if !isText {
			return nil, errValue
		}
		plain, err := Plain(text)
		if err != nil {
			return nil, err
		}
		list = append(list, plain)
	}
	return list, nil
}

func parseBool(value any) (any, error) {
	parsed, ok := yamltext.Bool(fmt.Sprint(value))
	if !ok {
		return nil, errValue
	}
	return parsed, nil
}

// parseIssuers accepts a YAML list of maps, or a text with one in YAML or JSON.
func parseIssuers(value any) (any, error) {
	if text, ok := value.(string); ok {
		written, err := yamltext.Document(text)
		if err != nil || written == nil {
			return nil, errValue
		}
		AsText(written)
		if err := written.Decode(&value); err != nil {
			return nil, errValue
		}
	}
	list, ok := value.([]any)
	if !ok {
		return nil, errValue
	}
	for _, entry := range list {
		fields, ok := entry.(map[string]any)
		if !ok {
			return nil, errValue
		}
		for key, field := range fields {
			known := []string{"issuer", "audience", "username-claim", "groups-claim", "required-claim", "prefix", "ca", "client-id", "client-secret-file", "scopes", "name"}
			if !slices.Contains(known, key) {
				return nil, Advice(Unknown("key", key, known).Error())
			}
			if scopes, err := parseList(field); key == "scopes" && err == nil {
				field = strings.Join(scopes.([]string), " ")
				fields[key] = field
			}
			if _, text := field.(string); !text {
				return nil, errValue
			}
		}
	}
	return list, nil
}

// parseHeaders accepts a YAML list of texts. Without quotes, YAML reads each as a map of one name to its value. A single text
// is one header, commas included, or such a list.
func parseHeaders(value any) (any, error) {
	if text, ok := value.(string); ok {
		if !strings.HasPrefix(strings.TrimSpace(text), "[") {
			return []string{text}, nil
		}
		if err := yamltext.Decode(text, &value); err != nil {
			return nil, errValue
		}
	}
	list, ok := value.([]any)
	if !ok {
		return nil, errValue
	}
	headers := []string{}
	for _, entry := range list {
		switch entry := entry.(type) {
		case string:
			headers = append(headers, entry)
		case map[string]any:
			for name, text := range entry {
				headers = append(headers, fmt.Sprintf("%s: %v", name, text))
			}
		default:
			return nil, errValue
		}
	}
	return headers, nil
}

// IsText reports whether a value is taken literally, whatever YAML reads.
func (k Kind) IsText() bool { return k == Text || k == Keyword || k == File || k == Issuers }

func parseFolders(value any) (any, error) {
	list, err := parseList(value)
	if err != nil {
		return nil, err
	}
	for _, path := range list.([]string) {
		if err := CheckPath(path); err != nil {
			return nil, err
		}
	}
	return list, nil
}

package yamltext

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Documents returns the root of each document in a text, up to the first that is not valid YAML.
func Documents(text string) (roots []*yaml.Node, err error) {
	if CountEntries(text) > MaxEntries {
		return nil, ErrTooManyEntries
	}
	if longTagPrefix.MatchString(text) {
		return nil, errors.New("a %TAG directive has a prefix of more than 128 characters: remove it")
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case err == nil:
			if err := checkShape(&document, 0); err != nil {
				return roots, err
			}
			roots = append(roots, document.Content[0])
		case errors.Is(err, io.EOF):
			return roots, nil
		case strings.Contains(err.Error(), "unknown anchor"): // The library quotes it, and it may be a password.
			return roots, errors.New("a text that begins with * needs quotes")
		case strings.Contains(err.Error(), "escape character"):
			return roots, fmt.Errorf(`%w (regular expressions and other texts with a \ need single quotes: 'regex:v\d+')`, err)
		default:
			return roots, err
		}
	}
}

// Document returns the root of the only document in a text that is not empty, or nil.
func Document(text string) (*yaml.Node, error) {
	roots, err := Documents(text)
	roots = slices.DeleteFunc(roots, func(root *yaml.Node) bool { return root.Tag == "!!null" })
	switch {
	case err != nil || len(roots) == 0:
		return nil, err
	case len(roots) > 1:
		return nil, fmt.Errorf("line %d: a second document begins above this line (---), but only one is allowed: "+
			"remove the line ---, and merge duplicate keys", roots[1].Line)
	}
	return roots[0], nil
}

// Decode reads the first document of a text into a value. A key that a struct lacks is an error.
func Decode(text string, into any) error {
	roots, err := Documents(text)
	if len(roots) > 0 {
		decoder := yaml.NewDecoder(strings.NewReader(text)) // Node.Decode would ignore unknown keys.
		decoder.KnownFields(true)
		err = decoder.Decode(into)
	}
	return Explain(text, err)
}

// Keyword returns a value from a fixed set, such as PRIVATE, in the form in which it is compared and stored.
func Keyword(text string) string { return strings.ToLower(strings.TrimSpace(text)) }

// Bool reads true or false in any of their usual spellings.
func Bool(text string) (value, ok bool) {
	switch Keyword(text) {
	case "true", "yes", "y", "on", "1":
		return true, true
	case "false", "no", "n", "off", "0":
		return false, true
	}
	return false, false
}

// Time reads a date after 1970-01-01, which begins at midnight in UTC, or a time of RFC 3339. The error continues a
// sentence that begins with the name of the value.
func Time(text string) (time.Time, error) {
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if reading, err := time.Parse(layout, strings.TrimSpace(text)); err == nil && reading.UnixMilli() > 0 {
			return reading, nil
		}
	}
	return time.Time{}, errors.New("is not a time: write one like 2030-01-31 or 2030-01-31T12:00:00Z")
}

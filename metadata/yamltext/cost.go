package yamltext

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// These bounds keep a text's cost in proportion to its size. Readers repeat a key for all that is below it, and writers indent each
// line by its depth.
const (
	maxKeyBytes = 2048
	maxDepth    = 64
)

// MaxEntries bounds the keys and items of the texts that are read together. The library takes up to 500 bytes for each, before
// anything can be checked.
const MaxEntries = 500_000

// ErrTooManyEntries says that texts have more than MaxEntries.
var ErrTooManyEntries = fmt.Errorf("too many keys and items, or lines: at most %d are read at once", MaxEntries)

// CountEntries returns an upper bound of a text's keys and items without parsing it, or its lines if those are more. Each entry
// needs one of the marks that are counted.
func CountEntries(text string) (entries int) {
	for i := range len(text) {
		switch text[i] {
		case ',', '[', '{', '?':
			entries++
		case ':', '-':
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= utf8.RuneSelf { // YAML has line ends beyond ASCII.
				entries++
			}
		}
	}
	return max(entries, strings.Count(text, "\n"))
}

// longTagPrefix matches a directive with a long prefix, which the library would copy into each value that uses it.
var longTagPrefix = regexp.MustCompile(`%TAG[ \t]+![\w!-]*[ \t]+\S{129}`)

// checkShape refuses what is beyond these bounds. It follows no alias.
func checkShape(node *yaml.Node, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("line %d: lists and mappings are nested more than %d deep: check the brackets and the indentation", node.Line, maxDepth)
	}
	for i, child := range node.Content {
		isKey := node.Kind == yaml.MappingNode && i%2 == 0
		if isKey && len(child.Value) > maxKeyBytes {
			return fmt.Errorf("line %d: a key has more than %d bytes: shorten it", child.Line, maxKeyBytes)
		}
		if err := checkShape(child, depth+1); err != nil {
			return err
		}
	}
	return nil
}

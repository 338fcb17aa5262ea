package yamltext

import (
	"fmt"
	"regexp"

	"go.yaml.in/yaml/v3"
)

// These bounds keep a text's cost in proportion to its size. Readers repeat a key for all that is below it, and writers indent each
// line by its depth.
const (
	maxKeyBytes = 2048
	maxDepth    = 64
)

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

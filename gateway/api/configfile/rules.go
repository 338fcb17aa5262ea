package configfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/metadata/yamltext"
)

// NoRules are the rules of a project that has none.
const NoRules Rules = "{}"

// unnestable matches what has a meaning only at the beginning of a line, and what YAML takes for the end of one.
var unnestable = regexp.MustCompile(`(?m)^(---|\.\.\.|%)|[\r\x{85}\x{2028}\x{2029}\x{feff}]`)

// Block returns the rules as lines that can be indented; empty if they have no key. Their form changes only if it must.
func (r Rules) Block() (string, error) {
	text := strings.ReplaceAll(string(r), "\r\n", "\n")
	root, err := yamltext.Document(text)
	switch {
	case err != nil:
		return "", fmt.Errorf("the rules are not valid YAML: %w", err)
	case root == nil || len(root.Content) == 0:
		return "", nil
	case root.Style&yaml.FlowStyle != 0 || root.Column != 1 || unnestable.MatchString(text):
		return reformat(root)
	}
	return tidy(slices.Collect(strings.Lines(text))), nil
}

// tidy joins lines, without spaces at their ends and without empty lines around them.
func tidy(lines []string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(strings.TrimRight(line, " \t\n") + "\n")
	}
	return strings.Trim(text.String(), "\n") + "\n"
}

// reformat writes a mapping as a block, without comments.
func reformat(root *yaml.Node) (string, error) {
	eachNode(root, func(n *yaml.Node) { n.HeadComment, n.LineComment, n.FootComment = "", "", "" })
	root.Style = 0
	return marshal(root)
}

func eachNode(n *yaml.Node, visit func(*yaml.Node)) {
	visit(n)
	for _, child := range n.Content {
		eachNode(child, visit)
	}
}

// unnest returns the text of the mapping below a key of a file, and for each line of that text the line of the file.
func unnest(file []string, key, mapping *yaml.Node) (text string, lines map[int]int, err error) {
	if mapping.Style&yaml.FlowStyle == 0 {
		text, lines = cutBlock(file[min(key.Line, len(file)):], key.Column, mapping.Column), map[int]int{}
		if root, _ := yamltext.Document(text); root != nil && matchLines(root, mapping, lines) {
			return text, lines, nil
		}
	}
	if text, err = reformat(mapping); err != nil {
		return "", nil, err
	}
	root, err := yamltext.Document(text)
	lines = map[int]int{}
	if root != nil {
		matchLines(root, mapping, lines)
	}
	return text, lines, err
}

// cutBlock returns the first lines, as far as they are below a key, and moves them to the left.
func cutBlock(lines []string, keyColumn, column int) string {
	var block []string
	end := 0
	for _, line := range lines {
		rest := strings.TrimLeft(line, " ")
		depth := len(line) - len(rest)
		if strings.TrimSpace(rest) != "" && depth >= keyColumn {
			end = len(block) + 1
		} else if strings.TrimSpace(rest) != "" && rest[0] != '#' {
			break
		}
		block = append(block, line[min(depth, column-1):])
	}
	return tidy(block[:end])
}

// matchLines reports whether two nodes say the same, and notes for the lines of the first those of the second.
func matchLines(a, b *yaml.Node, lines map[int]int) bool {
	if _, known := lines[a.Line]; !known {
		lines[a.Line] = b.Line
	}
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, func(a, b *yaml.Node) bool { return matchLines(a, b, lines) })
}

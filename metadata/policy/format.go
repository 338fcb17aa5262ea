package policy

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/proto"
)

// Format writes a policy's rules as YAML for Parse. Only the policy's own text has its comments.
func Format(p *proto.Policy) []byte {
	rules, immutable := sequenceNode(0), sequenceNode(0)
	for _, rule := range p.GetRules() {
		node := mappingNode(
			keyRepositories, listNode(rule.GetRepositories()),
			keySubjects, listNode(rule.GetSubjects()),
			keyRights, listNode(rule.GetRights()),
		)
		addValue(node, rule.GetSparePrivate(), keySparePrivate, "true")
		addValue(node, rule.GetOutsideProjects(), keyOutsideProjects, "true")
		rules.Content = append(rules.Content, node)
	}
	for _, tags := range p.GetImmutable() {
		immutable.Content = append(immutable.Content, immutableNode(tags))
	}
	root := mappingNode(keyRules, rules, keyImmutable, immutable)
	addSection(root, keyRetention, p.GetRetention(), retentionNode)
	addSection(root, keyQuotas, p.GetQuotas(), quotaNode)
	addSection(root, keyGates, p.GetGates(), gateNode)
	return marshal(root)
}

func immutableNode(tags *proto.ImmutableTags) *yaml.Node {
	return mappingNode(keyRepositories, listNode(tags.GetRepositories()), keyTags, listNode(tags.GetTags()))
}

func marshal(root *yaml.Node) []byte {
	text, err := yaml.Marshal(root)
	if err != nil {
		panic("marshal plain texts and lists to YAML: " + err.Error())
	}
	return text
}

// mappingNode makes a mapping from keys that are each followed by their *yaml.Node.
func mappingNode(pairs ...any) *yaml.Node {
	node := &yaml.Node{Kind: yaml.MappingNode}
	for i := 0; i+1 < len(pairs); i += 2 {
		node.Content = append(node.Content, textNode(pairs[i].(string), 0), pairs[i+1].(*yaml.Node))
	}
	return node
}

func addNode(mapping *yaml.Node, key string, value *yaml.Node) {
	mapping.Content = append(mapping.Content, textNode(key, 0), value)
}

// addValue adds a value to a mapping, if it is set.
func addValue(mapping *yaml.Node, set bool, key, value string) {
	if set {
		addNode(mapping, key, &yaml.Node{Kind: yaml.ScalarNode, Value: value})
	}
}

// addSection adds a list to a mapping, unless it is empty: the first release would refuse its key.
func addSection[T any](mapping *yaml.Node, key string, entries []T, nodeOf func(T) *yaml.Node) {
	list := sequenceNode(0)
	for _, entry := range entries {
		list.Content = append(list.Content, nodeOf(entry))
	}
	if len(entries) > 0 {
		addNode(mapping, key, list)
	}
}

// oneLine writes a node for people to read.
func oneLine(node *yaml.Node) string {
	var parts []string
	switch node.Kind {
	case yaml.MappingNode:
		for pair := range slices.Chunk(node.Content, 2) {
			parts = append(parts, pair[0].Value+": "+oneLine(pair[1]))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case yaml.SequenceNode:
		for _, entry := range node.Content {
			parts = append(parts, oneLine(entry))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	default:
		return node.Value
	}
}

func sortedNode(texts []string) *yaml.Node { return listNode(slices.Sorted(slices.Values(texts))) }

func sequenceNode(style yaml.Style) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Style: style}
}

func listNode(texts []string) *yaml.Node {
	list := sequenceNode(yaml.FlowStyle)
	for _, text := range texts {
		list.Content = append(list.Content, textNode(text, yaml.DoubleQuotedStyle))
	}
	return list
}

func textNode(text string, style yaml.Style) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Style: style}
}

// Diff describes the changes between two policies: removed rules with a minus, added ones with a plus. It is empty if
// both have the same rules, in whatever order.
func Diff(old, next *proto.Policy) string {
	before, after := describeRules(old), describeRules(next)
	var out strings.Builder
	for _, gone := range linesNotIn(before, after) {
		fmt.Fprintf(&out, "- %s\n", gone)
	}
	for _, come := range linesNotIn(after, before) {
		fmt.Fprintf(&out, "+ %s\n", come)
	}
	return out.String()
}

// describeRules describes each rule in one line, with its lists sorted.
func describeRules(p *proto.Policy) (lines []string) {
	for _, rule := range p.GetRules() {
		line := fmt.Sprintf("%s may %s in %s", joinSorted(rule.GetSubjects()), joinSorted(rule.GetRights()), joinSorted(rule.GetRepositories()))
		if rule.GetOutsideProjects() {
			line += ", except in projects"
		} else if rule.GetSparePrivate() {
			line += ", except in private projects"
		}
		lines = append(lines, line)
	}
	for _, tags := range p.GetImmutable() {
		lines = append(lines, fmt.Sprintf("tags %s are immutable in %s",
			joinSorted(tags.GetTags()), joinSorted(tags.GetRepositories())))
	}
	for _, rule := range p.GetRetention() {
		lines = append(lines, "retention "+oneLine(retentionNode(rule)))
	}
	for _, quota := range p.GetQuotas() {
		lines = append(lines, "quota "+oneLine(quotaNode(quota)))
	}
	for _, gate := range p.GetGates() {
		lines = append(lines, "gate "+oneLine(gateNode(gate)))
	}
	return lines
}

func joinSorted(texts []string) string {
	sorted := slices.Sorted(slices.Values(texts))
	return strings.Join(slices.Compact(sorted), ", ")
}

// linesNotIn returns the lines that are not among the others, in their order and without duplicates.
func linesNotIn(lines, others []string) (rest []string) {
	known := map[string]bool{}
	for _, line := range others {
		known[line] = true
	}
	for _, line := range lines {
		if !known[line] {
			known[line] = true
			rest = append(rest, line)
		}
	}
	return rest
}

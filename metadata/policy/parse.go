package policy

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

const (
	keyRules        = "rules"
	keyImmutable    = "immutable"
	keyRepositories = "repositories"
	keySubjects     = "subjects"
	keyRights       = "rights"
	keySparePrivate = "spare-private"
	keyTags         = "tags"

	keyOutsideProjects = "outside-projects"
)

// Parse reads a policy in YAML. The error lists everything that is wrong, with line numbers. The returned policy
// includes the text, with the mode of each gate written in, and has no revision. A text that replaces stored rules is a Draft.
func Parse(text []byte) (*proto.Policy, error) {
	return new(reader).policy(Draft{Text: text})
}

func (r *reader) policy(draft Draft) (*proto.Policy, error) {
	text := draft.Text
	if len(text) > MaxTextBytes {
		return nil, fmt.Errorf("policy has %d bytes, more than %d: give rights to groups, and use patterns for repositories", len(text), MaxTextBytes)
	}
	p := &proto.Policy{Text: bytes.Clone(text)}
	root, err := parseYAML(text)
	if err == nil {
		r.document(root, p)
		err = r.err()
	}
	if err != nil {
		return nil, yamltext.Explain(string(text), err)
	}
	draft.settleModes(p)
	return p, yamltext.Explain(string(text), Check(p))
}

var errEmpty = errors.New("policy is empty: write \"rules: []\" to give nobody any rights")

// parseYAML returns the root of the text's only document.
func parseYAML(text []byte) (*yaml.Node, error) {
	switch roots, err := yamltext.Documents(string(text)); {
	case len(roots) > 1: // Even an empty one is refused: the text is stored, and earlier releases read only the first.
		return nil, fmt.Errorf("line %d: a second document begins here, and a policy is only one", roots[1].Line)
	case err == nil && (len(roots) == 0 || roots[0].Tag == "!!null"):
		return nil, errEmpty
	case err == nil:
		return roots[0], nil
	case strings.Contains(err.Error(), "escape character") || len(yamltext.Lookalikes(string(text))) > 0: // yamltext names the cause.
		return nil, fmt.Errorf("policy is not valid YAML: %w", err)
	default:
		return nil, fmt.Errorf("policy is not valid YAML: %w (patterns that begin with * need quotes: \"**\")", err)
	}
}

// reader turns YAML into a policy. It reads nodes instead of unmarshalling into structs, so that every fault has its
// line, misspelt keys are faults, and aliases, which can make a small text large, are not followed.
type reader struct {
	faults
	// project is the one whose rules are read; empty for the policy.
	project string
	// regexSize is the size of the regular expressions that were read.
	regexSize int
	// checkMeaning is set for a text that may have new patterns of tags.
	checkMeaning func(text string) error
}

func (r *reader) document(root *yaml.Node, p *proto.Policy) {
	fields := r.mapping(root, "the policy", []string{keyRules}, keyRules, keyImmutable, keyRetention, keyQuotas, keyGates)
	rules := r.sequence(fields[keyRules], keyRules)
	r.checkCount(lineOf(fields[keyRules]), "rules", len(rules))
	for _, node := range rules {
		keys := []string{keyRepositories, keySubjects, keyRights}
		rule := r.mapping(node, "a rule", keys, append(keys, keySparePrivate, keyOutsideProjects)...)
		p.Rules = append(p.Rules, &proto.PolicyRule{
			Repositories:    r.list(rule, keyRepositories, checkRepositories),
			Subjects:        r.list(rule, keySubjects, checkSubject),
			Rights:          r.list(rule, keyRights, checkRight),
			SparePrivate:    r.yes(rule, keySparePrivate),
			OutsideProjects: r.yes(rule, keyOutsideProjects),
		})
	}
	r.protections(fields, p)
	for _, node := range r.sequence(fields[keyQuotas], keyQuotas) {
		p.Quotas = append(p.Quotas, r.quota(node))
	}
}

// protections reads the immutable tags, the retention rules and the gates.
func (r *reader) protections(fields map[string]*yaml.Node, p *proto.Policy) {
	entries := r.sequence(fields[keyImmutable], keyImmutable)
	r.checkCount(lineOf(fields[keyImmutable]), "entries of immutable tags", len(entries))
	for _, node := range entries {
		const what = "an entry of immutable tags"
		entry := r.mapping(node, what, []string{keyTags}, keyRepositories, keyTags)
		p.Immutable = append(p.Immutable, &proto.ImmutableTags{
			Repositories: r.repositories(node, entry, what),
			Tags:         r.list(entry, keyTags, r.checkTags),
		})
	}
	for _, node := range r.sequence(fields[keyRetention], keyRetention) {
		p.Retention = append(p.Retention, r.retention(node))
	}
	for _, node := range r.sequence(fields[keyGates], keyGates) {
		p.Gates = append(p.Gates, r.gate(node))
	}
}

func lineOf(node *yaml.Node) int {
	if node == nil {
		return 0
	}
	return node.Line
}

// mapping returns a mapping's values by key, and adds faults for missing, unknown and duplicate keys.
func (r *reader) mapping(node *yaml.Node, what string, required []string, known ...string) map[string]*yaml.Node {
	if node.Kind != yaml.MappingNode {
		r.add(node.Line, "%s is %s, but must be a mapping with the keys %s", what, kindOf(node), strings.Join(known, ", "))
		return nil
	}
	fields := map[string]*yaml.Node{}
	for i := 0; i+1 < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		switch {
		case key.Kind != yaml.ScalarNode || !slices.Contains(known, key.Value):
			r.add(key.Line, "unknown key %.40q in %s: its keys are %s", key.Value, what, strings.Join(known, ", "))
		case fields[key.Value] != nil:
			r.add(key.Line, "duplicate key %s, first in line %d", key.Value, fields[key.Value].Line)
		default:
			fields[key.Value] = value
		}
	}
	for _, key := range required {
		if fields[key] == nil {
			r.add(node.Line, "%s has no %s", what, key)
		}
	}
	return fields
}

// sequence returns a list's entries. A missing list has none; mapping has already reported it if it is required.
func (r *reader) sequence(node *yaml.Node, key string) []*yaml.Node {
	if node == nil {
		return nil
	}
	if node.Kind != yaml.SequenceNode {
		r.add(node.Line, "%s is %s, but must be a list, as in [a, b]", key, kindOf(node))
		return nil
	}
	return node.Content
}

// list returns a list of texts, and adds the faults that check finds in them.
func (r *reader) list(fields map[string]*yaml.Node, key string, check func(string) error) (values []string) {
	node := fields[key]
	if node == nil {
		return nil
	}
	entries := r.sequence(node, key)
	if node.Kind == yaml.SequenceNode {
		r.checkList(node.Line, "", key, len(entries))
	}
	for _, entry := range entries {
		if entry.Kind != yaml.ScalarNode || entry.Tag == "!!null" {
			r.add(entry.Line, "an entry of %s is %s, but must be a text", key, kindOf(entry))
			continue
		}
		if key == keyRights {
			entry.Value = yamltext.Keyword(entry.Value)
		}
		r.at(entry.Line, "", check(entry.Value))
		values = append(values, entry.Value)
	}
	return values
}

// number returns a positive number, or 0 if the key is missing. A written 0 is a fault: some would mean "none" by it,
// and others "no limit".
func (r *reader) number(fields map[string]*yaml.Node, key string, parse func(string) (int64, error)) int64 {
	node := fields[key]
	if node == nil {
		return 0
	}
	if node.Kind != yaml.ScalarNode || node.Tag == "!!null" {
		r.add(node.Line, "%s is %s, but must be a single value", key, kindOf(node))
		return 0
	}
	n, err := parse(node.Value)
	if err == nil && n == 0 {
		err = errors.New("it must be more than 0, or left out")
	}
	r.at(node.Line, key+": ", err)
	return n
}

// yes returns a value that is true or false; false if the key is missing.
func (r *reader) yes(fields map[string]*yaml.Node, key string) bool {
	node := fields[key]
	if node == nil {
		return false
	}
	value, ok := yamltext.Bool(node.Value)
	if !ok || node.Kind != yaml.ScalarNode {
		r.add(node.Line, "%s must be true or false", key)
	}
	return value
}

func kindOf(node *yaml.Node) string {
	switch {
	case node.Kind == yaml.MappingNode:
		return "a mapping"
	case node.Kind == yaml.SequenceNode:
		return "a list"
	case node.Kind == yaml.AliasNode:
		return "an alias (a text that begins with * needs quotes)"
	case node.Tag == "!!null":
		return "empty"
	default:
		return "a single value"
	}
}

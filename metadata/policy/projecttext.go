package policy

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/proto"
)

// RulesEdit adds entries to a project's rules or to the policy, and removes some.
type RulesEdit struct {
	// Add has the immutable tags, the retention rules and the gates to add.
	Add *proto.Policy
	// RemoveImmutable, RemoveRetention and RemoveGate are numbers of entries, from 1; 0 for none.
	RemoveImmutable, RemoveRetention, RemoveGate int
}

// EditProjectRules returns the rules after an edit. Their text keeps its comments, except for those of a removed entry.
func EditProjectRules(project string, rules *proto.Policy, edit RulesEdit) (*proto.Policy, error) {
	if err := checkAddedTags(project, rules, edit.Add); err != nil {
		return nil, err
	}
	wanted, err := edit.apply(rules)
	if err := errors.Join(err, checkProjectRules(project, wanted)); err != nil {
		return nil, err
	}
	draft := Draft{Project: project, Text: editText(rules.GetText(), edit), Stored: rules}
	if next, err := draft.Parse(); err == nil && Diff(next, wanted) == "" {
		return next, nil
	}
	// The library can't write every placement of comments back. The rules matter more.
	return ParseProjectRules(project, FormatProjectRules(wanted))
}

// EditPolicy is EditProjectRules for the policy of a cluster.
func EditPolicy(rules *proto.Policy, edit RulesEdit) (*proto.Policy, error) {
	if err := checkAddedTags("", rules, edit.Add); err != nil {
		return nil, err
	}
	wanted, err := edit.apply(rules)
	if err := errors.Join(err, Check(wanted)); err != nil {
		return nil, err
	}
	return Draft{Text: editText(rules.GetText(), edit), Stored: rules}.parseAs(wanted)
}

// parseAs reads an edited text of the policy. If that does not say what is wanted, the rules are written anew without comments.
func (d Draft) parseAs(wanted *proto.Policy) (*proto.Policy, error) {
	if next, err := d.Parse(); err == nil && Diff(next, wanted) == "" {
		return next, nil
	}
	return Parse(Format(wanted))
}

// apply returns the rules after the edit, without a text.
func (edit RulesEdit) apply(rules *proto.Policy) (*proto.Policy, error) {
	immutable, immutableErr := editEntries(rules.GetImmutable(), edit.RemoveImmutable, edit.Add.GetImmutable(), "entry of immutable tags")
	retention, retentionErr := editEntries(rules.GetRetention(), edit.RemoveRetention, edit.Add.GetRetention(), "retention rule")
	gates, gateErr := editEntries(rules.GetGates(), edit.RemoveGate, edit.Add.GetGates(), "gate")
	next := &proto.Policy{Rules: rules.GetRules(), Quotas: rules.GetQuotas(), Immutable: immutable, Retention: retention, Gates: gates}
	return next, errors.Join(immutableErr, retentionErr, gateErr)
}

func editEntries[T any](entries []T, remove int, add []T, what string) ([]T, error) {
	switch {
	case remove < 0 || remove > len(entries):
		return nil, fmt.Errorf("there is no %s with the number %d: the project has %d", what, remove, len(entries))
	case remove > 0:
		return slices.Concat(entries[:remove-1], entries[remove:], add), nil
	}
	return slices.Concat(entries, add), nil
}

// editText makes an edit in the text of rules, as well as it can.
func editText(text []byte, edit RulesEdit) []byte {
	var document yaml.Node
	if yaml.Unmarshal(text, &document) != nil || len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		document = yaml.Node{Kind: yaml.DocumentNode, HeadComment: commentLines(string(text)), Content: []*yaml.Node{mappingNode()}}
	}
	editSection(&document, keyImmutable, edit.RemoveImmutable, edit.Add.GetImmutable(), immutableNode)
	editSection(&document, keyRetention, edit.RemoveRetention, edit.Add.GetRetention(), retentionNode)
	editSection(&document, keyGates, edit.RemoveGate, edit.Add.GetGates(), gateNode)
	if len(document.Content[0].Content) == 0 {
		return []byte(commentLines(document.HeadComment + "\n" + document.FootComment))
	}
	return encodeDocument(&document)
}

// encodeDocument returns nil if it fails.
func encodeDocument(document *yaml.Node) []byte {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if errors.Join(encoder.Encode(document), encoder.Close()) != nil {
		return nil
	}
	return out.Bytes()
}

// commentLines returns the lines of a text that are comments.
func commentLines(text string) string {
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return !strings.HasPrefix(strings.TrimSpace(line), "#") })
	return strings.Join(lines, "\n")
}

// editSection edits the list under a key of the document. A list that ends up empty goes, and leaves its comments to the document.
func editSection[T any](document *yaml.Node, key string, remove int, add []T, nodeOf func(T) *yaml.Node) {
	root, at := document.Content[0], 0
	for at < len(root.Content) && root.Content[at].Value != key {
		at += 2
	}
	if at == len(root.Content) {
		addNode(root, key, sequenceNode(0))
	}
	name, list := root.Content[at], root.Content[at+1]
	if len(list.Content) == 0 { // It may be null, or [].
		*list = *sequenceNode(0)
	}
	if remove > 0 && remove <= len(list.Content) {
		list.Content = slices.Delete(list.Content, remove-1, remove)
	}
	for _, entry := range add {
		list.Content = append(list.Content, nodeOf(entry))
	}
	if len(list.Content) == 0 {
		document.HeadComment = commentLines(strings.Join([]string{document.HeadComment, name.HeadComment, name.LineComment, name.FootComment}, "\n"))
		root.Content = slices.Delete(root.Content, at, at+2)
	}
}

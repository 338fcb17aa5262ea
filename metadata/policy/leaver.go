package policy

import (
	"slices"

	"go.yaml.in/yaml/v3"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// WithoutSubjects returns a policy whose rules no longer name some users or robots, or the same policy if none does. A rule that named
// nobody else goes. The text keeps its other comments. leaves gets subjects like user:ann, in the form in which they are compared.
func WithoutSubjects(stored *proto.Policy, leaves func(subject string) bool) (*proto.Policy, error) {
	isLeaving := func(written string) bool {
		who, err := parsePrincipal(written)
		return err == nil && leaves(who.folded(false).String())
	}
	wanted := pb.CloneOf(stored)
	for _, rule := range wanted.GetRules() {
		rule.Subjects = slices.DeleteFunc(rule.Subjects, isLeaving)
	}
	if pb.Equal(wanted, stored) {
		return stored, nil
	}
	wanted.Rules = slices.DeleteFunc(wanted.Rules, func(rule *proto.PolicyRule) bool { return len(rule.GetSubjects()) == 0 })
	return Draft{Text: textWithoutSubjects(stored.GetText(), isLeaving), Stored: stored}.parseAs(wanted)
}

// textWithoutSubjects edits the text of a policy as well as it can.
func textWithoutSubjects(text []byte, isLeaving func(written string) bool) []byte {
	var document yaml.Node
	if yaml.Unmarshal(text, &document) != nil || len(document.Content) == 0 {
		return nil
	}
	rules := valueOf(document.Content[0], keyRules)
	if rules == nil {
		return nil
	}
	rules.Content = slices.DeleteFunc(rules.Content, func(rule *yaml.Node) bool {
		subjects := valueOf(rule, keySubjects)
		if subjects == nil || subjects.Kind == yaml.ScalarNode {
			return subjects != nil && isLeaving(subjects.Value)
		}
		subjects.Content = slices.DeleteFunc(subjects.Content, func(subject *yaml.Node) bool { return isLeaving(subject.Value) })
		return len(subjects.Content) == 0
	})
	return encodeDocument(&document)
}

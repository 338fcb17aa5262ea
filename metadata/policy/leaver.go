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
	return withoutGrants(stored, func(_ *proto.PolicyRule, subject string) bool { return leaves(subject) })
}

// WithoutNewGrants is WithoutSubjects, except that a subject stays in the rules that an earlier policy has for it too.
func WithoutNewGrants(next, earlier *proto.Policy, leaves func(subject string) bool) (*proto.Policy, error) {
	return withoutGrants(next, func(rule *proto.PolicyRule, subject string) bool {
		grantsAlike := func(old *proto.PolicyRule) bool {
			alike := pb.CloneOf(rule)
			alike.Subjects = old.GetSubjects()
			return pb.Equal(alike, old) && slices.ContainsFunc(old.GetSubjects(), func(s string) bool { return comparedSubject(s) == subject })
		}
		return leaves(subject) && !slices.ContainsFunc(earlier.GetRules(), grantsAlike)
	})
}

// comparedSubject returns a subject of a rule in the form in which it is compared.
func comparedSubject(written string) string {
	who, err := parsePrincipal(written)
	if err != nil {
		return written
	}
	return who.folded(false).String()
}

func withoutGrants(stored *proto.Policy, ends func(rule *proto.PolicyRule, subject string) bool) (*proto.Policy, error) {
	rules := stored.GetRules()
	isLeaving := func(number int, written string) bool {
		return number < len(rules) && ends(rules[number], comparedSubject(written))
	}
	wanted := pb.CloneOf(stored)
	for number, rule := range wanted.GetRules() {
		rule.Subjects = slices.DeleteFunc(rule.Subjects, func(written string) bool { return isLeaving(number, written) })
	}
	if pb.Equal(wanted, stored) {
		return stored, nil
	}
	wanted.Rules = slices.DeleteFunc(wanted.Rules, func(rule *proto.PolicyRule) bool { return len(rule.GetSubjects()) == 0 })
	return Draft{Text: textWithoutSubjects(stored.GetText(), isLeaving), Stored: stored}.parseAs(wanted)
}

// textWithoutSubjects edits the text of a policy as well as it can.
func textWithoutSubjects(text []byte, isLeaving func(rule int, written string) bool) []byte {
	var document yaml.Node
	if yaml.Unmarshal(text, &document) != nil || len(document.Content) == 0 {
		return nil
	}
	rules := valueOf(document.Content[0], keyRules)
	if rules == nil {
		return nil
	}
	var kept []*yaml.Node
	for number, rule := range rules.Content {
		leaves := func(subject *yaml.Node) bool { return isLeaving(number, subject.Value) }
		subjects := valueOf(rule, keySubjects)
		switch {
		case subjects == nil:
		case subjects.Kind == yaml.ScalarNode:
			if leaves(subjects) {
				continue
			}
		default:
			subjects.Content = slices.DeleteFunc(subjects.Content, leaves)
			if len(subjects.Content) == 0 {
				continue
			}
		}
		kept = append(kept, rule)
	}
	rules.Content = kept
	return encodeDocument(&document)
}

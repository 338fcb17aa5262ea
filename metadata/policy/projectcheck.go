package policy

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

// Bounds of a project. It is one log entry, and one value in the state.
const (
	// MaxMembers bounds the members of a project.
	MaxMembers = 1000
	// MaxProjectRules bounds its entries of immutable tags, and likewise its retention rules and its gates.
	MaxProjectRules = 100
	// MaxProjectRulesBytes bounds the text of these.
	MaxProjectRulesBytes = 32 << 10
	// maxProjectName leaves room in the names of its repositories and robots.
	maxProjectName = 200
	// maxProjectDescription bounds the description.
	maxProjectDescription = 1024
)

// projectName is the grammar of one element of a repository's name.
var projectName = regexp.MustCompile(`^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*$`)

// CheckProjectName refuses what can't be the first element of a repository's name.
func CheckProjectName(name string) error {
	if len(name) > maxProjectName || !projectName.MatchString(name) {
		return fmt.Errorf("%.80q can't be the name of a project: use up to %d lower-case letters and digits, with '.', '_' or '-' between them, and no slash", name, maxProjectName)
	}
	return nil
}

// CheckProject returns everything that is wrong with a project. As with Check, every version must accept the same ones.
func CheckProject(p *proto.Project) error {
	f := &faults{}
	f.at(0, "", CheckProjectName(p.GetName()))
	if len(p.GetDescription()) > maxProjectDescription || strings.ContainsFunc(p.GetDescription(), isControl) {
		f.add(0, "the description must be one line of at most %d bytes", maxProjectDescription)
	}
	if VisibilityName(p.GetVisibility()) == "" {
		f.add(0, "unknown visibility %d", p.GetVisibility())
	}
	if len(p.GetMembers()) > MaxMembers {
		f.add(0, "%d members are more than %d: add groups instead of users", len(p.GetMembers()), MaxMembers)
	}
	last := ""
	for _, member := range p.GetMembers() {
		_, err := parseMember(member.GetSubject())
		f.at(0, "", err)
		if RoleName(member.GetRole()) == "" || member.GetSubject() <= last {
			f.add(0, "member %.80q has no role, is listed twice, or is out of order", member.GetSubject())
		}
		last = member.GetSubject()
	}
	f.at(0, "", checkProjectRules(p.GetName(), p.GetRules()))
	return f.err()
}

func checkProjectRules(project string, rules *proto.Policy) error {
	switch {
	case len(rules.GetRules())+len(rules.GetQuotas()) > 0:
		return errors.New("a project's rules give no permissions and set no quotas")
	case max(len(rules.GetImmutable()), len(rules.GetRetention()), len(rules.GetGates())) > MaxProjectRules:
		return fmt.Errorf("a project has at most %d entries of immutable tags, %[1]d retention rules and %[1]d gates: use patterns", MaxProjectRules)
	case len(rules.GetText()) > MaxProjectRulesBytes:
		return fmt.Errorf("a project's rules have at most %d bytes: use patterns", MaxProjectRulesBytes)
	}
	f := &faults{}
	check := func(patterns []string) {
		for _, pattern := range patterns {
			f.at(0, "", checkProjectPattern(project, pattern))
		}
	}
	for _, tags := range rules.GetImmutable() {
		check(tags.GetRepositories())
	}
	for _, rule := range rules.GetRetention() {
		check(rule.GetRepositories())
	}
	for _, gate := range rules.GetGates() {
		check(gate.GetRepositories())
	}
	return errors.Join(Check(rules), f.err())
}

// checkProjectPattern refuses a pattern whose author seems to mean repositories outside the project. It would do nothing there.
func checkProjectPattern(project, pattern string) error {
	if first := ProjectName(pattern); first != project && first != anyElements {
		return fmt.Errorf("pattern %q is outside the project: write %s/%s, or leave repositories out for all of them", pattern, project, pattern)
	}
	return nil
}

// ParseProjectRules reads a project's immutable tags, retention rules and gates, which are written as in a policy. An entry without
// repositories is for the whole project, and an empty text has no rules. The error lists everything that is wrong, with line numbers.
func ParseProjectRules(project string, text []byte) (*proto.Policy, error) {
	r := &reader{project: project}
	return r.projectRules(Draft{Project: project, Text: text})
}

func (r *reader) projectRules(draft Draft) (*proto.Policy, error) {
	text := draft.Text
	if len(text) > MaxProjectRulesBytes {
		return nil, fmt.Errorf("the rules have %d bytes, more than %d: use patterns", len(text), MaxProjectRulesBytes)
	}
	rules := &proto.Policy{Text: bytes.Clone(text)}
	root, err := parseYAML(text)
	if errors.Is(err, errEmpty) {
		return rules, nil
	}
	if err == nil {
		r.protections(r.mapping(root, "a project's rules", nil, keyImmutable, keyRetention, keyGates), rules)
		err = r.err()
	}
	if err != nil {
		return nil, yamltext.Explain(string(text), err)
	}
	draft.settleModes(rules)
	return rules, yamltext.Explain(string(text), checkProjectRules(r.project, rules))
}

// FormatProjectRules writes a project's rules as YAML for ParseProjectRules, without the comments of their own text.
func FormatProjectRules(rules *proto.Policy) []byte {
	root := mappingNode()
	addSection(root, keyImmutable, rules.GetImmutable(), immutableNode)
	addSection(root, keyRetention, rules.GetRetention(), retentionNode)
	addSection(root, keyGates, rules.GetGates(), gateNode)
	if len(root.Content) == 0 {
		return nil
	}
	return marshal(root)
}

// repositories reads the patterns of an entry of immutable tags, of a retention rule or of a gate.
func (r *reader) repositories(entry *yaml.Node, fields map[string]*yaml.Node, what string) []string {
	switch {
	case fields == nil: // It is no mapping, which has been reported.
		return nil
	case r.project == "" && fields[keyRepositories] == nil:
		r.add(entry.Line, "%s has no %s", what, keyRepositories)
		return nil
	case fields[keyRepositories] == nil:
		return []string{Scope{r.project, true}.String()}
	}
	return r.list(fields, keyRepositories, func(pattern string) error {
		if err := checkRepositories(pattern); err != nil || r.project == "" {
			return err
		}
		return checkProjectPattern(r.project, pattern)
	})
}

package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Bounds of a policy. Its text and what was parsed from it share one log entry of at most 512 KiB, and one value in the
// state.
const (
	// MaxTextBytes bounds the text that operators write.
	MaxTextBytes = 192 << 10
	// MaxRules bounds the rules, and likewise the entries of immutable tags, of retention and of quotas.
	MaxRules = 1000
	// maxListed bounds each list of patterns, subjects or rights in a rule.
	maxListed = 1000
	// maxBytes bounds all patterns, subjects and rights together.
	maxBytes = MaxTextBytes
	// maxFaults bounds the faults that one error lists.
	maxFaults = 20
)

// Check returns everything that is wrong with a policy: patterns, subjects and rights that are invalid, or too many of
// them. The state machine uses it, so every version must accept the same policies, just as Compiled.Immutable must
// match the same tags. The words of its errors may change.
func Check(p *proto.Policy) error {
	f := &faults{}
	f.checkCount(0, "rules", len(p.GetRules()))
	f.checkCount(0, "entries of immutable tags", len(p.GetImmutable()))
	f.checkCount(0, "rules of retention", len(p.GetRetention()))
	f.checkCount(0, "quotas", len(p.GetQuotas()))
	f.checkCount(0, keyGates, len(p.GetGates()))
	bytes := 0
	list := func(where, key string, values []string, check func(string) error) {
		f.checkList(0, where, key, len(values))
		for _, value := range values {
			bytes += len(value)
			f.at(0, where, check(value))
		}
	}
	for i, rule := range p.GetRules() {
		where := fmt.Sprintf("rule %d: ", i+1)
		list(where, keyRepositories, rule.GetRepositories(), checkRepositories)
		list(where, keySubjects, rule.GetSubjects(), checkSubject)
		list(where, keyRights, rule.GetRights(), checkRight)
		f.at(0, where, checkOperate(rule))
	}
	for i, tags := range p.GetImmutable() {
		where := fmt.Sprintf("immutable %d: ", i+1)
		list(where, keyRepositories, tags.GetRepositories(), checkRepositories)
		list(where, keyTags, tags.GetTags(), checkTags)
	}
	for i, rule := range p.GetRetention() {
		where := fmt.Sprintf("retention %d: ", i+1)
		list(where, keyRepositories, rule.GetRepositories(), checkRepositories)
		if tags := rule.GetKeep().GetTags(); len(tags) > 0 {
			list(where, keyTags, tags, checkTags)
		}
		if labels := rule.GetKeep().GetLabels(); len(labels) > 0 {
			list(where, keyLabels, labels, checkLabel)
		}
		for _, of := range rule.GetKeep().GetNewestOf() {
			list(where, keyTags, of.GetTags(), checkTags)
		}
		f.at(0, where, checkRetention(rule))
	}
	for i, quota := range p.GetQuotas() {
		where := fmt.Sprintf("quota %d: ", i+1)
		list(where, keyRepositories, quota.GetRepositories(), checkScope)
		f.at(0, where, checkQuota(quota))
	}
	for i, gate := range p.GetGates() {
		where := fmt.Sprintf("gate %d: ", i+1)
		list(where, keyRepositories, gate.GetRepositories(), checkRepositories)
		f.at(0, where, checkGate(gate))
	}
	if len(p.GetText()) > MaxTextBytes || bytes > maxBytes {
		f.add(0, "policy is larger than %d bytes", MaxTextBytes)
	}
	return f.err()
}

func checkRepositories(text string) error { _, err := parseRepositoryPattern(text); return err }
func checkTags(text string) error         { _, err := parseTagPattern(text); return err }
func checkRight(text string) error        { _, err := rightOf(text); return err }

// allRepositories is the pattern that matches every repository.
const allRepositories = "**"

// checkOperate refuses the rights Operate and Audit in a rule for some repositories: they would do nothing there.
func checkOperate(rule *proto.PolicyRule) error {
	for _, right := range []Rights{Operate, Audit} {
		if slices.Contains(rule.GetRights(), right.String()) && !slices.Contains(rule.GetRepositories(), allRepositories) {
			return fmt.Errorf("the right %s is for the whole cluster: give it in a rule for the repositories %q", right, allRepositories)
		}
	}
	return nil
}

// HasOperate reports whether a policy names the right Operate, which the first release does not know.
func HasOperate(p *proto.Policy) bool {
	return slices.ContainsFunc(p.GetRules(), func(rule *proto.PolicyRule) bool { return slices.Contains(rule.GetRights(), "operate") })
}

func checkSubject(text string) error {
	who, err := parsePrincipal(text)
	if err == nil && strings.Contains(who.name, "?") {
		return fmt.Errorf("subject %q: only * can be used in subjects, not ?", text)
	}
	return err
}

// faults collects everything that is wrong with a policy, so that one look is enough to mend it.
type faults struct {
	found []error
	more  int
}

// add adds a fault; line is 0 if it belongs to no line of the text.
func (f *faults) add(line int, format string, args ...any) {
	f.at(line, "", fmt.Errorf(format, args...))
}

// at adds an error, unless it is nil.
func (f *faults) at(line int, where string, err error) {
	switch {
	case err == nil:
	case len(f.found) == maxFaults:
		f.more++
	case line > 0:
		f.found = append(f.found, fmt.Errorf("line %d: %s%w", line, where, err))
	default:
		f.found = append(f.found, fmt.Errorf("%s%w", where, err))
	}
}

func (f *faults) checkCount(line int, what string, n int) {
	if n > MaxRules {
		f.add(line, "%d %s are more than %d: give rights to groups, and use patterns for repositories", n, what, MaxRules)
	}
}

func (f *faults) checkList(line int, where, key string, n int) {
	switch {
	case n == 0:
		f.add(line, "%s%s is empty: name at least one, or remove the rule", where, key)
	case n > maxListed:
		f.add(line, "%s%s has %d entries, more than %d", where, key, n, maxListed)
	}
}

// err returns all faults as one error, or nil.
func (f *faults) err() error {
	if f.more > 0 {
		return errors.Join(append(f.found, fmt.Errorf("and %d more", f.more))...)
	}
	return errors.Join(f.found...)
}

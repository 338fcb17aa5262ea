package policy

import (
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

// MaxOwnRepositories bounds the patterns in the rules of a robot's own.
const MaxOwnRepositories = 100

// maxOwnRights bounds the list of rights in one of a robot's own rules.
const maxOwnRights = 5

// Own are rules for one robot alone. They are kept with its account, so that whoever administers the repositories can give them without
// a change of the policy. They never change, so goroutines can share them.
type Own []compiledRule

// CompileOwn prepares the rules of a robot's own. They must have passed CheckOwn.
func CompileOwn(rules []*proto.PolicyRule) (own Own) {
	for _, rule := range rules {
		compiled := compileRule(0, rule)
		compiled.operates = false // Only the policy can say who operates the cluster.
		own = append(own, compiled)
	}
	return own
}

// where returns the repositories in which the rules give a right.
func (own Own) where(right Rights) (patterns []repositoryPattern) {
	for i := range own {
		if own[i].rights.Has(right) {
			patterns = append(patterns, own[i].repositories...)
		}
	}
	return patterns
}

// Enters reports whether the rules name any repository with this first element.
func (own Own) Enters(project string) bool { return anyEnters(own.where(Pull), project) }

// CheckProjectOwn refuses rules of a project's robot that give more than Pull outside the project.
func CheckProjectOwn(project string, rules []*proto.PolicyRule) error {
	for _, rule := range rules {
		for _, pattern := range rule.GetRepositories() {
			if rights := compileRule(0, rule).rights; rights != Pull && !InProject(pattern, project) {
				return fmt.Errorf("a robot of project %s can't %s in %s: outside %[1]s/ it can only pull, unless another project makes it a member",
					project, rights&^Pull, pattern)
			}
		}
	}
	return nil
}

// CheckOwn returns everything that is wrong with the rules of a robot's own. As with Check, every version must accept the same ones.
func CheckOwn(rules []*proto.PolicyRule) error {
	f := &faults{}
	repositories := 0
	for _, rule := range rules {
		repositories += len(rule.GetRepositories())
		f.checkList(0, "", keyRepositories, len(rule.GetRepositories()))
		for _, pattern := range rule.GetRepositories() {
			f.at(0, "", checkRepositories(pattern))
		}
		f.checkList(0, "", keyRights, len(rule.GetRights()))
		for _, name := range rule.GetRights() {
			right, err := rightOf(name)
			f.at(0, "", err)
			if right == Operate || right == Audit || name == RightBypass || name == rightReport {
				f.add(0, "a robot can get the right %s only by the policy", name)
			}
		}
		if len(rule.GetSubjects()) > 0 || len(rule.GetRights()) > maxOwnRights {
			f.add(0, "a rule of a robot's own has repositories and each right once, and no subjects")
		}
	}
	if repositories > MaxOwnRepositories {
		f.add(0, "%d repositories are more than %d: use patterns", repositories, MaxOwnRepositories)
	}
	return f.err()
}

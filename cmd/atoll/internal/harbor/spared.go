package harbor

import (
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// protection is an immutability rule. Harbor's retention spares all that it selects.
type protection struct {
	rule  rule
	where scope
	// translated says that our immutable tags have it, for the patterns of where.
	translated bool
}

// spareImmutable changes retention rules so that they spare what only Harbor takes for immutable.
func (s *ruleSet) spareImmutable(rules []*proto.RetentionRule) []*proto.RetentionRule {
	for _, p := range s.protections {
		if len(rules) > 0 && p.translated && p.rule.Tags[0].Decoration == "excludes" {
			rules = append(rules, s.spareUntagged(p, rules))
		}
	}
	for _, p := range s.protections {
		switch {
		case len(rules) == 0, p.translated && p.where.exact:
		case !p.where.known:
			s.note("its retention rules are left out, so everything stays: they might delete what the immutability rule %s protects", p.rule)
			return nil
		case p.translated:
			rules = s.confine(rules, nil)
			s.note("its retention rules name the repositories of today, since the immutability rule %s protects no others here: add new ones to both", p.rule)
		default:
			rules = s.confine(rules, p.where.patterns)
			s.note("its retention rules name only those repositories of today that the immutability rule %s is not about, since that is left out", p.rule)
		}
	}
	return rules
}

// spareUntagged returns a rule that keeps all untagged images, as an immutability rule that excludes tags does in Harbor. It reaches
// no repository that the others don't.
func (s *ruleSet) spareUntagged(p protection, others []*proto.RetentionRule) *proto.RetentionRule {
	var reached []string
	for _, other := range others {
		reached = append(reached, other.GetRepositories()...)
	}
	if slices.Contains(reached, s.project+"/**") {
		reached = p.where.patterns
	}
	s.note("a further retention rule keeps untagged images, since the immutability rule %s keeps them from Harbor's retention", p.rule)
	return &proto.RetentionRule{
		Repositories:    s.shortest(reached),
		Keep:            &proto.KeepTags{Tags: []string{"not:*"}, ByImage: true},
		UntaggedAfterMs: foreverDays * dayMS,
	}
}

// confine has rules name the repositories that they reach today, but for those that some patterns match.
func (s *ruleSet) confine(rules []*proto.RetentionRule, except []string) (confined []*proto.RetentionRule) {
	for _, rule := range rules {
		var names []string
		for _, name := range s.repositories {
			name = s.project + "/" + name
			if matchesRepository(rule.GetRepositories(), name) && !matchesRepository(except, name) {
				names = append(names, name)
			}
		}
		if len(names) > 0 {
			rule.Repositories = s.shortest(names)
			confined = append(confined, rule)
		}
	}
	return confined
}

func matchesRepository(patterns []string, repository string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if !strings.Contains(pattern, "*") { // Lists of names can be long.
			return pattern == repository
		}
		repositories, err := policy.ParseRepositories(pattern)
		return err == nil && repositories.Has(repository)
	})
}

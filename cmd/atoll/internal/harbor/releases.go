package harbor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// The minor releases of Harbor 2 that have changed what the import relies on.
const (
	// sinceNotation has enable_content_trust ask for Notation in place of Notary v1.
	sinceNotation = 9
	// sinceMixedRobots lets a robot with permissions for the system use those for projects too.
	sinceMixedRobots = 10
	// sinceDetachedReferrers lists the referrers of a digest that the repository lacks.
	sinceDetachedReferrers = 11
	// sinceSlashInBraces understands a pattern like {api,tools/**}. So do the last patches of 2.9 and 2.10.
	sinceSlashInBraces = 11
	// sinceRetentionIsForgotten takes a deleted retention policy out of its project's settings.
	sinceRetentionIsForgotten = 14
	// sinceWholeNames has retention match immutability rules against a repository's whole name.
	sinceWholeNames = 16
)

// minor returns 10 for a version like v2.10.3-1a2b3c4d, and 0 for another form.
func (i systemInfo) minor() (minor int) {
	_, _ = fmt.Sscanf(strings.TrimPrefix(i.Version, "v"), "2.%d", &minor)
	return minor
}

// isBefore reports whether Harbor is known to be older than a minor release.
func (i systemInfo) isBefore(minor int) bool { return i.minor() > 0 && i.minor() < minor }

// retention is ruleSet.retention, and keeps what this release of Harbor keeps beyond that.
func (t *translation) retention(p project, s *ruleSet, theirs retentionPolicy) []*proto.RetentionRule {
	release := t.client.info
	if i := slices.IndexFunc(theirs.Rules, rule.hasSlashInBraces); i >= 0 && release.isBefore(sinceSlashInBraces) {
		s.note("its retention rules are left out, so everything stays: this Harbor's runs may fail at the slash in the braces of %s", theirs.Rules[i])
		return nil
	}
	rules := s.retention(theirs)
	if release.minor() < sinceWholeNames { // That includes a release that is not known.
		rules = s.spareByShortName(rules)
	}
	if release.Notary {
		rules = t.spareNotarized(p, s, rules)
	}
	return rules
}

var slashInBraces = regexp.MustCompile(`[{][^}]*/`)

func (r rule) hasSlashInBraces() bool {
	return !r.Disabled && slices.ContainsFunc(r.Scope["repository"], func(s selector) bool { return slashInBraces.MatchString(s.Pattern) })
}

// spareByShortName adds rules for what Harbor's retention takes for immutable by mistake: it looks up project/tools/lint as lint.
func (s *ruleSet) spareByShortName(rules []*proto.RetentionRule) []*proto.RetentionRule {
	for _, p := range s.protections {
		where, others := only(p.rule.Scope["repository"], "repoMatches", "repoExcludes")
		selects := func(name string) bool { return where != nil && where.expression.MatchString(name) != others }
		names := s.reached(rules, func(name string) bool {
			_, short, nested := strings.Cut(name, "/")
			return nested && selects(short) && !selects(name)
		})
		if len(names) == 0 {
			continue
		}
		spare := keepEverything(names)
		if tags, ok := p.rule.tags(); ok && len(tags) > 0 {
			spare.Keep.Tags = tags
			if p.rule.Tags[0].Decoration == "matches" {
				spare.UntaggedAfterMs = dayMS
			}
		}
		rules = append(rules, spare)
		s.note("a further retention rule keeps the tags of the immutability rule %s in %s, since Harbor's retention applies it there too",
			p.rule, strings.Join(names, ", "))
	}
	return rules
}

// spareNotarized adds a rule for the repositories that have tags with a signature of Notary v1, which Harbor never deletes.
func (t *translation) spareNotarized(p project, s *ruleSet, rules []*proto.RetentionRule) []*proto.RetentionRule {
	names := s.reached(rules, func(name string) bool {
		unread := t.unread
		artifacts := t.all[artifact](p.about(), "the signed tags of "+name, artifactsOf(p.Name+"/"+name)+"?with_tag=true&with_signature=true")
		return t.unread > unread || slices.ContainsFunc(artifacts, artifact.isNotarized)
	})
	if len(names) == 0 {
		return rules
	}
	s.note("a further retention rule keeps all of %s, since Harbor deletes no tag that is signed with Notary v1", strings.Join(names, ", "))
	return append(rules, keepEverything(names))
}

func (a artifact) isNotarized() bool {
	for _, tag := range a.Tags {
		if tag.Signed {
			return true
		}
	}
	return false
}

// reached returns the full names of the wanted repositories that have a rule. A further rule for these can only keep more.
func (s *ruleSet) reached(rules []*proto.RetentionRule, wanted func(name string) bool) (names []string) {
	for _, name := range s.repositories {
		full := s.project + "/" + name
		reaches := func(rule *proto.RetentionRule) bool { return matchesRepository(rule.GetRepositories(), full) }
		if slices.ContainsFunc(rules, reaches) && wanted(name) {
			names = append(names, full)
		}
	}
	return s.shortest(names)
}

func keepEverything(repositories []string) *proto.RetentionRule {
	keep := &proto.KeepTags{Tags: []string{"*"}, ByImage: true}
	return &proto.RetentionRule{Repositories: repositories, Keep: keep, UntaggedAfterMs: foreverDays * dayMS}
}

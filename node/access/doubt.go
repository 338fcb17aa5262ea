package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/permissions"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// A doubt is a warning that a name may be a typo. It never fails a change: if the state can't be read, there is none.

// People returns all users and robots that this node knows of.
func (o *Access) People() permissions.People {
	return permissions.People{Store: o.Store, Htpasswd: o.Htpasswd, Prefixes: o.External.prefixes, Directory: o.External.directory}
}

// DoubtMembers returns why the subjects of new members may be typos.
func (o *Access) DoubtMembers(ctx context.Context, subjects []string) (doubts []string) {
	var groups []string
	for _, subject := range subjects {
		if _, err := login.GroupsOfPod(o.Store, subject); err != nil {
			doubts = append(doubts, err.Error())
		} else if name, is := policy.GroupOf(subject); is {
			groups = append(groups, name)
		} else if o.LacksAccount(subject) {
			doubts = append(doubts, fmt.Sprintf("there is no %s: check the spelling, since whoever gets that name later is a member", subject))
		}
	}
	for _, empty := range o.emptyGroups(ctx, groups) {
		doubts = append(doubts, o.People().EmptyGroup(empty.name, empty.nearest))
	}
	return doubts
}

// LacksAccount reports whether a user or robot would need an account, and has none.
func (o *Access) LacksAccount(subject string) bool {
	who, err := policy.ParseSubject(subject)
	if err != nil || strings.Contains(who.Name, ":") { // People from elsewhere have no account.
		return false
	}
	account, err := o.Store.LocalAccount(who.Name)
	missing := errors.Is(err, metadata.ErrAccountUnknown) || err == nil && metadata.SubjectOf(account).Kind != who.Kind
	return missing && (who.Kind != policy.User || !o.outsiders().canBeUser(who.Name))
}

// emptyGroup is a group that nobody is in, and the one that may be meant, if there is one.
type emptyGroup struct{ name, nearest string }

// emptyGroups returns those of the groups that nobody is known to be in. Of an issuer or directory whose logins have shown no group so
// far, nothing is known.
func (o *Access) emptyGroups(ctx context.Context, names []string) (empty []emptyGroup) {
	if len(names) == 0 {
		return nil
	}
	people := o.People()
	groups, err := people.Groups()
	if err != nil {
		return nil
	}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		prefix := policy.GroupPrefix(name)
		return groups.Find(name).Members > 0 || prefix != "" && people.CanHave(name) && !groups.KnowsMembersFrom(prefix)
	})
	if len(names) == 0 {
		return nil
	}
	mayKnow := o.mayKnow(ctx, groups)
	for _, name := range names {
		empty = append(empty, emptyGroup{name, groups.Nearest(name, mayKnow)})
	}
	return empty
}

// mayKnow returns a function that says which groups may be suggested to the caller. Only operators learn of other people's groups.
func (o *Access) mayKnow(ctx context.Context, groups *policy.Groups) func(*policy.Group) bool {
	who, rules := api.CallerOf(ctx), o.Store.LocalPolicy()
	if who.Method == login.MethodOperator || rules.Operates(who.Subject) {
		return func(*policy.Group) bool { return true }
	}
	known := map[*policy.Group]bool{}
	for _, name := range rules.GroupsKnownTo(who.Subject) {
		known[groups.Find(name)] = true
	}
	return func(g *policy.Group) bool { return known[g] }
}

// doubtRules returns why the groups that a policy names anew may be typos, as far as idleWarnings does not say it.
func (o *Access) doubtRules(ctx context.Context, current, next *atoll.Policy) (doubts []string) {
	seen := map[string]bool{}
	newGroups := func(p *atoll.Policy) (names []string) {
		for _, rule := range p.GetRules() {
			for _, subject := range rule.GetSubjects() {
				if name, is := policy.GroupOf(subject); is && !seen[policy.FoldSubject(subject)] {
					seen[policy.FoldSubject(subject)], names = true, append(names, name)
				}
			}
		}
		return names
	}
	newGroups(current)
	for _, empty := range o.emptyGroups(ctx, newGroups(next)) {
		if empty.nearest != "" || o.outsiders().isFromIssuer(empty.name) {
			doubts = append(doubts, o.People().EmptyGroup(empty.name, empty.nearest))
		}
	}
	return brief.List(doubts, maxWarned, "%d more groups may be typos")
}

// doubtGroups warns of groups that an account was put into, and that give it nothing. Unless the account is new, it does so only where a
// group of a similar name is in use. answer is nil after a failure.
func (o *Access) doubtGroups(answer *access.AccountAnswer, added []string, isNew bool) {
	if answer == nil {
		return
	}
	rules := o.Store.LocalPolicy()
	unused := slices.DeleteFunc(slices.Clone(added), rules.UsesGroup)
	if len(unused) == 0 {
		return
	}
	groups := policy.NewGroups(o.External.directory)
	groups.AddUses(rules)
	for _, name := range unused {
		if nearest := groups.Nearest(name, (*policy.Group).IsUsed); isNew || nearest != "" {
			answer.Warnings = append(answer.Warnings, permissions.UnusedGroup(name, nearest))
		}
	}
}

package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// ExternalIdentities are those who can log in without an account.
type ExternalIdentities struct {
	// file says that there is a password file. Its users may have any name without a colon.
	file bool
	// prefixes are those of other issuers' users and groups.
	prefixes []string
	// directory is the one of them that the directory has; empty for none.
	directory string
	// records has the issuers of workloads. It is set by outsiders.
	records *metadata.Store
}

// outsiders returns those of the node's settings together with the workloads.
func (o *Access) outsiders() ExternalIdentities {
	all := o.External
	all.records = o.Store
	return all
}

func (o ExternalIdentities) isWorkload(name string) bool {
	return o.records.LocalIssuerOf(name) != nil
}

// ExternalIdentitiesOf returns who can log in without an account by this configuration.
func ExternalIdentitiesOf(cfg settings.AuthConfig) (o ExternalIdentities) {
	o.file = cfg.Htpasswd != ""
	for _, issuer := range cfg.Issuers {
		o.prefixes = append(o.prefixes, issuer.Prefix)
	}
	if len(cfg.LDAP.URL) > 0 {
		o.prefixes, o.directory = append(o.prefixes, cfg.LDAP.Prefix), cfg.LDAP.Prefix
	}
	return o
}

// isFromIssuer reports whether a user or group of another issuer can have this name.
func (o ExternalIdentities) isFromIssuer(name string) bool {
	return o.isWorkload(name) ||
		slices.ContainsFunc(o.prefixes, func(prefix string) bool { return len(name) > len(prefix) && strings.HasPrefix(name, prefix) })
}

// isFromDirectory reports whether a user or group of the directory can have this name.
func (o ExternalIdentities) isFromDirectory(name string) bool {
	return o.directory != "" && strings.HasPrefix(name, o.directory)
}

// subject returns the user without an account who has this name.
func (o ExternalIdentities) subject(name string) policy.Subject {
	return policy.Subject{Kind: policy.User, Name: name, IgnoresCase: o.isFromDirectory(name), Workload: o.isWorkload(name)}
}

// canBeUser reports whether a user without an account can have this name.
func (o ExternalIdentities) canBeUser(name string) bool {
	return o.file && !strings.Contains(name, ":") || o.isFromIssuer(name)
}

// checkNames refuses a subject and groups that can't exist.
func (o ExternalIdentities) checkNames(who policy.Subject, groups []string) error {
	if who.Kind != policy.Anonymous && !metadata.IsAccountName(who.Name) && (who.Kind == policy.Robot || !o.canBeUser(who.Name)) {
		return o.noSuchName(who.String())
	}
	for _, group := range groups {
		if !metadata.IsAccountName(group) && !o.isFromIssuer(group) {
			return o.noSuchName("group:" + group)
		}
	}
	return nil
}

func (o ExternalIdentities) noSuchName(subject string) error {
	issuers := "this node has no other issuer configured (auth.issuers), and no directory (auth.ldap)"
	prefixes := slices.Clone(o.prefixes)
	for _, issuer := range o.records.LocalIssuers() {
		prefixes = append(prefixes, issuer.GetName()+":")
	}
	if len(prefixes) > 0 {
		issuers = "names from issuers and directories begin with " + brief.Join(prefixes, maxWarned, " or ")
	}
	return fmt.Errorf("%q can't exist: it is no name for an account or group (%s), and %s", subject, metadata.AccountNameRule, issuers)
}

// mayDoNothing warns that no rule applies to an account.
func mayDoNothing(who policy.Subject) string {
	return fmt.Sprintf("%s has no permissions yet: no rule of the policy and no project names it or one of its groups ('atoll policy set', or 'atoll robot rights' for a robot)", who)
}

// idleWarnings warns of new rules whose subjects don't exist, and of accounts without rights: one may be the misspelt name
// of the other. Users without an account are not known here, so they get no warning.
func (o *Access) idleWarnings(ctx context.Context, current, next *atoll.Policy) (warnings []string, err error) {
	compiled := o.Store.LocalPolicy().WithRules(next)
	there := map[string]bool{}
	for _, rule := range current.Rules {
		for _, subject := range rule.Subjects {
			there[policy.FoldSubject(subject)] = true // already warned of, or intended
		}
	}
	var idle []string
	err = o.everyAccount(ctx, func(record *atoll.Account) bool {
		who := metadata.SubjectOf(record)
		there[who.String()] = true
		for _, group := range who.Groups {
			there["group:"+group] = true
		}
		if !record.Disabled && !compiled.AnyRight(who) {
			idle = append(idle, who.String())
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	var missing []string
	for _, rule := range next.Rules {
		for _, subject := range rule.Subjects {
			kind, name, named := strings.Cut(subject, ":")
			outside := kind == "group" && o.outsiders().isFromIssuer(name) || kind == "user" && o.outsiders().canBeUser(name)
			isPattern := strings.Contains(name, "*") // may match future names
			if named && !isPattern && !there[policy.FoldSubject(subject)] && !outside && !slices.Contains(missing, subject) {
				missing = append(missing, subject)
			}
		}
	}
	if len(missing) > 0 {
		warnings = append(warnings, "some rules are for users or groups that don't exist yet: "+firstOf(missing))
	}
	if len(idle) > 0 {
		warnings = append(warnings, "no rule grants anything to "+firstOf(idle))
	}
	return warnings, nil
}

// maxWarned bounds the names in a warning.
const maxWarned = 10

// firstOf lists the first names and counts the others.
func firstOf(names []string) string {
	return brief.Join(names, maxWarned, ", ")
}

package apply

import (
	"cmp"
	"context"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func isRobot(account *proto.Account) bool {
	return account.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT
}

func kindOf(account *proto.Account) string {
	if isRobot(account) {
		return kindRobot
	}
	return kindUser
}

func userOf(record *proto.Account) configfile.User {
	return configfile.User{Description: record.GetDescription(), Groups: slices.Sorted(slices.Values(record.GetGroups())), Disabled: record.GetDisabled()}
}

// robotOf names the project only if the robot's name does not.
func robotOf(record *proto.Account) configfile.Robot {
	user := userOf(record)
	robot := configfile.Robot{Description: user.Description, Groups: user.Groups, Disabled: user.Disabled}
	if isRobot(record) && record.GetProject() != policy.ProjectOfRobot(record.GetName()) {
		robot.Project = cmp.Or(record.GetProject(), configfile.NoProject)
	}
	for _, rule := range record.GetRules() {
		robot.Rules = append(robot.Rules, configfile.Permission{Repositories: rule.GetRepositories(), Rights: rule.GetRights()})
	}
	return robot
}

func dumpAccounts(d *dumper) {
	byKind := map[string][]*proto.Account{}
	for _, account := range d.accounts {
		byKind[kindOf(account)] = append(byKind[kindOf(account)], account)
	}
	d.file.Users = objectsOf(byKind[kindUser], userOf)
	d.file.Robots = objectsOf(byKind[kindRobot], robotOf)
}

// accountEdit is what becomes of an account.
type accountEdit struct {
	at        configfile.Path
	old, next *proto.Account
	// credentials sets its password or secrets; nil if they stay. details says how.
	credentials func(*proto.Account) error
	details     []string
}

func (p *plan) planAccounts() {
	listed := map[string]configfile.Path{}
	for _, written := range names(p.in.Users) {
		if e := p.beginAccount(listed, pathOf(kindUser, written), proto.AccountKind_ACCOUNT_KIND_USER); e != nil {
			user := p.complete(e.at, p.in.Users[written], userOf(e.old), e.old != nil)
			p.describeAccount(e, user)
			_, same := p.samePassword.Load(written)
			withheld := p.withholdsPassword(e, supplied(user.Password), same)
			if same {
				e.adoptPassword()
			} else if !withheld && !p.isReplaced(e, user.Password) {
				p.wantPassword(e, user.Password)
			}
			p.wantPasswordHash(e, user)
			p.planAccount(e)
		}
	}
	for _, written := range names(p.in.Robots) {
		if e := p.beginAccount(listed, pathOf(kindRobot, written), proto.AccountKind_ACCOUNT_KIND_ROBOT); e != nil {
			p.wantRobot(e, p.complete(e.at, p.in.Robots[written], robotOf(e.old), e.old != nil))
			p.planAccount(e)
		}
	}
	for _, name := range names(p.old.accounts) {
		old := p.old.accounts[name]
		_, leaves := p.leaving[metadata.SubjectOf(old).String()]
		if listed[name] == nil && (leaves || p.losesProject(old.GetProject())) {
			p.pruneAccount(old)
		}
	}
	p.refuseMovedSecrets(listed)
}

// findLeaving notes the accounts that are pruned, by themselves or with their projects.
func (p *plan) findLeaving() {
	p.leaving = map[string]bool{}
	listed := map[string]bool{}
	for _, written := range slices.Concat(names(p.in.Users), names(p.in.Robots)) {
		name, _ := policy.FoldName(written)
		listed[name] = true
	}
	for _, name := range names(p.old.accounts) {
		old := p.old.accounts[name]
		_, keepsProject := p.in.Projects[old.GetProject()]
		losesProject := old.GetProject() != "" && !keepsProject && p.prunes(kindProject, old.GetProject())
		if !listed[name] && (p.goes(kindOf(old), name) || losesProject) {
			p.leaving[metadata.SubjectOf(old).String()] = false
		}
	}
}

// pruneAccount removes an account. One with roles or rules is disabled first and goes after them, so that a repeated run still finds those.
func (p *plan) pruneAccount(old *proto.Account) {
	name, when := old.GetName(), stageRemove
	delete(p.next.accounts, name)
	if p.leaving[metadata.SubjectOf(old).String()] {
		disabled := pb.CloneOf(old)
		disabled.Disabled, when = true, stageWiden
		first := &configfile.ConfigChange{Action: configfile.Change, Kind: kindOf(old), Name: name, Details: []string{"disabled true"}}
		p.at(stageRemove, first, func(ctx context.Context) error { return p.writeAccount(ctx, old, disabled, nil) })
	}
	p.at(when, p.note(configfile.Remove, kindOf(old), name, nil), func(ctx context.Context) error {
		if err := p.Store.EndWarming(ctx, metadata.SubjectOf(old)); err != nil {
			return err
		}
		return p.Store.AsFiles().DeleteAccount(ctx, name)
	})
}

// beginAccount returns an edit that changes nothing yet, or nil if the account can't have this name.
func (p *plan) beginAccount(listed map[string]configfile.Path, at configfile.Path, kind proto.AccountKind) *accountEdit {
	name, _ := policy.FoldName(at[1])
	first, old := listed[name], p.old.accounts[name]
	listed[name] = at
	switch {
	case !metadata.IsAccountName(at[1]):
		p.in.Refusef(at, "this is not a valid name: %s", metadata.AccountNameRule)
	case first != nil:
		p.in.Refusef(at, "the name is taken at %s, since users and robots share their names, whatever the case: choose another", p.in.Place(first))
	case old != nil && old.GetKind() != kind:
		p.in.Refusef(at, "a %s has this name: choose another, or remove that account first", kindOf(old))
	case p.isRemoved(strings.TrimSuffix(at[0], "s") + ":" + name):
	default:
		return &accountEdit{at: at, old: old, next: copyOr(old, &proto.Account{Name: name, Kind: kind})}
	}
	return nil
}

// describeAccount sets what users and robots share.
func (p *plan) describeAccount(e *accountEdit, given configfile.User) {
	e.next.Description, e.next.Disabled, e.next.Groups = given.Description, given.Disabled, nil
	if p.staysDisabled(e, given) || p.keepsDisabled(e) {
		e.next.Disabled = true
	}
	for _, group := range given.Groups {
		if !metadata.IsAccountName(group) {
			p.in.Refusef(e.at.To("groups"), "%.80q is not a valid name of a group: %s", group, metadata.AccountNameRule)
			continue
		}
		folded, _ := policy.FoldName(group)
		e.next.Groups = append(e.next.Groups, folded)
	}
	written := e.next.GetGroups()
	e.next.Groups = p.mergeGroups(e.at, e.old.GetGroups(), written)
	if p.prune || p.in.Has(e.at.To("groups")) {
		e.next.Groups = p.keepUneditedEntries(e.at, written, e.next.GetGroups(), e.old.GetGroups(), func(group string) entryName { return nameEntry(group, "") })
	}
	slices.Sort(e.next.Groups)
	e.next.Groups = slices.Compact(e.next.Groups)
}

func (p *plan) wantRobot(e *accountEdit, given configfile.Robot) {
	p.describeAccount(e, configfile.User{Description: given.Description, Groups: given.Groups, Disabled: given.Disabled})
	project := unless(configfile.NoProject, cmp.Or(given.Project, e.old.GetProject(), policy.ProjectOfRobot(e.next.GetName())))
	if e.old != nil && project != e.old.GetProject() {
		p.in.Refusef(e.at.To("project"), "its project is %s, and stays that: say so, or remove the robot first", cmp.Or(e.old.GetProject(), configfile.NoProject))
	} else if p.hasProject(e.at.To("project"), project, ", or give the robot 'project: "+configfile.NoProject+"'") {
		e.next.Project = project
	}
	var rules []*proto.PolicyRule
	for _, rule := range given.Rules {
		rules = append(rules, &proto.PolicyRule{Repositories: rule.Repositories, Rights: rule.Rights})
	}
	if p.prune || p.in.Has(e.at.To("rules")) {
		rules = p.keepUneditedEntries(e.at, rules, rules, e.old.GetRules(), nameRule)
	}
	if at := e.at.To("rules"); !p.in.Damaged(e.at) && !p.in.Refuse(at, policy.CheckOwn(rules)) &&
		(project == "" || !p.in.Refuse(at, policy.CheckProjectOwn(project, rules))) {
		e.next.Rules = rules
	}
	p.wantSecret(e, given)
}

// planAccount changes an account in up to two steps: rights go before the policy and the projects change, and come after that.
func (p *plan) planAccount(e *accountEdit) {
	old, next := e.old, e.next
	was := robotOf(old)
	if was.Disabled && !next.GetDisabled() {
		was.Disabled, e.details = false, append(e.details, "enabled (was disabled)")
	}
	details := append(configfile.Differences(was, robotOf(next)), e.details...)
	if old != nil && len(details) == 0 {
		return
	}
	p.next.accounts[next.GetName()] = next
	p.allows(e.at, &proto.Command{Body: &proto.Command_PutAccount{PutAccount: &proto.PutAccount{Account: next}}})
	change := p.put(old != nil, kindOf(next), next.GetName(), details)
	write := func(when stage, record *proto.Account, credentials func(*proto.Account) error) {
		p.at(when, change, func(ctx context.Context) error { return p.writeAccount(ctx, old, record, credentials) })
	}
	switch between := pb.CloneOf(next); {
	case old == nil:
		p.warnUnusable(e)
		write(stageWiden, next, e.credentials)
	case p.isCaller(old): // They keep the groups for both policies until the end, so that they can repeat a run that fails.
		between.Groups = slices.Compact(slices.Sorted(slices.Values(slices.Concat(old.GetGroups(), next.GetGroups()))))
		if len(between.GetGroups()) > len(old.GetGroups()) {
			write(stageNarrow, between, nil)
		}
		write(stageCaller, next, e.credentials)
	default:
		between.Groups = slices.DeleteFunc(between.Groups, func(group string) bool { return !slices.Contains(old.GetGroups(), group) })
		between.Disabled = old.GetDisabled() || next.GetDisabled()
		if e.credentials != nil || len(configfile.Differences(robotOf(old), robotOf(between))) > 0 {
			write(stageNarrow, between, e.credentials)
		}
		if !pb.Equal(between, next) {
			write(stageWiden, next, nil)
		}
	}
}

// writeAccount sets only what files can say: the account may have got a secret or a password since the plan was made.
func (p *plan) writeAccount(ctx context.Context, old, next *proto.Account, credentials func(*proto.Account) error) error {
	edit := func(record *proto.Account) error {
		if record.GetCreatedUnixMs() != old.GetCreatedUnixMs() {
			return errChanged
		}
		record.Description, record.Groups, record.Disabled, record.Rules = next.GetDescription(), next.GetGroups(), next.GetDisabled(), next.GetRules()
		if record.GetDisabled() { // Enabling a user must not revive a link.
			record.Invitation = nil
		}
		if credentials == nil {
			return nil
		}
		return credentials(record)
	}
	if old != nil {
		_, err := p.Store.AsFiles().ChangeAccount(ctx, old.GetName(), edit)
		return err
	}
	record := &proto.Account{Name: next.GetName(), Kind: next.GetKind(), Project: next.GetProject()}
	if err := edit(record); err != nil {
		return err
	}
	return p.Store.AsFiles().PutAccount(ctx, record, nil)
}

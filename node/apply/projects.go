package apply

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	private  = proto.Visibility_VISIBILITY_PRIVATE
	internal = proto.Visibility_VISIBILITY_INTERNAL
	public   = proto.Visibility_VISIBILITY_PUBLIC
)

// minQuota is the smallest quota, in bytes, that a file can give without a unit. A dump always has one.
const minQuota = 1024

// projectOf returns a project as a file has it, without members and rules.
func projectOf(record *proto.Project) configfile.Project {
	project := configfile.Project{
		Description: record.GetDescription(), Visibility: policy.VisibilityName(record.GetVisibility()),
		QuotaTags: record.GetQuotaTags(), SelfService: record.GetSelfService(),
	}
	if record.GetQuotaBytes() > 0 {
		project.Quota = policy.ExactBytes(record.GetQuotaBytes())
	}
	return project
}

// dumpProjects writes the visibility that is in force, since no project can become public while that is forbidden.
func dumpProjects(d *dumper) {
	d.file.Projects = map[string]configfile.Project{}
	for name, record := range d.projects {
		project := projectOf(record)
		if record.GetVisibility() == public && d.settings.GetPublicProjectsForbidden() {
			project.Visibility = policy.VisibilityName(internal)
		}
		project.Members = configfile.Members{}
		for _, member := range record.GetMembers() {
			project.Members[member.GetSubject()] = policy.RoleName(member.GetRole())
		}
		project.Rules = configfile.NoRules
		if rules := record.GetRules(); len(rules.GetImmutable())+len(rules.GetRetention())+len(rules.GetGates()) > 0 {
			project.Rules = configfile.Rules(cmp.Or(string(policy.StoredText(rules.GetText())), string(policy.FormatProjectRules(rules))))
		}
		d.file.Projects[name] = project
	}
}

func (p *plan) planProjects() {
	for _, name := range names(p.in.Projects) {
		at := pathOf(kindProject, name)
		if !p.in.Refuse(at, policy.CheckProjectName(name)) {
			p.planProject(at, p.old.projects[name], p.wantedProject(at, name))
			p.planExceptions(at, name)
		}
	}
	for _, name := range names(p.old.projects) {
		switch _, listed := p.in.Projects[name]; {
		case listed:
		case p.prunes(kindProject, name):
			p.pruneProject(p.old.projects[name])
		case p.drops(pathOf(kindProject, name), whole):
			p.withdrawProject(p.old.projects[name])
		case len(p.leaving) > 0:
			next := pb.CloneOf(p.old.projects[name])
			next.Members = p.withoutLeaving(next.GetMembers())
			p.planProject(pathOf(kindProject, name), p.old.projects[name], next)
		}
	}
	p.checkRoomForExceptions()
}

func (p *plan) wantedProject(at configfile.Path, name string) *proto.Project {
	old := p.old.projects[name]
	given, next := p.complete(at, p.in.Projects[name], projectOf(old), old != nil), copyOr(old, &proto.Project{Name: name})
	quota, err := policy.ParseBytes(cmp.Or(given.Quota, "0"))
	if !p.in.Refuse(at.To("quota"), err) && quota > 0 && quota < minQuota && !strings.HasSuffix(given.Quota, "B") {
		p.in.Refusef(at.To("quota"), "a quota of %d bytes probably lacks its unit: write it like %[1]dGiB, or 0 for no limit", quota)
	}
	next.Description, next.QuotaBytes, next.QuotaTags, next.SelfService = given.Description, uint64(quota), given.QuotaTags, given.SelfService
	next.Visibility, err = policy.ParseVisibility(cmp.Or(given.Visibility, policy.VisibilityName(private)))
	p.in.Refuse(at.To("visibility"), err)
	switch forbidden := p.next.settings.GetPublicProjectsForbidden(); {
	case forbidden && old.GetVisibility() == public && next.GetVisibility() == internal:
		next.Visibility = public // It counts as internal already, and a dump says so.
		p.warn("these projects count as internal, but are public again once projects.public is true: %s; "+
			"set it by applying these files, or change the projects by themselves", name)
	case forbidden && old.GetVisibility() != public && next.GetVisibility() == public:
		p.in.Refusef(at.To("visibility"), "public projects are forbidden (projects.public): make it internal instead")
	}
	next.Members = p.withoutLeaving(next.GetMembers())
	if given.Members != nil || p.isWithdrawn(at, "members") {
		next.Members = p.wantedMembers(at, next, given.Members)
	}
	if given.Rules != "" || p.withdraws(at, "rules") {
		rules, err := p.wantedRules(at, next, cmp.Or(given.Rules, configfile.NoRules))
		if !p.in.Refuse(at.To("rules"), err) && (policy.Diff(old.GetRules(), rules) != "" || decidesGates(old.GetRules(), rules)) {
			next.Rules = rules
		}
	}
	return next
}

func (p *plan) wantedRules(at configfile.Path, old *proto.Project, given configfile.Rules) (*proto.Policy, error) {
	rules, err := p.parseRules(at, given)
	if err != nil {
		return nil, err
	}
	if merged := p.mergeRules(at, old.GetRules(), rules); merged != nil {
		return policy.ParseProjectRules(old.GetName(), policy.FormatProjectRules(merged))
	}
	return rules, nil
}

// withoutLeaving takes the accounts that are pruned from members, so that nobody gets their roles with their names.
func (p *plan) withoutLeaving(members []*proto.Member) []*proto.Member {
	return slices.DeleteFunc(members, func(member *proto.Member) bool { return p.losesRules(member.GetSubject()) })
}

func (p *plan) wantedMembers(project configfile.Path, old *proto.Project, given configfile.Members) []*proto.Member {
	at := project.To("members")
	roles := map[string]proto.Role{}
	var inFiles []*proto.Member
	for _, written := range names(given) {
		subject, err := policy.ParseMember(written)
		switch _, twice := roles[subject]; {
		case err != nil:
			p.in.Refuse(at.To(written), err)
		case twice:
			p.in.Refusef(at.To(written), "member %s is listed twice, in different spellings: keep one", subject)
		case p.isRemoved(subject): // A namesake keeps the role that somebody has given it.
			if at := slices.IndexFunc(old.GetMembers(), func(m *proto.Member) bool { return m.GetSubject() == subject }); at >= 0 {
				roles[subject] = old.GetMembers()[at].GetRole()
			}
		default:
			role, _ := policy.ParseRole(given[written]) // The reader has refused unknown ones.
			roles[subject] = max(role, proto.Role_ROLE_READER)
			inFiles = append(inFiles, &proto.Member{Subject: subject, Role: roles[subject]})
			p.give(project, "member "+subject)
		}
	}
	for _, member := range old.GetMembers() {
		if _, listed := roles[member.GetSubject()]; listed || p.prune || p.drops(project, "member "+member.GetSubject()) {
			continue
		}
		roles[member.GetSubject()] = member.GetRole()
		if !p.isOfSource(project) {
			p.warn("members that the files leave out stay, unless you prune: %s", member.GetSubject()+" in "+old.GetName())
		}
	}
	var members []*proto.Member
	for _, subject := range names(roles) {
		members = append(members, &proto.Member{Subject: subject, Role: roles[subject]})
	}
	withRole := func(m *proto.Member) entryName { return nameEntry(m.GetSubject(), policy.RoleName(m.GetRole())) }
	members = p.keepUneditedEntries(project, inFiles, members, old.GetMembers(), withRole)
	slices.SortFunc(members, func(a, b *proto.Member) int { return strings.Compare(a.GetSubject(), b.GetSubject()) })
	return members
}

func (p *plan) planProject(at configfile.Path, old, next *proto.Project) {
	if pb.Equal(old, next) {
		return
	}
	name := next.GetName()
	p.next.projects[name] = next
	p.refuseTakeover(at, old, next)
	p.in.Refuse(at, policy.CheckProject(next))
	p.allows(at, &proto.Command{Body: &proto.Command_PutProject{PutProject: &proto.PutProject{Project: next}}})
	if old == nil {
		p.hasRoom(at, len(p.next.projects), metadata.MaxProjects, "projects")
	}
	if _, listed := p.in.Upstreams[name]; next.GetSelfService() && (listed || p.Store.LocalUpstream(name) != nil) {
		p.in.Refusef(at.To("self-service"), "an upstream has this name, so the project must be an operator's: set self-service to false")
	}
	if hasOwner(old) && !hasOwner(next) {
		p.warn("no owner is left in %s, so that only operators manage it", name)
	}
	p.warnings = append(p.warnings, policy.DoubtDropped("project "+name, old.GetRules(), next.GetRules())...)
	if deletesOtherwise(old.GetRules(), next.GetRules()) {
		p.warnOfRetention("project "+name, next.GetRules())
	}
	when, was, is := stageProjects, old.GetVisibility(), next.GetVisibility()
	if is == public && was != public || old != nil && was == private && is != private {
		when = stageOpen
	}
	p.at(when, p.put(old != nil, kindProject, name, policy.DiffProjects(old, next)), func(ctx context.Context) error {
		if old != nil || !next.GetSelfService() {
			return p.writeProject(ctx, name, old, next)
		}
		// The state machine would take the operator for a user who creates a project, with the limits for those.
		adopted := pb.CloneOf(next)
		adopted.SelfService = false
		if err := p.writeProject(ctx, name, nil, adopted); err != nil {
			return err
		}
		return p.Store.EditProject(ctx, name, func(_ *policy.Compiled, current *proto.Project) (metadata.ProjectEdit, error) {
			if current != nil {
				current.SelfService = true
			}
			return metadata.ProjectEdit{Next: current}, nil
		})
	})
}

// errChanged ends a run whose plan no longer fits.
var errChanged = &api.Error{Status: http.StatusConflict, Code: "changed", Message: "somebody else has changed it meanwhile"}

// writeProject replaces a project, or deletes it for nil, unless it has changed since the plan was made.
func (p *plan) writeProject(ctx context.Context, name string, old, next *proto.Project) error {
	return p.Store.EditProject(ctx, name, func(_ *policy.Compiled, current *proto.Project) (metadata.ProjectEdit, error) {
		if current.GetRevision() != old.GetRevision() {
			return metadata.ProjectEdit{}, errChanged
		}
		return metadata.ProjectEdit{Next: pb.CloneOf(next)}, nil
	})
}

func hasOwner(p *proto.Project) bool {
	return slices.ContainsFunc(p.GetMembers(), func(m *proto.Member) bool { return m.GetRole() == proto.Role_ROLE_OWNER })
}

// pruneProject removes an empty project. The state machine, too, refuses one that has images.
func (p *plan) pruneProject(old *proto.Project) {
	name := old.GetName()
	used, err := p.Store.LocalHasImagesIn(name)
	if p.unread = errors.Join(p.unread, err); used {
		p.in.Refusef(pathOf(kindProject, name), "it is not in the files, but has repositories or history, which would lose their protection: "+
			"add it to the files, or remove it by itself first")
		return
	}
	delete(p.next.projects, name)
	p.at(stageRetire, p.note(configfile.Remove, kindProject, name, nil), func(ctx context.Context) error { return p.writeProject(ctx, name, old, nil) })
}

// losesProject reports whether a robot or webhook of this project goes with it.
func (p *plan) losesProject(name string) bool { return name != "" && p.next.projects[name] == nil }

// refusePrunedMembers refuses members whose accounts are pruned. The next account of such a name would get the role.
func (p *plan) refusePrunedMembers() {
	pruned := map[string]bool{}
	for name, old := range p.old.accounts {
		pruned[metadata.SubjectOf(old).String()] = p.next.accounts[name] == nil
	}
	for _, name := range names(p.in.Projects) {
		for _, written := range names(p.in.Projects[name].Members) {
			if subject, err := policy.ParseMember(written); err == nil && pruned[subject] {
				p.in.Refusef(pathOf(kindProject, name, "members", written), "the account of %s is pruned, and whoever gets that name later "+
					"would have this role: remove the member, or add the account to the files", subject)
			}
		}
	}
}

// doubtMembers points out the members of changed projects whose names may be typos.
func (p *plan) doubtMembers(ctx context.Context) {
	known := map[string]bool{}
	for _, account := range p.next.accounts {
		known[metadata.SubjectOf(account).String()] = true
		for _, group := range account.GetGroups() {
			known["group:"+group] = true
		}
	}
	var subjects []string
	for _, name := range names(p.in.Projects) {
		if p.next.projects[name] == p.old.projects[name] {
			continue
		}
		for _, member := range p.next.projects[name].GetMembers() {
			if subject := member.GetSubject(); !known[subject] && len(subjects) < maxNamed {
				known[subject], subjects = true, append(subjects, subject)
			}
		}
	}
	p.warnings = append(p.warnings, p.DoubtMembers(ctx, subjects)...)
}

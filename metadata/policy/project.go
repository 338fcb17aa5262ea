package policy

import (
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// ProjectName returns the first element of a repository's name or of a pattern. A project of that name need not exist.
func ProjectName(repository string) string { return repository[:endOfElement(repository, 0)] }

// Project is a project prepared for fast decisions. It never changes, so goroutines can share it.
type Project struct {
	Name string
	// ID and Revision are the log indexes at which it was created and last changed.
	ID, Revision uint64
	// CreatedUnixMs stays the same in a cluster that it is restored to.
	CreatedUnixMs int64
	// SelfService says that Creator has chosen the name, and no operator has adopted the project since.
	SelfService bool
	Creator     string

	visibility proto.Visibility
	// exact has the members for all subjects but those that ignore case.
	exact, caseless map[principal]proto.Role
	immutable       []compiledTags
	retention       []compiledRetention
	gates           []Gate
	quota           Quota
}

// CompileProject prepares a project. It must have passed CheckProject: invalid parts of it give no rights.
func CompileProject(record *proto.Project) *Project {
	p := &Project{
		Name: record.GetName(), ID: record.GetId(), Revision: record.GetRevision(), SelfService: record.GetSelfService(), Creator: record.GetCreatedBy(),
		CreatedUnixMs: record.GetCreatedUnixMs(), visibility: record.GetVisibility(), immutable: compileImmutable(record.GetRules().GetImmutable()),
		exact: compileMembers(record.GetMembers(), false), caseless: compileMembers(record.GetMembers(), true),
		quota: Quota{Scope{record.GetName(), true}, record.GetQuotaBytes(), record.GetQuotaTags(), defaultWarnPercent},
		gates: compileGates(record.GetName(), record.GetRules().GetGates()),
	}
	if maps.Equal(p.exact, p.caseless) { // as it mostly is: this halves the memory
		p.caseless = p.exact
	}
	for _, rule := range record.GetRules().GetRetention() {
		p.retention = append(p.retention, compileRetention(rule))
	}
	return p
}

func compileMembers(members []*proto.Member, ignoreCase bool) map[principal]proto.Role {
	roles := make(map[principal]proto.Role, len(members))
	for _, member := range members {
		if who, err := parsePrincipal(member.GetSubject()); err == nil {
			who = who.folded(ignoreCase)
			roles[who] = max(roles[who], member.GetRole())
		}
	}
	return roles
}

// isPrivate is false for no project.
func (p *Project) isPrivate() bool {
	return p != nil && p.visibility == proto.Visibility_VISIBILITY_PRIVATE
}

// Projects are all projects of a cluster. The zero value has none. They never change, so goroutines can share them.
type Projects struct{ byName map[string]*Project }

// NewProjects returns a set of projects.
func NewProjects(all []*Project) Projects {
	byName := make(map[string]*Project, len(all))
	for _, p := range all {
		byName[p.Name] = p
	}
	return Projects{byName}
}

// With returns the set with one more project, or with another version of one.
func (all Projects) With(p *Project) Projects {
	byName := maps.Clone(all.byName)
	if byName == nil {
		byName = map[string]*Project{}
	}
	byName[p.Name] = p
	return Projects{byName}
}

// Without returns the set without a project.
func (all Projects) Without(name string) Projects {
	byName := maps.Clone(all.byName)
	delete(byName, name)
	return Projects{byName}
}

// Len returns their number.
func (all Projects) Len() int { return len(all.byName) }

// Sorted returns them by name.
func (all Projects) Sorted() []*Project {
	return slices.SortedFunc(maps.Values(all.byName), func(a, b *Project) int { return strings.Compare(a.Name, b.Name) })
}

// SelfServiceBy counts the self-service projects that an account has created.
func (all Projects) SelfServiceBy(account string) (count int) {
	for _, p := range all.byName {
		if p.SelfService && p.Creator == account {
			count++
		}
	}
	return count
}

// WithProjects returns the policy for a cluster that has these projects.
func (c *Compiled) WithProjects(projects Projects) *Compiled {
	with := *c
	with.projects = projects
	return &with
}

// WithPublicForbidden returns the policy for a cluster whose public projects count as internal, or no longer do.
func (c *Compiled) WithPublicForbidden(forbidden bool) *Compiled {
	with := *c
	with.publicForbidden = forbidden
	return &with
}

// Projects returns those that WithProjects was given.
func (c *Compiled) Projects() Projects { return c.projects }

// Project returns the project that a repository belongs to, or nil. A project's own name finds it, too.
func (c *Compiled) Project(repository string) *Project {
	return c.projects.byName[ProjectName(repository)]
}

// InPrivateProject reports whether a repository belongs to a private project.
func (c *Compiled) InPrivateProject(repository string) bool { return c.Project(repository).isPrivate() }

// WouldPublish reports whether a copy would take something from a private project to a repository that is in none.
func (c *Compiled) WouldPublish(from, to string) bool {
	return c.InPrivateProject(from) && !c.InPrivateProject(to)
}

// Visibility returns the one that is in force for a project.
func (c *Compiled) Visibility(p *Project) proto.Visibility {
	if c.publicForbidden {
		return min(p.visibility, proto.Visibility_VISIBILITY_INTERNAL)
	}
	return p.visibility
}

// IsInsider reports whether the subject is a member or a robot of a repository's project, or administers the repository.
func (c *Compiled) IsInsider(who Subject, repository string) bool {
	if p := c.Project(repository); p != nil && (who.Project == p.Name || p.Role(who) != proto.Role_ROLE_UNSPECIFIED) {
		return true
	}
	return c.Rights(who, repository).Has(Admin)
}

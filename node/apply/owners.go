package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Users create projects, and owners create robots and webhooks, of which the operator's files know nothing. So a run prunes such an
// object only if files have named it before. The cluster records that, with what tells the object from a later one of its name.

const (
	// namedSource has these records, in sections that begin with namedPrefix. No file has such a section.
	namedSource, namedPrefix = "apply-named", "named-"

	sparedAsCreated   = "project owners have created these, and no file has named them, so they stay: %s; remove each by itself if it is to go"
	sparedWithObjects = "these stay, since their owners have created robots or webhooks in them: %s; remove each by itself if it is to go"
)

// creation says how a project, a robot or a webhook came to be.
type creation struct {
	project string
	// account is empty if it is not known.
	account string
	// mark differs from that of any other object that has had the name.
	mark string
}

// creations returns those of the projects of users, and of the robots and webhooks that accounts have created in projects.
func (e *Engine) creations(s *state) map[object]creation {
	all := map[object]creation{}
	add := func(kind, name, project, account string, mark any) {
		if project != "" && (kind == kindProject || account != "" && account != string(login.MethodOperator)) {
			all[objectAt(pathOf(kind, name))] = creation{project, account, fmt.Sprint("created ", mark)}
		}
	}
	for name, project := range s.projects {
		if project.GetSelfService() {
			add(kindProject, name, name, project.GetCreatedBy(), project.GetCreatedUnixMs())
		}
	}
	for name, account := range s.accounts {
		add(kindRobot, name, account.GetProject(), account.GetCreatedBy(), account.GetCreatedUnixMs())
	}
	for _, hook := range e.Store.LocalWebhooks() {
		add(kindWebhook, hook.GetName(), hook.GetProject(), hook.GetAccount(), hook.GetId())
	}
	return all
}

func namedObject(o object) object { return object{namedPrefix + o.section, o.name} }

// readNamed returns the records of namedSource.
func (e *Engine) readNamed() (parts, error) {
	named := parts{}
	records, err := e.Store.LocalProvenance()
	for _, record := range records {
		if record.GetSource() == namedSource {
			named.add(object{record.GetSection(), record.GetName()}, record.GetParts()...)
		}
	}
	return named, err
}

func (p *plan) objectsInFiles() map[object]bool {
	objects := map[object]bool{}
	for _, at := range p.in.Paths() {
		if len(at) == 2 {
			objects[objectAt(at)] = true
		}
	}
	return objects
}

// findSpared notes what owners have created and no files have named, and the projects that would take it along.
func (p *plan) findSpared() {
	p.spared = map[object]string{}
	if !p.prune {
		return
	}
	named, err := p.readNamed()
	p.unread = errors.Join(p.unread, err)
	rules := p.Store.LocalPolicy()
	inFiles := p.objectsInFiles()
	for o, created := range p.creations(p.old) {
		at := configfile.Path{o.section, o.name}
		wasNamed := named[namedObject(o)][created.mark] || p.earlier[o][whole] || p.logins.earlier[contentObject(at)] != nil
		if !wasNamed && !inFiles[o] && (o.section == kindProject+"s" || !p.isByOperator(rules, created)) {
			project := objectAt(pathOf(kindProject, created.project))
			p.spared[project] = cmp.Or(p.spared[project], sparedWithObjects)
			p.spared[o] = sparedAsCreated
		}
	}
}

// isByOperator reports whether the creator operates the cluster, and is no owner of the project. The cluster does not know the
// groups of somebody without an account, so in doubt it is an owner.
func (p *plan) isByOperator(rules *policy.Compiled, created creation) bool {
	who, err := policy.ParseSubject(created.account)
	if err != nil {
		return false
	}
	name, _ := policy.FoldName(who.Name)
	if account := p.old.accounts[name]; account != nil && metadata.SubjectOf(account).Kind == who.Kind {
		who = metadata.SubjectOf(account)
	}
	if created.account == p.caller.Name() {
		who = p.caller.Subject
	}
	project := rules.Project(created.project)
	return rules.Operates(who) && (project == nil || project.Role(who) != proto.Role_ROLE_OWNER)
}

// spares reports whether an object stays that would be pruned, and says so.
func (p *plan) spares(kind, name string) bool {
	o := objectAt(pathOf(kind, name))
	warning, spared := p.spared[o]
	if spared {
		p.warn(warning, o.describe(whole))
	}
	return spared
}

// changedNames returns the records that are to be written for a state: of what the files name, and of what is gone.
func (p *plan) changedNames(s *state) ([]*proto.Provenance, error) {
	if !p.Store.IsPrimary() {
		return nil, nil
	}
	named, err := p.readNamed()
	inFiles := p.objectsInFiles()
	next := parts{}
	for o, created := range p.creations(s) {
		if inFiles[o] || named[namedObject(o)][created.mark] {
			next.add(namedObject(o), created.mark)
		}
	}
	return changedRecords(namedSource, named, next), err
}

// recordNames follows the other writes of a run, since those create objects. It also ends a run that has changed nothing.
func (p *plan) recordNames(ctx context.Context) error {
	s, err := p.read(ctx)
	if err != nil {
		return err
	}
	records, err := p.changedNames(s)
	if err != nil {
		return err
	}
	return p.Store.PutProvenance(ctx, records)
}

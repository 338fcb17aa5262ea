package apply

import (
	"errors"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// withdrawProject takes from a project what its source has given. What is left of it protects its images and their history, or has
// something that was made here. Otherwise it is removed.
func (p *plan) withdrawProject(old *proto.Project) {
	name := old.GetName()
	at := pathOf(kindProject, name)
	next := p.wantedProject(at, name)
	used, err := p.Store.LocalHasImagesIn(name)
	p.unread = errors.Join(p.unread, err)
	if !used && len(next.GetMembers())+len(entriesOf(next.GetRules())) == 0 && !p.keepsObjectsOf(name) {
		p.pruneProject(old)
		return
	}
	p.give(at, whole)
	if id := sourceID(names(p.earlier[objectAt(at)])); id != "" {
		p.give(at, idPart+id)
	}
	p.keepGates(at, old, next)
	p.planProject(at, old, next)
	p.planExceptions(at, name)
	p.warn("the source no longer has these projects, which stay as private ones while they have images, history or anything that was made here: %s", name)
}

// keepGates leaves a withdrawn project its gates, so that no image that they have refused comes back from history without them.
func (p *plan) keepGates(at configfile.Path, old, next *proto.Project) {
	gates := old.GetRules().GetGates()
	if len(next.GetRules().GetGates()) == len(gates) {
		return
	}
	p.give(at, "rules")
	for _, entry := range entriesOf(&proto.Policy{Gates: gates}) {
		if p.isWithdrawn(at, partOf(entry)) {
			p.give(at, partOf(entry))
		}
	}
	kept := &proto.Policy{Immutable: next.GetRules().GetImmutable(), Retention: next.GetRules().GetRetention(), Gates: gates}
	rules, err := policy.ParseProjectRules(old.GetName(), policy.FormatProjectRules(kept))
	p.in.Refuse(at, err)
	next.Rules = rules
}

// refuseTakeover keeps a source from opening the images of a project that was made here. There, anybody may have chosen that name.
func (p *plan) refuseTakeover(at configfile.Path, old, next *proto.Project) {
	if old == nil || !p.isOfSource(at) || p.earlier[objectAt(at)] != nil {
		return
	}
	opens := next.GetVisibility() != old.GetVisibility() && next.GetVisibility() != private
	isLaterFile := p.stored[p.in.Source] != nil // The first may follow files that had no source.
	admits := isLaterFile && len(next.GetMembers()) > len(old.GetMembers())
	used, err := p.Store.LocalHasImagesIn(old.GetName())
	p.unread = errors.Join(p.unread, err)
	if used && (opens || admits) {
		p.in.Refusef(at, "a project of this name was made here, and that of the source would open its images to others: "+
			"remove one of the two, or first give this one the same visibility and members")
	}
}

// keepsObjectsOf reports whether a project has a robot or a webhook that its source has not withdrawn.
func (p *plan) keepsObjectsOf(project string) bool {
	for name, account := range p.old.accounts {
		if account.GetProject() == project && !p.isWithdrawn(pathOf(kindRobot, name), whole) {
			return true
		}
	}
	return slices.ContainsFunc(p.Store.LocalWebhooks(), func(hook *proto.Webhook) bool {
		return hook.GetProject() == project && !p.isWithdrawn(pathOf(kindWebhook, hook.GetName()), whole)
	})
}

package apply

import (
	"errors"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
)

// idPart begins the part that has an object's id at its source.
const idPart = "id "

// sourceID returns the id among an object's parts; empty for none.
func sourceID(parts []string) string {
	for _, part := range parts {
		if id, found := strings.CutPrefix(part, idPart); found {
			return id
		}
	}
	return ""
}

// planSourceIDs refuses the namesakes of projects and accounts that are still here, since they would inherit images, roles and secrets.
func (p *plan) planSourceIDs() {
	for _, name := range names(p.in.Projects) {
		if at := pathOf(kindProject, name); p.changesID(at, p.in.Projects[name].SourceID) {
			used, err := p.Store.LocalHasImagesIn(name)
			p.unread = errors.Join(p.unread, err)
			if used || p.old.projects[name] != nil {
				p.refuseNamesake(at, "images", "delete its repositories with --forever, and run 'atoll project remove'")
			}
		}
	}
	planAccount := func(kind, name, id string) {
		if at := pathOf(kind, name); p.changesID(at, id) && p.old.accounts[objectAt(at).name] != nil {
			p.refuseNamesake(at, "logins and permissions", "run 'atoll "+kind+" remove'")
		}
	}
	for _, name := range names(p.in.Users) {
		planAccount(kindUser, name, p.in.Users[name].SourceID)
	}
	for _, name := range names(p.in.Robots) {
		planAccount(kindRobot, name, p.in.Robots[name].SourceID)
	}
}

// changesID notes an object's id, and reports whether earlier files have given another one.
func (p *plan) changesID(at configfile.Path, id string) bool {
	if id == "" || !p.isOfSource(at) {
		return false
	}
	p.give(at, idPart+id)
	o := objectAt(at)
	old := sourceID(names(p.earlier[o]))
	if old == "" || old == id {
		return false
	}
	delete(p.earlier[o], idPart+old)
	return true
}

func (p *plan) refuseNamesake(at configfile.Path, shared, remedy string) {
	p.in.Refusef(at.To("source-id"), "the source has deleted it and made another of the same name, which would share the %s of the old one here: "+
		"%s; if both belong to the same people, apply the file once with --sync and without this line", shared, remedy)
}

// largeRemoval counts what a sync removes, if that is a large part of one kind or of all. Otherwise it returns an empty string.
func (p *plan) largeRemoval() string {
	const all = "objects and members in all"
	managed, removed := map[string]int{}, map[string]int{}
	count := func(kind string, goes bool) {
		managed[kind]++
		managed[all]++
		if goes {
			removed[kind]++
			removed[all]++
		}
	}
	for o, set := range p.earlier {
		at := configfile.Path{o.section, o.name}
		loses := false
		for part := range set {
			withdrawn := p.isWithdrawn(at, part)
			loses = loses || withdrawn
			if strings.HasPrefix(part, "member ") {
				count("members", withdrawn)
			}
		}
		emptied := o.section == kindProject+"s" && !p.in.Has(at) && loses // It stays only for its images.
		count(o.section, emptied || p.isWithdrawn(at, whole))
	}
	var large []string
	for _, kind := range names(removed) {
		if configfile.IsLargePart(removed[kind], managed[kind]) {
			large = append(large, fmt.Sprintf("%d of %d %s", removed[kind], managed[kind], kind))
		}
	}
	return strings.Join(large, ", ")
}

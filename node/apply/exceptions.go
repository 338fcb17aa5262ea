package apply

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

const (
	kindException = "exception"
	// fromFile begins the id of an exception that a file has made. The rest follows from what the file says.
	fromFile = "file-"
)

// planExceptions replaces the exceptions that files have given to a project. Those that were made by hand stay.
func (p *plan) planExceptions(project configfile.Path, name string) {
	at := project.To("exceptions")
	if !p.in.Has(at) && !p.withdraws(project, "exceptions") {
		return
	}
	wanted := map[string]*proto.Ruling{}
	for vulnerability, given := range p.in.Projects[name].Exceptions {
		if ruling := p.wantedException(at.To(vulnerability), name, vulnerability, given); gate.InForce(ruling, p.Now()) {
			wanted[ruling.GetId()] = ruling
			p.give(project, "exception "+ruling.GetId())
		}
	}
	count := len(wanted)
	for _, old := range p.Store.LocalRulings().All() {
		switch id := old.GetId(); {
		case old.GetProject() != name:
		case wanted[id] != nil && gate.InForce(old, p.Now()):
			delete(wanted, id)
		case wanted[id] != nil, gate.InForce(old, p.Now()) && p.replacesException(project, id):
			p.removedRulings = append(p.removedRulings, id)
			p.at(stageRemove, p.noteException(configfile.Remove, old), func(ctx context.Context) error { return p.Store.DeleteRuling(ctx, id) })
		case p.takesRoom(old):
			count++
		}
	}
	for _, id := range names(wanted) {
		p.rulings = append(p.rulings, wanted[id])
		p.at(stageWiden, p.noteException(configfile.Add, wanted[id]), func(ctx context.Context) error { return p.Store.PutRuling(ctx, wanted[id]) })
	}
	p.hasRoom(at, count, gate.MaxProjectRulings, "exceptions in one project")
}

// replacesException reports whether an exception is from an earlier file of the same kind: that of this source, or one without.
func (p *plan) replacesException(project configfile.Path, id string) bool {
	if p.isOfSource(project) {
		return p.replaces(project, "exception "+id)
	}
	return strings.HasPrefix(id, fromFile) && !p.in.Incomplete
}

func (p *plan) wantedException(at configfile.Path, project, vulnerability string, given configfile.Exception) *proto.Ruling {
	until := p.Now().Add(gates.MaxException)
	switch expires, err := yamltext.Time(given.Expires); {
	case given.Expires == "":
	case err != nil:
		p.in.Refusef(at.To("expires"), "expires %v", err)
	case expires.Before(until):
		until = expires
	}
	if vulnerability == "" { // Such an exception would lift the whole gate.
		p.in.Refusef(at, "an exception has no id of a vulnerability: write one like CVE-2024-3094")
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", project, vulnerability, given.Expires, given.Reason))
	ruling := &proto.Ruling{
		Id: fmt.Sprintf("%s%.6x", fromFile, sum), Project: project, Repositories: project + "/**",
		Vulnerability: vulnerability, Reason: given.Reason, UntilUnixMs: until.UnixMilli(),
	}
	p.allows(at, &proto.Command{Body: &proto.Command_PutRuling{PutRuling: &proto.PutRuling{Ruling: ruling}}})
	return ruling
}

// noteException leaves out the end, which may differ between a dry run and the run.
func (p *plan) noteException(action string, ruling *proto.Ruling) *configfile.ConfigChange {
	detail := fmt.Sprintf("%s in %s: %s", ruling.GetVulnerability(), ruling.GetRepositories(), ruling.GetReason())
	return p.note(action, kindException, ruling.GetId(), []string{detail})
}

// takesRoom reports whether a ruling counts towards the limits on exceptions.
func (p *plan) takesRoom(ruling *proto.Ruling) bool {
	return gate.InForce(ruling, p.Now()) && !ruling.GetBan()
}

// checkRoomForExceptions refuses more exceptions than all projects may have together, unless the new ones fit into their reserves.
func (p *plan) checkRoomForExceptions() {
	kept := slices.DeleteFunc(slices.Clone(p.Store.LocalRulings().All()), func(old *proto.Ruling) bool {
		return old.GetProject() == "" || !p.takesRoom(old) || slices.Contains(p.removedRulings, old.GetId())
	})
	counts := map[string]int{}
	for _, ruling := range slices.Concat(kept, p.rulings) {
		counts[ruling.GetProject()]++
	}
	reserve := p.Store.ProjectReserve(gate.MaxProjectRulings)
	if slices.ContainsFunc(p.rulings, func(added *proto.Ruling) bool { return counts[added.GetProject()] > reserve }) {
		p.hasRoom(pathOf(kindProject), len(kept)+len(p.rulings), gate.MaxRulings, "exceptions in all projects")
	}
}

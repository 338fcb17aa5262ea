package apply

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A file with a source has the whole configuration of another site. The cluster records each part that such files have given, so it
// can tell what the source has withdrawn from what was made here. The records grow before a run's first write and shrink after its
// last one, so a run that is interrupted forgets nothing.

const (
	kindSource = "source"
	// whole is the part that stands for an object itself. Others are its keys, or words like "member user:lea".
	whole = "*"
)

// object names something that files configure.
type object struct{ section, name string }

func objectAt(at configfile.Path) object {
	switch at[0] {
	case kindPolicy:
		return object{kindPolicy, kindPolicy}
	case kindUser + "s", kindRobot + "s":
		name, _ := policy.FoldName(at[1])
		return object{at[0], name}
	}
	return object{at[0], at[1]}
}

// describe returns words like "robot pay+ci" or "project pay: member user:lea".
func (o object) describe(part string) string {
	text := strings.TrimSuffix(o.section, "s") + " " + o.name
	if o.section == kindPolicy {
		text = kindPolicy
	}
	if part == whole {
		return text
	}
	return text + ": " + part
}

// parts is a set of parts for each object.
type parts map[object]map[string]bool

func (p parts) add(o object, added ...string) {
	if p[o] == nil {
		p[o] = map[string]bool{}
	}
	for _, part := range added {
		p[o][part] = true
	}
}

// provenance is what a plan knows of sources. It is empty unless a file has one.
type provenance struct {
	// earlier is from earlier files of the source, given from this one, and foreign from other sources and the run's other files.
	earlier, given, foreign parts
	// staying describes what is withdrawn but not removed, and local what was made here.
	staying, local map[string]bool
}

// readProvenance reads the records, and notes the objects and keys that the files give.
func (p *plan) readProvenance() error {
	p.provenance = provenance{parts{}, parts{}, parts{}, map[string]bool{}, map[string]bool{}}
	if p.in.Incomplete && p.removes() {
		p.in.Refusef(configfile.Path{"incomplete"}, "the source has not shown everything, so nothing can be removed: print the file again, or apply it without --sync and --prune")
	}
	if p.in.Source == "" {
		if p.sync {
			p.in.Refusef(nil, "--sync is for a file with the key source, as 'atoll import --harbor' prints it: for other files, use --prune")
		}
		return nil
	}
	records, err := p.Store.LocalProvenance()
	for _, record := range records {
		into := p.foreign
		if record.GetSource() == p.in.Source {
			into = p.earlier
		}
		into.add(object{record.GetSection(), record.GetName()}, record.GetParts()...)
	}
	for _, at := range p.in.Paths() {
		switch len(at) {
		case 2:
			p.give(at, whole)
		case 3:
			p.give(at[:2], at[2])
		}
	}
	return err
}

// isOfSource reports whether an object stands in the file that has the source, or only in earlier ones.
func (p *plan) isOfSource(at configfile.Path) bool {
	if !p.in.Has(at) {
		return p.earlier[objectAt(at)][whole]
	}
	return p.in.Source != "" && p.in.Place(at).File == p.in.Place(configfile.Path{kindSource}).File
}

// give notes that the files have a part of an object.
func (p *plan) give(at configfile.Path, part string) {
	if p.isOfSource(at) {
		p.given.add(objectAt(at), part)
	} else if p.in.Source != "" {
		p.foreign.add(objectAt(at), part)
	}
}

// removes reports whether this run removes what the source has withdrawn.
func (p *plan) removes() bool { return p.sync || p.prune }

// isWithdrawn reports whether the source has given a part before, and nobody gives it now.
func (p *plan) isWithdrawn(at configfile.Path, part string) bool {
	o := objectAt(at)
	return !p.in.Incomplete && p.earlier[o][part] && !p.given[o][part] && !p.foreign[o][part]
}

// withdraws reports whether a part that the cluster has is removed, since its source has withdrawn it.
func (p *plan) withdraws(at configfile.Path, part string) bool {
	if !p.isWithdrawn(at, part) {
		return false
	}
	if !p.removes() {
		p.staying[objectAt(at).describe(part)] = true
	}
	return p.removes()
}

// drops is withdraws for a part that is also worth naming if it was made here.
func (p *plan) drops(at configfile.Path, part string) bool {
	if o := objectAt(at); p.in.Source != "" && !p.earlier[o][part] && !p.given[o][part] {
		p.local[o.describe(part)] = true
	}
	return p.withdraws(at, part)
}

// goes reports whether an object that the files leave out is removed.
func (p *plan) goes(kind, name string) bool {
	return p.prunes(kind) || p.drops(pathOf(kind, name), whole)
}

// planProvenance plans the writes of the records, once all kinds have said what they give.
func (p *plan) planProvenance() {
	if len(p.in.Mistakes()) > 0 {
		return
	}
	p.warn("the source no longer has these, but they stay until you apply its file with --sync: %s", names(p.staying)...)
	both := parts{}
	for _, some := range []parts{p.earlier, p.given} {
		for o, set := range some {
			both.add(o, names(set)...)
		}
	}
	change := &configfile.ConfigChange{Action: configfile.Change, Kind: kindSource, Name: p.in.Source}
	p.planRecords(stageRemember, change, p.earlier, both, "records what it gives to %d objects")
	if p.removes() {
		p.planRecords(stageForget, change, both, p.given, "forgets what it has withdrawn from %d objects")
	}
	if len(change.Details) > 0 {
		p.changes = append(p.changes, change)
	}
}

// planRecords writes the records that differ, and adds a detail with their number.
func (p *plan) planRecords(when stage, change *configfile.ConfigChange, old, next parts, detail string) {
	objects := maps.Clone(old)
	maps.Copy(objects, next)
	var records []*proto.Provenance
	for o := range objects {
		if maps.Equal(old[o], next[o]) {
			continue
		}
		record := &proto.Provenance{Source: p.in.Source, Section: o.section, Name: o.name, Parts: names(next[o])}
		command := &proto.PutProvenance{Records: []*proto.Provenance{record}}
		if !p.allows(configfile.Path{kindSource}, &proto.Command{Body: &proto.Command_PutProvenance{PutProvenance: command}}) {
			return
		}
		records = append(records, record)
	}
	if len(records) > 0 {
		change.Details = append(change.Details, fmt.Sprintf(detail, len(records)))
		p.at(when, change, func(ctx context.Context) error { return p.Store.PutProvenance(ctx, records) })
	}
}

func (e *Engine) listSources(ctx context.Context, _ *struct{}) (*configfile.SourceList, error) {
	if err := e.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	records, err := e.Store.LocalProvenance()
	list := &configfile.SourceList{Projects: map[string][]string{}}
	for _, record := range records {
		if record.GetSection() == kindProject+"s" {
			list.Projects[record.GetSource()] = append(list.Projects[record.GetSource()], record.GetName())
		}
	}
	return list, err
}

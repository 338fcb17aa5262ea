package apply

import (
	"context"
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
	// stored has the records by source, and replaced the parts that this run removes with or without a flag.
	stored   map[string]parts
	replaced parts
	// staying describes what is withdrawn but not removed, and local what was made here.
	staying, local map[string]bool
}

// readProvenance reads the records, and notes the objects and keys that the files give.
func (p *plan) readProvenance() error {
	p.provenance = provenance{
		earlier: parts{}, given: parts{}, foreign: parts{}, replaced: parts{},
		stored: map[string]parts{}, staying: map[string]bool{}, local: map[string]bool{},
	}
	if p.in.Incomplete && p.removes() {
		p.in.Refusef(configfile.Path{"incomplete"}, "the source has not shown everything, so nothing can be removed: print the file again, or apply it without --sync and --prune")
	}
	if p.in.Source == "" {
		if p.sync {
			p.in.Refusef(nil, "--sync is for a file with the key source, which 'atoll image import --harbor' prints last: see that the file is whole; for other files, use --prune")
		}
		return nil
	}
	records, err := p.Store.LocalProvenance()
	for _, record := range records {
		p.addRecord(record)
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

func (p *plan) addRecord(record *proto.Provenance) {
	source, o := record.GetSource(), object{record.GetSection(), record.GetName()}
	if p.stored[source] == nil {
		p.stored[source] = parts{}
	}
	p.stored[source].add(o, record.GetParts()...)
	if source == p.in.Source || source == p.in.FormerSource {
		p.earlier.add(o, record.GetParts()...)
		return
	}
	p.foreign.add(o, record.GetParts()...)
	if at := pathOf(kindProject, o.name); o.section == at[0] && p.in.Has(at) {
		p.warn("another source has given these projects too, and what it has given stays: %s; if that is an earlier name of this source, give it as former-source",
			o.name+" by "+source)
	}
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
	if o := objectAt(at); p.in.Source != "" && !p.earlier[o][part] && !p.given[o][part] && !p.foreign[o][part] {
		p.local[o.describe(part)] = true
	}
	return p.withdraws(at, part)
}

// replaces reports whether an entry of a list is removed, which needs no flag.
func (p *plan) replaces(at configfile.Path, part string) bool {
	withdrawn := p.isWithdrawn(at, part)
	if withdrawn {
		p.replaced.add(objectAt(at), part)
	}
	return withdrawn
}

// goes reports whether an object that the files leave out is removed.
func (p *plan) goes(kind, name string) bool {
	return p.prunes(kind, name) || p.drops(pathOf(kind, name), whole)
}

// planProvenance plans the writes of the records, once all kinds have said what they give.
func (p *plan) planProvenance() {
	if len(p.in.Mistakes()) > 0 {
		return
	}
	p.warn("the source no longer has these, but they stay until you apply its file with --sync: %s", names(p.staying)...)
	during, after := parts{}, parts{}
	for _, some := range []parts{p.earlier, p.given} {
		for o, set := range some {
			for part := range set {
				during.add(o, part)
				if p.given[o][part] || !p.removes() && !p.replaced[o][part] {
					after.add(o, part)
				}
			}
		}
	}
	first := changedRecords(p.in.Source, p.stored[p.in.Source], during)
	last := changedRecords(p.in.Source, during, after)
	if p.in.FormerSource != p.in.Source {
		last = append(last, changedRecords(p.in.FormerSource, p.stored[p.in.FormerSource], nil)...)
	}
	if len(first)+len(last) > 0 {
		change := p.note(configfile.Change, kindSource, p.in.Source, []string{"the record of what it has given"})
		p.planRecords(stageRemember, change, first)
		p.planRecords(stageForget, change, last)
	}
}

// changedRecords returns the records that lead from one set of parts to the next.
func changedRecords(source string, old, next parts) (records []*proto.Provenance) {
	objects := parts{}
	maps.Copy(objects, old)
	maps.Copy(objects, next)
	for o := range objects {
		if !maps.Equal(old[o], next[o]) {
			records = append(records, &proto.Provenance{Source: source, Section: o.section, Name: o.name, Parts: names(next[o])})
		}
	}
	return records
}

func (p *plan) planRecords(when stage, change *configfile.ConfigChange, records []*proto.Provenance) {
	for _, record := range records {
		command := &proto.PutProvenance{Records: []*proto.Provenance{record}}
		if !p.allows(configfile.Path{kindSource}, &proto.Command{Body: &proto.Command_PutProvenance{PutProvenance: command}}) {
			return
		}
	}
	if len(records) > 0 {
		p.at(when, change, func(ctx context.Context) error { return p.Store.PutProvenance(ctx, records) })
	}
}

func (e *Engine) listSources(ctx context.Context, _ *struct{}) (*configfile.SourceList, error) {
	if err := e.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	records, err := e.Store.LocalProvenance()
	list := &configfile.SourceList{Projects: map[string][]string{}, IDs: map[string]map[string]string{}}
	for _, record := range records {
		if record.GetSection() != kindProject+"s" {
			continue
		}
		source := record.GetSource()
		list.Projects[source] = append(list.Projects[source], record.GetName())
		if list.IDs[source] == nil {
			list.IDs[source] = map[string]string{}
		}
		list.IDs[source][record.GetName()] = sourceID(record.GetParts())
	}
	return list, err
}

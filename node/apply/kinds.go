package apply

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api/configfile"
)

// kinds has all that files configure, in the order in which it is planned. Each is checked against the next state of those before it.
var kinds = []struct {
	plan func(*plan)
	dump func(*dumper)
}{
	{(*plan).planSettings, (*dumper).dumpSettings},
	{(*plan).planSigners, func(d *dumper) { d.file.Signers = objectsOf(d.Store.LocalSigners(), signerOf) }},
	{(*plan).planIssuers, func(d *dumper) { d.file.Issuers = objectsOf(d.Store.LocalIssuers(), issuerOf) }},
	{(*plan).planPolicy, func(d *dumper) { d.file.Policy = policyText(d.policy) }},
	{(*plan).planProjects, dumpProjects},
	{(*plan).planAccounts, dumpAccounts},
	{(*plan).planWebhooks, func(d *dumper) { d.file.Webhooks = objectsOf(d.Store.LocalWebhooks(), dumpWebhook) }},
	{(*plan).planUpstreams, dumpUpstreams},
	{(*plan).planMirrors, func(d *dumper) { d.file.Mirrors = objectsOf(d.Store.LocalMirrors(), mirrorOf) }},
	{(*plan).planEdgeGroups, func(d *dumper) { d.file.EdgeGroups = objectsOf(d.Store.LocalEdgeGroups(), edgeGroupOf) }},
}

// edit is an object of the files beside its stored record, which is nil for a new one.
type edit[R, T any] struct {
	at   configfile.Path
	name string
	old  R
	// given is complete: an empty value stands for the default.
	given T
	// count is the number of records once this one is added, or 0 if it exists.
	count int
}

// edits returns the objects of a section that could be read, in the order of their names.
func (p *plan) edits[R, T any](kind string, section map[string]T, stored map[string]R, objectOf func(R) T) (all []edit[R, T]) {
	count := len(stored)
	for _, name := range names(section) {
		old, exists := stored[name]
		e := edit[R, T]{at: pathOf(kind, name), name: name, old: old}
		e.given = p.complete(e.at, section[name], objectOf(old), exists)
		if !exists {
			count++
			e.count = count
		}
		if !p.in.Damaged(e.at) {
			all = append(all, e)
		}
	}
	return all
}

// removeUnnamed plans to remove the records that their section leaves out. It takes them out of stored, and returns their names.
func (p *plan) removeUnnamed[R any](when stage, kind string, stored map[string]R, remove func(context.Context, R) error) (removed []string) {
	for _, name := range names(stored) {
		if old := stored[name]; !p.in.Has(pathOf(kind, name)) && p.goes(kind, name) {
			p.at(when, p.note(configfile.Remove, kind, name, nil), func(ctx context.Context) error { return remove(ctx, old) })
			delete(stored, name)
			removed = append(removed, name)
		}
	}
	return removed
}

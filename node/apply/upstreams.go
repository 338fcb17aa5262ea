package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// upstreamOf returns an upstream as a file has it, with its password. A configfile.Secret is never written, so this serves for dumps, too.
func upstreamOf(record *proto.Upstream) configfile.Upstream {
	u := configfile.Upstream{
		URL: record.GetUrl(), Login: loginOf(record), Repositories: record.GetRepositories(), TTL: ageOf(record != nil, record.GetTtlMs()),
		KeepRunning: record.GetKeepRunning(),
		NoWatch:     record.GetNoWatch(),
		Limit:       upstreams.FormatLimit(record.GetBytesPerSecond()),
		Age:         configfile.Age(upstreams.AgeOf(record.GetMinAge())),
	}
	if record != nil {
		u.PublicOnly = record.PublicOnly
	}
	if record.GetDefault() || record.GetName() == upstream.Hub {
		u.Default = new(record.GetDefault())
	}
	return u
}

func dumpUpstreams(d *dumper) {
	staying := slices.DeleteFunc(slices.Clone(d.Store.LocalUpstreams()), (*proto.Upstream).GetRemoving)
	d.file.Upstreams = objectsOf(staying, upstreamOf)
}

// hasUpstream reports whether an upstream will be there after the run.
func (p *plan) hasUpstream(name string) bool {
	return p.in.Has(pathOf(kindUpstream, name)) || p.Store.LocalUpstream(name) != nil && !p.goes(kindUpstream, name)
}

func (p *plan) planUpstreams() {
	stored := byName(p.Store.LocalUpstreams())
	remove := func(ctx context.Context, old *proto.Upstream) error {
		return p.Store.DeleteEmptyUpstream(ctx, old.GetName())
	}
	for _, name := range p.removeUnnamed(stageRemove, kindUpstream, stored, remove) {
		if cached := p.firstBelow(name); cached != "" {
			p.in.Refusef(pathOf(kindUpstream, name), "it is not in the files, but has cached repositories such as %s, "+
				"and applying deletes no image: add it to the files, or remove it by itself first", cached)
		}
	}
	chosen := p.defaultUpstream(stored)
	for _, e := range p.edits(kindUpstream, p.in.Upstreams, stored, upstreamOf) {
		written := p.in.Upstreams[e.name]
		settings := upstreams.UpstreamSettings{
			URL: written.URL, CA: e.given.CA.Text, NoLogin: e.given.User == "",
			User: e.given.User, Password: p.passwordFor(e.at, e.old, e.given.User, written.Login), NodePasswordFile: written.NodePasswordFile,
			Repositories: e.given.Repositories, TTL: e.given.TTL, Default: new(e.name == chosen), KeepRunning: &e.given.KeepRunning,
			AgeSettings: upstreams.AgeSettings(e.given.Age), NoWatch: &e.given.NoWatch, BandwidthLimit: e.given.Limit, PublicOnly: written.PublicOnly,
		}
		next := &proto.Upstream{ // The URL and the password stay even with prune.
			Name: e.name, Revision: e.old.GetRevision(), TtlMs: metadata.DefaultTTL.Milliseconds(),
			Url: e.old.GetUrl(), User: e.old.GetUser(), Password: e.old.GetPassword(), PasswordFile: e.old.GetPasswordFile(),
		}
		if keepsRepositories(e.old, e.given) {
			next.Repositories, next.PublicOnly = e.old.GetRepositories(), e.old.PublicOnly
			settings.Repositories = nil
		}
		p.in.Refuse(e.at, settings.Merge(next))
		if next.GetUser() != "" && written.PublicOnly == nil && slices.Contains(settings.Repositories, "**") {
			next.PublicOnly = nil // Dumps of earlier releases have this pattern for the default, so the status asks what was meant.
		}
		p.hasRoom(e.at, e.count, metadata.MaxUpstreams, "upstreams")
		p.planUpstream(e.at, e.old, next)
	}
}

// keepsRepositories reports whether files name nothing new at an upstream, so that its login stays for what it was.
func keepsRepositories(old *proto.Upstream, given configfile.Upstream) bool {
	if old == nil {
		return false
	}
	isUndecided := old.PublicOnly == nil && slices.Equal(old.GetRepositories(), []string{"**"})
	return slices.Equal(given.Repositories, old.GetRepositories()) || isUndecided && len(given.Repositories) == 0
}

// defaultUpstream returns the one that is to be the default; empty for none.
func (p *plan) defaultUpstream(stored map[string]*proto.Upstream) (chosen string) {
	for name, old := range stored {
		if given, listed := p.in.Upstreams[name]; old.GetDefault() && (!listed || given.Default == nil && !p.prune) {
			chosen = name
		}
	}
	for _, name := range names(p.in.Upstreams) {
		if says := p.in.Upstreams[name].Default; says != nil && *says && chosen != "" {
			p.in.Refusef(pathOf(kindUpstream, name, "default"), "upstream %s is the default, and only one can be: give that one 'default: false'", chosen)
		} else if says != nil && *says {
			chosen = name
		}
	}
	if hub, listed := p.in.Upstreams[upstream.Hub]; chosen == "" && listed && hub.Default == nil && (p.prune || stored[upstream.Hub] == nil) {
		return upstream.Hub
	}
	return chosen
}

func (p *plan) planUpstream(at configfile.Path, old, next *proto.Upstream) {
	name, details := next.GetName(), configfile.Differences(upstreamOf(old), upstreamOf(next))
	if old.GetRemoving() {
		p.in.Refusef(at, "it is being removed: finish that first")
	}
	if next.GetPassword() == configfile.Hidden {
		p.warn(lacksSecrets, "upstream "+name)
	}
	if len(details) == 0 {
		return
	}
	p.in.Refuse(at, p.CheckUpstream(next))
	p.checkPasswordFile(at, old, next)
	p.allows(at, &proto.Command{Body: &proto.Command_PutUpstream{PutUpstream: &proto.PutUpstream{Upstream: next}}})
	if old == nil {
		usersProject := p.next.projects[name].GetSelfService() || p.losesProject(name) && p.old.projects[name].GetSelfService()
		p.in.Refuse(at, metadata.CheckUpstreamName(name, usersProject, p.firstBelow(name)))
	}
	when := stageConnect
	if next.GetDefault() {
		when = stageDefault
	}
	p.at(when, p.put(old != nil, kindUpstream, name, details), func(ctx context.Context) error { return p.Store.PutUpstream(ctx, next) })
}

func (p *plan) firstBelow(name string) string {
	repository, err := p.Store.LocalFirstBelow(name)
	p.unread = errors.Join(p.unread, err)
	return repository
}

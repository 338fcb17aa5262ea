package apply

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// mirrorOf is upstreamOf for a mirror. A dump does not say whether it is paused: that is for the operator of the moment.
func mirrorOf(record *proto.Mirror) configfile.Mirror {
	m := configfile.Mirror{
		From: record.GetUrl(), Login: loginOf(record), Repositories: record.GetRepositories(), Tags: record.GetTags(), Platforms: record.GetPlatforms(),
		Prefix: record.GetPrefix(), Strip: mirror.FormatStrip(record.GetStrip()), Age: configfile.Age(upstreams.AgeOf(record.GetMinAge())),
		Every: ageOf(record != nil, record.GetEveryMs()), Delete: record.GetDeletes(), OnChange: record.GetOnChange(),
		Limit: upstreams.FormatLimit(record.GetBytesPerSecond()),
	}
	if record.GetPublishesPrivate() {
		m.PublishPrivate = new(true)
	}
	if record.GetPushes() {
		m.From, m.To = "", m.From
	}
	return m
}

func (p *plan) planMirrors() {
	stored := byName(p.Store.LocalMirrors())
	p.removeUnnamed(stageRemove, kindMirror, stored, p.Store.DeleteMirror)
	for _, e := range p.edits(kindMirror, p.in.Mirrors, stored, mirrorOf) {
		p.planMirror(e)
	}
}

func (p *plan) planMirror(e edit[*proto.Mirror, configfile.Mirror]) {
	written := p.in.Mirrors[e.name]
	settings := mirrors.MirrorSettings{
		From: written.From, To: written.To, CA: e.given.CA.Text,
		User: &e.given.User, Password: p.passwordFor(e.at, e.old, e.given.User, written.Login), NodePasswordFile: written.NodePasswordFile,
		Repositories: e.given.Repositories, Tags: e.given.Tags, Platforms: e.given.Platforms, Prefix: &e.given.Prefix, Strip: &e.given.Strip,
		Every: e.given.Every, Delete: &e.given.Delete, OnChange: &e.given.OnChange, AgeSettings: upstreams.AgeSettings(e.given.Age),
		BandwidthLimit: e.given.Limit, PublishPrivate: e.given.PublishPrivate,
	}
	next := &proto.Mirror{ // The URL and the password stay even with prune.
		Name: e.name, Revision: e.old.GetRevision(), Pushes: e.old.GetPushes(),
		Url: e.old.GetUrl(), User: e.old.GetUser(), Password: e.old.GetPassword(), PasswordFile: e.old.GetPasswordFile(),
	}
	isUndecided := e.old != nil && e.old.PublishesPrivate == nil
	if !isUndecided {
		next.PublishesPrivate = new(false)
	}
	if p.in.Refuse(e.at, settings.Merge(next)) && next.GetUrl() == "" {
		return
	}
	fault := p.CheckMirror(next) // It also gives the URL the form in which it is stored.
	lacks := next.GetPassword() == configfile.Hidden
	if lacks {
		p.warn(lacksSecrets, "mirror "+e.name)
	}
	details := configfile.Differences(mirrorOf(e.old), mirrorOf(next))
	if isUndecided && next.PublishesPrivate != nil && p.Store.Level() >= metadata.PrivacyLevel {
		details = append(details, "its patterns reach only into private projects that they name")
	}
	if len(details) == 0 {
		return
	}
	next.Paused, details = pauseFor(details, e.old.GetPaused(), e.old.GetPassword() == configfile.Hidden, lacks)
	if e.old == nil && written.Paused && !next.GetPaused() {
		next.Paused = true
		details = append(details, "paused, until 'atoll mirror resume'")
	}
	put := &proto.PutMirror{Mirror: next}
	p.in.Refuse(e.at, fault)
	p.checkPasswordFile(e.at, e.old, next)
	p.allows(e.at, &proto.Command{Body: &proto.Command_PutMirror{PutMirror: put}})
	p.hasRoom(e.at, e.count, metadata.MaxMirrors, "mirrors")
	if !next.GetPushes() && p.hasUpstream(policy.ProjectName(next.GetPrefix())) {
		p.in.Refusef(e.at.To("prefix"), "the prefix %s belongs to an upstream: choose another", next.GetPrefix())
	}
	if next.GetDeletes() {
		p.warn("the runs of %s delete tags that the source lacks", "mirror "+e.name)
	}
	p.at(stageConnect, p.put(e.old != nil, kindMirror, e.name, details), func(ctx context.Context) error { return p.Store.PutMirror(ctx, put) })
}

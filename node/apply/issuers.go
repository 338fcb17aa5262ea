package apply

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/issuers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const kindIssuer = "issuer"

func issuerOf(record *proto.Issuer) configfile.Issuer {
	s := issuers.SettingsOf(record)
	return configfile.Issuer{
		Kind: s.Kind, Audience: s.Audience, Require: s.Require, LoginLife: s.LoginLife,
		Keys: configfile.Value{Text: s.Keys}, URL: s.URL, CA: configfile.Value{Text: s.CA}, Token: configfile.Secret{Text: s.Token},
	}
}

// planIssuers fetches no keys. The nodes do that once an issuer is there.
func (p *plan) planIssuers() {
	stored := byName(p.Store.LocalIssuers())
	p.forgetKeys(kindIssuer, p.removeUnnamed(stageRemove, kindIssuer, stored, p.Store.DeleteIssuer))
	for _, e := range p.edits(kindIssuer, p.in.Issuers, stored, issuerOf) {
		next, err := p.issuerSettings(e).Record(e.name, e.old)
		if p.in.Refuse(e.at, err) {
			continue
		}
		if next.GetToken() == configfile.Hidden {
			p.warn(lacksSecrets, "issuer "+e.name)
		}
		if p.withholdsKeys(kindIssuer, e.name, p.in.Issuers[e.name].Keys.Text, issuerOf(e.old).Keys.Text != issuerOf(next).Keys.Text) {
			if e.old == nil {
				continue
			}
			next.Keys, next.Url, next.Ca, next.Token = e.old.GetKeys(), e.old.GetUrl(), e.old.GetCa(), e.old.GetToken()
		}
		details := configfile.Differences(issuerOf(e.old), issuerOf(next))
		if len(details) == 0 {
			continue
		}
		stored[e.name] = next
		p.in.Refuse(e.at, p.Issuers.Check(next))
		p.in.Refuse(e.at, metadata.CheckIssuerApart(next, slices.Collect(maps.Values(stored))))
		p.allows(e.at, &proto.Command{Body: &proto.Command_PutIssuer{PutIssuer: &proto.PutIssuer{Issuer: next}}})
		p.hasRoom(e.at, e.count, metadata.MaxIssuers, "issuers")
		p.warnings = append(p.warnings, p.Issuers.Doubts(next)...)
		p.at(stageWiden, p.put(e.old != nil, kindIssuer, e.name, details), func(ctx context.Context) error { return p.Store.PutIssuer(ctx, next) })
	}
}

// issuerSettings keeps where the keys come from, even with prune, unless the file names another source.
func (p *plan) issuerSettings(e edit[*proto.Issuer, configfile.Issuer]) issuers.IssuerSettings {
	written := p.in.Issuers[e.name]
	kept := issuers.IssuerSettings{Keys: issuerOf(e.old).Keys.Text, URL: e.old.GetUrl(), CA: e.given.CA.Text, Token: e.old.GetToken()}
	settings := issuers.IssuerSettings{
		Kind: e.given.Kind, Audience: e.given.Audience, Require: e.given.Require, LoginLife: e.given.LoginLife,
		Keys: written.Keys.Text, URL: written.URL, CA: written.CA.Text, Token: supplied(written.Token),
	}.Over(kept)
	settings.Token = cmp.Or(p.keep(e.at.To("token"), e.old != nil, written.Token.Text, settings.Token), settings.Token)
	return settings
}

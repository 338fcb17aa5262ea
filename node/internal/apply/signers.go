package apply

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/trust"
	"github.com/atollregistry/atoll/proto"
)

const kindSigner = "signer"

func signerOf(record *proto.Signer) configfile.Signer {
	return configfile.Signer{
		Key: configfile.Value{Text: record.GetKey()}, Root: configfile.Value{Text: record.GetTrustedRoot()}, CA: configfile.Value{Text: record.GetAuthorities()},
		Issuer: record.GetIssuer(), Identity: record.GetIdentity(), Repositories: record.GetRepositories(),
	}
}

// planSigners adds signers before any gate names them, and removes them when none does any more, so that a run which moves the gates
// to a new key refuses no pull on its way.
func (p *plan) planSigners() {
	for _, name := range names(p.in.Signers) {
		if at := pathOf(kindSigner, name); !p.in.Damaged(at) {
			p.planSigner(at, name)
		}
	}
	for _, name := range names(p.old.signers) {
		if _, listed := p.in.Signers[name]; !listed && p.prunes(kindSigner) {
			delete(p.next.signers, name)
			p.warn(signerGoes, name)
			p.at(stageRetire, p.note(configfile.Remove, kindSigner, name, nil), func(ctx context.Context) error { return p.Store.DeleteSigner(ctx, p.old.signers[name]) })
		}
	}
}

const signerGoes = "gates stop serving at once what only these signers, as they are now, have signed: %s"

func (p *plan) planSigner(at configfile.Path, name string) {
	old := p.old.signers[name]
	given := complete(p, at, p.in.Signers[name], signerOf(old))
	next := signers.SignerSettings{
		Key: given.Key.Text, Root: given.Root.Text, CA: given.CA.Text, Issuer: given.Issuer, Identity: given.Identity, Repositories: given.Repositories,
	}.Record(name)
	if next.GetRevision() == old.GetRevision() {
		return
	}
	p.next.signers[name] = next
	_, err := trust.Describe(next)
	p.in.Refuse(at, err)
	p.allows(at, &proto.Command{Body: &proto.Command_PutSigner{PutSigner: &proto.PutSigner{Signer: next}}})
	if old == nil {
		p.hasRoom(at, len(p.next.signers), metadata.MaxSigners, "signers")
	} else if old.GetKey() != next.GetKey() {
		p.warn(signerGoes, name)
	}
	change := p.put(old != nil, kindSigner, name, configfile.Differences(signerOf(old), signerOf(next)))
	p.at(stageNarrow, change, func(ctx context.Context) error { return p.Store.PutSigner(ctx, next, old.GetRevision()) })
}

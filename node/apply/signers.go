package apply

import (
	"cmp"
	"context"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	signersapi "github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/signers"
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
	stored := byName(p.Store.LocalSigners())
	for _, e := range p.edits(kindSigner, p.in.Signers, stored, signerOf) {
		next, stays := signerRecord(e.name, e.given, e.given.Repositories), signerRecord(e.name, signerOf(e.old), e.given.Repositories)
		keys := strings.Join([]string{next.GetKey(), next.GetTrustedRoot(), next.GetAuthorities(), next.GetIssuer(), next.GetIdentity()}, "\n")
		if p.withholdsKeys(kindSigner, e.name, keys, next.GetRevision() != stays.GetRevision()) {
			if next = stays; e.old == nil {
				continue
			}
		}
		if next.GetRevision() == e.old.GetRevision() {
			continue
		}
		_, err := signers.Describe(next)
		p.in.Refuse(e.at, cmp.Or(err, signersapi.CheckIdentity(next, e.old)))
		p.allows(e.at, &proto.Command{Body: &proto.Command_PutSigner{PutSigner: &proto.PutSigner{Signer: next}}})
		p.hasRoom(e.at, e.count, metadata.MaxSigners, "signers")
		p.signers = append(p.signers, next)
		change := p.put(e.old != nil, kindSigner, e.name, configfile.Differences(signerOf(e.old), signerOf(next)))
		p.at(stageNarrow, change, func(ctx context.Context) error { return p.Store.PutSigner(ctx, next, e.old.GetRevision()) })
	}
	p.removedSigners = p.removeUnnamed(stageRetire, kindSigner, stored, p.Store.DeleteSigner)
	p.forgetKeys(kindSigner, p.removedSigners)
}

func signerRecord(name string, s configfile.Signer, repositories []string) *proto.Signer {
	return signersapi.SignerSettings{Key: s.Key.Text, Root: s.Root.Text, CA: s.CA.Text, Issuer: s.Issuer, Identity: s.Identity, Repositories: repositories}.Record(name)
}

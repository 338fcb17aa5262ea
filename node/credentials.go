package node

import (
	"context"

	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/datafolder"
)

// openCredentials returns what this node shows the others: from files if the operator has made them, or else what the cluster makes.
func (n *Node) openCredentials(ctx context.Context, folder *datafolder.Folder) (identity.Credentials, error) {
	if n.cfg.Cluster.FromFiles() {
		return identity.OpenFiles(n.cfg.Cluster.Files(), n.cfg.Name)
	}
	o := &identity.KeyringOpener{
		Folder: folder, Token: n.joinToken, Authority: n.formerAuthority, Bootstrap: n.cfg.Bootstrap, Join: n.cfg.Join, Self: n.cfg.Cluster.Address,
		Dial: n.dial, Accepted: n.isAccepted, Lifetime: n.lifetime, Log: n.log,
	}
	n.enrolling.Store(true)
	defer n.enrolling.Store(false)
	return o.Open(ctx)
}

// isAccepted says whether a member takes this node's certificate.
func (n *Node) isAccepted(ctx context.Context, own *identity.TLS) bool {
	pool := transport.NewPool(own, n.dial, func() string { return "" }, func(string) identity.Certified { return identity.Certified{} })
	defer func() { _ = pool.Close() }() // nothing is under way on it
	for _, address := range n.cfg.Join {
		if address == n.cfg.Cluster.Address {
			continue
		}
		if _, err := pool.Identify(ctx, address); err == nil {
			return true
		}
	}
	return false
}

// givenSettings returns the settings that don't have their defaults, for a machine that is about to join.
func (n *Node) givenSettings() map[string]string {
	given := map[string]string{}
	if shown := n.shown.Load(); shown != nil {
		for _, setting := range *shown {
			if setting.Source != "default" {
				given[setting.Key] = setting.Value
			}
		}
	}
	return given
}

// distrustCapability explains why a node that runs may count as down. It is only a note, since any stranger can show a certificate.
func distrustCapability(own *identity.TLS) capability {
	return capability{problems: func(context.Context) (problems, notes []string, err error) {
		if own.HasComplained() {
			notes = append(notes, "another node has shown a certificate from an unknown CA: if a node was away while the CA was rotated, "+
				"start it with a token from 'atoll node token create --member NAME' (docs/tls.md#when-something-is-wrong)")
		}
		return nil, notes, nil
	}}
}

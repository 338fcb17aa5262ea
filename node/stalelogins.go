package node

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// watchStaleLogins follows the setting auth.stale-as-anonymous, and has the status tell who relies on it.
func (p *parts) watchStaleLogins() *login.StaleLogins {
	stale := &p.logins.stale
	stale.Allowed = func() bool { return p.store.LocalSettings().GetStaleAsAnonymous() }
	stale.OpenAtEdge = p.isOpenAtEdge
	p.logins.sources = append(p.logins.sources, operator.LoginSource{
		Fault:    func() string { return "" },
		Findings: func() (problems, notes []string) { return nil, stale.Notes(time.Now()) },
	})
	return stale
}

func (p *parts) isOpenAtEdge(repository string) bool {
	rules := p.store.LocalPolicy()
	return slices.ContainsFunc(p.store.LocalEdgeGroups(), func(group *atoll.EdgeGroup) bool { return rules.Opens(group.GetOpen(), repository) })
}

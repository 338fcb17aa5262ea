package membership

import (
	"slices"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// refusalLasts is how long a refusal stays in the status. A node that waits asks again sooner.
const refusalLasts = 30 * time.Second

type refusal struct {
	why error
	at  time.Time
}

// noteRefusal keeps an error for the status, if the joining node is new and has the name of a member.
func (m *Service) noteRefusal(joining *atoll.Node, why error) {
	isKnown := func(node *atoll.Node) bool { return node.Id == joining.Id }
	isNamesake := func(node *atoll.Node) bool { return node.Name == joining.Name }
	if why != nil && !slices.ContainsFunc(m.Store.LocalNodes(), isKnown) && slices.ContainsFunc(m.Peers.Members(), isNamesake) {
		m.refusal.Store(&refusal{why, time.Now()})
	}
}

// Problems says what keeps a node with an empty data folder from replacing its namesake, as lines for the status.
func (m *Service) Problems() []string {
	last := m.refusal.Load()
	if last == nil || time.Since(last.at) > refusalLasts {
		return nil
	}
	return []string{"a node with an empty data folder waits to join: " + last.why.Error()}
}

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
	// former is the id of the member whose name the joining node has.
	former string
}

// noteRefusal keeps an error for the status, if the joining node is new and has the name of a member.
func (m *Service) noteRefusal(joining *atoll.Node, why error) {
	isKnown := func(node *atoll.Node) bool { return node.Id == joining.Id }
	isNamesake := func(node *atoll.Node) bool { return node.Name == joining.Name }
	members := m.Peers.Members()
	namesake := slices.IndexFunc(members, isNamesake)
	if why != nil && namesake >= 0 && !slices.ContainsFunc(m.Store.LocalNodes(), isKnown) {
		m.refusal.Store(&refusal{why, time.Now(), members[namesake].Id})
	}
}

// Problems says what keeps a node with an empty data folder from replacing its namesake, as lines for the status.
func (m *Service) Problems() []string {
	last := m.refusal.Load()
	// Once the former node is gone, advice about its name would hit the new one.
	isFormer := func(node *atoll.Node) bool { return node.Id == last.former }
	if last == nil || time.Since(last.at) > refusalLasts || !slices.ContainsFunc(m.Peers.Members(), isFormer) {
		return nil
	}
	return []string{"a node with an empty data folder waits to join: " + last.why.Error()}
}

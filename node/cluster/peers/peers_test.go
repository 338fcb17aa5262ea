package peers

import (
	"testing"
	"time"

	"github.com/rs/zerolog"

	atoll "github.com/atollregistry/atoll/proto"
)

// Who is dead, closing, suspected, not ready or silent for a moment gets no
// clients.
func TestPeerIsPrompt(t *testing.T) {
	now := time.Now()
	well := func() *peer {
		return &peer{answered: now.Add(-time.Second), stats: &atoll.HeartbeatResponse{Ready: true}}
	}
	if !well().isPrompt(now) {
		t.Error("a node that is well gets no clients")
	}
	for name, change := range map[string]func(*peer){
		"never answered":             func(k *peer) { k.answered, k.stats = time.Time{}, nil },
		"silent, but healthy":        func(k *peer) { k.answered = now.Add(-PromptFor) },
		"closing":                    func(k *peer) { k.stats.Closing = true },
		"not ready":                  func(k *peer) { k.stats.Ready = false },
		"suspected":                  func(k *peer) { k.suspectUntil = now.Add(time.Second) },
		"lost since its last answer": func(k *peer) { k.lostAt = now },
	} {
		k := well()
		if change(k); k.isPrompt(now) {
			t.Errorf("%s: gets clients", name)
		}
	}
}

// Places elsewhere are those of nodes to which clients can be sent.
func TestPlacesElsewhere(t *testing.T) {
	members := []*atoll.Node{{Id: "n1"}, {Id: "n2"}, {Id: "n3"}, {Id: "w", Witness: true}}
	for _, test := range []struct {
		others []*atoll.HeartbeatResponse
		want   bool
	}{
		{[]*atoll.HeartbeatResponse{{Ready: true}, {Ready: true}}, true},
		{[]*atoll.HeartbeatResponse{{Ready: true, Full: true}, {Ready: true}}, true},
		{[]*atoll.HeartbeatResponse{{Ready: true, Full: true}, {Ready: true, Full: true}}, false},
		{[]*atoll.HeartbeatResponse{{Ready: true, Full: true}, {}}, false}, // the other one serves nobody
		{[]*atoll.HeartbeatResponse{{}, {}, {Ready: true}}, false},         // nor does a witness
		{nil, false}, // alone
	} {
		p := New("n1", nil, func() []*atoll.Node { return members }, zerolog.Nop())
		p.known["n1"] = &peer{answered: time.Now(), stats: &atoll.HeartbeatResponse{Ready: true}}
		for i, stats := range test.others {
			p.known[members[i+1].Id] = &peer{answered: time.Now(), stats: stats}
		}
		if got := p.HavePlaces(); got != test.want {
			t.Errorf("the others say %v: places elsewhere: %v", test.others, got)
		}
	}
}

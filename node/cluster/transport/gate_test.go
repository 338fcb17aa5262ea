package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/node/cluster/identity"
	atoll "github.com/atollregistry/atoll/proto"
)

func TestGate(t *testing.T) {
	member, leaving, removed := identity.Certified{Name: "n1", ID: uuid.New().String()}, identity.Certified{Name: "n2", ID: uuid.New().String()}, identity.Certified{Name: "n3", ID: uuid.New().String()}
	stranger, fromFile := identity.Certified{Name: "n4", ID: uuid.New().String()}, identity.Certified{Name: "n3"}
	nodes := []*atoll.Node{
		{Id: member.ID, Name: "n1", ClusterAddress: "a:1"},
		{Id: removed.ID, Name: "n3", ClusterAddress: "a:3", State: atoll.NodeState_NODE_STATE_REMOVED},
	}
	g := NewGate(func() []*atoll.Node { return nodes }, make(chan struct{}, 1), zerolog.Nop())
	g.InGroup = func(id string) bool { return id == leaving.ID }
	nodes = append(nodes, &atoll.Node{Id: leaving.ID, Name: "n2", ClusterAddress: "a:2", State: atoll.NodeState_NODE_STATE_REMOVED})

	const all = "identify join heartbeat propose renew shards"
	methods := map[string]string{
		"identify": atoll.Membership_Identify_FullMethodName, "join": atoll.Membership_Join_FullMethodName, "heartbeat": atoll.Membership_Heartbeat_FullMethodName,
		"propose": atoll.Consensus_Propose_FullMethodName, "renew": atoll.Membership_Renew_FullMethodName, "shards": shardLinks,
	}
	for _, test := range []struct {
		name string
		node identity.Certified
		want string
	}{
		{"a member", member, all}, {"one that is about to join", stranger, "identify join heartbeat renew shards"}, {"one with a certificate from a file", fromFile, all},
		{"one that is leaving", leaving, "identify join heartbeat propose"}, {"one that was removed", removed, "identify join heartbeat"},
	} {
		for method := range strings.FieldsSeq(all) {
			err := g.MayCall(test.node, methods[method])
			if allowed := strings.Contains(test.want, method); (err == nil) != allowed || err != nil && status.Code(err) != codes.PermissionDenied && test.node != stranger {
				t.Errorf("%s calls %s: %v", test.name, method, err)
			}
		}
	}
	if code := status.Code(g.MayCall(stranger, methods["propose"])); code != codes.FailedPrecondition {
		t.Errorf("whoever has not joined yet is told %s, not that nothing was done", code)
	}
	// Even if the group does not get rid of it, the time to leave is over some day.
	g.removed[leaving.ID] = time.Now().Add(-LeaveTimeout)
	if g.standing(leaving) != standingRemoved {
		t.Error("a removed node may take any time to leave")
	}

	for _, test := range []struct {
		node identity.Certified
		id   string
		want bool
	}{
		{member, member.ID, true}, {member, leaving.ID, false}, {member, "", true},
		{stranger, stranger.ID, true}, {stranger, member.ID, false},
		{identity.Certified{Name: "n1"}, member.ID, true}, {fromFile, member.ID, false}, {identity.Certified{Name: "new"}, uuid.New().String(), true},
	} {
		if err := g.CheckNode(test.node, test.id); (err == nil) != test.want || err != nil && !errors.Is(err, identity.ErrOtherCertificate) {
			t.Errorf("%+v as %q: %v", test.node, test.id, err)
		}
	}
	if got := nodeAt(nodes, "a:1"); got != (identity.Certified{Name: "n1", ID: member.ID}) {
		t.Errorf("at a:1 there is %+v", got)
	}
	if got := nodeAt(nodes, "a:3"); got != (identity.Certified{}) {
		t.Errorf("a removed node is expected: %+v", got)
	}
}

// When a node is removed, its connections break at once, and it gets none for Raft.
func TestRemovalBreaksConnections(t *testing.T) {
	m := startMember(t)
	first, firstNode := m.Enrol("n2")
	second, secondNode := m.Enrol("n3")
	if err := errors.Join(
		m.Store.PutNode(t.Context(), &atoll.Node{Id: firstNode.ID, Name: "n2"}, ""),
		m.Store.PutNode(t.Context(), &atoll.Node{Id: secondNode.ID, Name: "n3"}, ""),
	); err != nil {
		t.Fatal(err)
	}
	g := NewGate(m.Store.LocalNodes, make(chan struct{}, 1), zerolog.Nop())
	g.InGroup = func(string) bool { return false }
	server := startListener(t, m.Keys.TLS(), func(l *Listener) { l.Gate = g })
	g.Cluster, g.Credentials, g.Authority = server, m.Keys, m.Store.LocalAuthority

	address := server.tcp.Addr().String()
	firstConn, err := startListener(t, first).Raft.Dial(address, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer firstConn.Close()
	secondConn, err := startListener(t, second).Raft.Dial(address, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer secondConn.Close()
	accepted := make(map[string]net.Conn)
	for range 2 {
		conn, err := server.Raft.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		accepted[conn.(*nodeConn).node.Name] = conn
	}
	if err := g.CheckConn(accepted["n2"], firstNode.ID); err != nil {
		t.Error(err)
	}
	if err := g.CheckConn(accepted["n2"], secondNode.ID); !errors.Is(err, identity.ErrOtherCertificate) {
		t.Errorf("n2 as n3: %v", err)
	}

	g.look()
	if err := m.Store.SetNodeState(t.Context(), firstNode.ID, atoll.NodeState_NODE_STATE_REMOVED); err != nil {
		t.Fatal(err)
	}
	g.look()
	_ = firstConn.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := firstConn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the removed node's connection: %v", err)
	}
	if _, err := accepted["n3"].Write([]byte("x")); err != nil {
		t.Errorf("another node's connection: %v", err)
	}
	if _, err := io.ReadFull(secondConn, make([]byte, 1)); err != nil {
		t.Errorf("another node's connection: %v", err)
	}
	again, err := startListener(t, first).Raft.Dial(address, 5*time.Second)
	if err == nil {
		_ = again.SetReadDeadline(time.Now().Add(10 * time.Second))
		_, err = again.Read(make([]byte, 1))
		again.Close()
	}
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a removed node dials for Raft: %v", err)
	}
}

// Whoever is dialled must have the certificate of the node that is meant.
func TestDialledNodeMustBeTheOne(t *testing.T) {
	m := startMember(t)
	own, node := m.Enrol("n2")
	_, other := m.Enrol("n3")
	for _, test := range []struct {
		name     string
		expected identity.Certified
		want     bool
	}{
		{"the node itself", identity.Certified{ID: node.ID, Name: "n2"}, true},
		{"whoever is there", identity.Certified{}, true},
		{"another node", identity.Certified{ID: other.ID, Name: "n3"}, false},
		{"the node before it was wiped", identity.Certified{ID: uuid.New().String(), Name: "n2"}, false},
		{"another name", identity.Certified{ID: node.ID, Name: "n9"}, false},
	} {
		pool := NewPool(m.Keys.TLS(), (&net.Dialer{}).DialContext, func() string { return "" }, func(string) identity.Certified { return identity.Certified{} })
		listener := startListener(t, own)
		server := NewServer(func() string { return "" }, func(identity.Certified, string) error { return nil })
		atoll.RegisterMembershipServer(server, identifies{id: node.ID, name: "n2"})
		go func() { _ = server.Serve(&listener.GRPC) }() // ends with Stop
		_, err := pool.IdentifyAs(t.Context(), Target{listener.tcp.Addr().String(), test.expected})
		if (err == nil) != test.want {
			t.Errorf("%s: %v", test.name, err)
		}
		listener.Close() // without that, the server waits for connections
		server.Stop()
		pool.Close()
	}
	// One that says that it is another than its certificate is not believed.
	listener := startListener(t, own)
	server := NewServer(func() string { return "" }, func(identity.Certified, string) error { return nil })
	atoll.RegisterMembershipServer(server, identifies{id: other.ID, name: "n3"})
	go func() { _ = server.Serve(&listener.GRPC) }() // ends with Stop
	defer server.Stop()
	defer listener.Close()
	pool := NewPool(m.Keys.TLS(), (&net.Dialer{}).DialContext, func() string { return "" }, func(string) identity.Certified { return identity.Certified{} })
	defer pool.Close()
	if _, err := pool.Identify(t.Context(), listener.tcp.Addr().String()); !errors.Is(err, identity.ErrOtherCertificate) {
		t.Errorf("a node that says it is another: %v", err)
	}
}

// identifies answers the one question.
type identifies struct {
	atoll.UnimplementedMembershipServer
	id, name string
}

func (i identifies) Identify(context.Context, *atoll.IdentifyRequest) (*atoll.IdentifyResponse, error) {
	return &atoll.IdentifyResponse{NodeId: i.id, Name: i.name}, nil
}

package membership

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	atoll "github.com/atollregistry/atoll/proto"
)

// foundCluster founds a cluster that nodes can join.
func foundCluster(t *testing.T) *membertest.Member {
	t.Helper()
	m := membertest.Found(t, identity.IssuedLifetime)
	m.Address = listen(t, m.Keys.TLS(), m.Enroller()).GRPC.Addr().String()
	return m
}

// listen opens a cluster port that lets nodes enrol; nil for none.
func listen(t *testing.T, own *identity.TLS, enroller *identity.Enroller) *transport.Listener {
	t.Helper()
	tcp := nettest.Listen(t)
	l := transport.NewListener(tcp, own, (&net.Dialer{}).DialContext, zerolog.Nop())
	if enroller != nil {
		l.Enroll = enroller.Serve
	}
	done := make(chan error, 1)
	go func() { done <- l.Run(context.Background()) }() // ends with Close, below
	t.Cleanup(func() {
		l.Close()
		if err := <-done; err != nil {
			t.Errorf("listener ended with %v", err)
		}
	})
	return l
}

// Only who answers at a node's address, in the place of that, takes over its name at once:
// one that is being started again does not answer either.
func TestNameIsTakenOver(t *testing.T) {
	m := foundCluster(t)
	own, joining := m.Enrol("n2")
	listener := listen(t, own, nil)
	address := listener.GRPC.Addr().String()
	former := &atoll.Node{Id: uuid.New().String(), Name: "n2", ClusterAddress: address}
	if err := m.Store.PutNode(t.Context(), former, ""); err != nil {
		t.Fatal(err)
	}
	pool := transport.NewPool(m.Keys.TLS(), (&net.Dialer{}).DialContext, func() string { return "" }, func(string) identity.Certified { return identity.Certified{} })
	defer pool.Close()
	leader := &Service{
		Self: &atoll.Node{Id: m.Folder.Identity.ID, Name: "n1"}, Store: m.Store, Pool: pool,
		Peers: peers.New(m.Folder.Identity.ID, pool, m.Store.LocalNodes, zerolog.Nop()),
	}
	joins := &atoll.Node{Id: joining.ID, Name: "n2", ClusterAddress: address}
	if id, err := leader.replaced(t.Context(), m.Store.LocalNodes(), joins); id != "" || err == nil || !strings.Contains(err.Error(), "it can be replaced after") {
		t.Errorf("while nobody answers there, %q is replaced, error %v", id, err)
	}
	server := transport.NewServer(func() string { return "" }, func(identity.Certified, string) error { return nil })
	atoll.RegisterMembershipServer(server, answersAs{id: joining.ID, name: "n2"})
	go func() { _ = server.Serve(&listener.GRPC) }() // ends with Stop
	defer server.Stop()
	defer listener.Close()
	deadline := time.Now().Add(20 * time.Second) // below replaceAfter; it asks again and again
	for {
		id, err := leader.replaced(t.Context(), m.Store.LocalNodes(), joins)
		if id == former.Id && err == nil {
			break
		}
		if id != "" || time.Now().After(deadline) {
			t.Fatalf("once the new one answers there, %q is replaced, error %v", id, err)
		}
	}
}

// A request to join that names no node is refused, and does not end the process.
func TestJoinOfNobody(t *testing.T) {
	m := foundCluster(t)
	_, node := m.Enrol("n2")
	if err := m.Store.PutNode(t.Context(), &atoll.Node{Id: node.ID, Name: "n2"}, ""); err != nil {
		t.Fatal(err)
	}
	for _, request := range []*atoll.JoinRequest{{}, {Forwarded: true}, {Node: &atoll.Node{}}, {Node: &atoll.Node{Id: node.ID}, Forwarded: true}} {
		if err := (&Service{Store: m.Store}).checkJoining(node, request); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%v: %v", request, err)
		}
	}
}

// A node asks to be let in only while the others take its certificate.
func TestExpiredCertificateEndsJoining(t *testing.T) {
	for lifetime, ends := range map[time.Duration]bool{-time.Minute: true, time.Hour: false} {
		f := &Formation{Credentials: membertest.Found(t, lifetime).Keys}
		if err := f.expired(); (err != nil) != ends {
			t.Errorf("with a certificate for %s: %v", lifetime, err)
		}
	}
}

// answersAs says who it is.
type answersAs struct {
	atoll.UnimplementedMembershipServer
	id, name string
}

func (a answersAs) Identify(context.Context, *atoll.IdentifyRequest) (*atoll.IdentifyResponse, error) {
	return &atoll.IdentifyResponse{NodeId: a.id, Name: a.name}, nil
}

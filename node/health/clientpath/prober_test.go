package clientpath

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	atoll "github.com/atollregistry/atoll/proto"
)

// others are nodes whose heartbeats are all the same.
type others struct {
	heartbeat atomic.Pointer[atoll.HeartbeatResponse]
}

func (*others) Self() string { return "n00" }

func (o *others) LastHeartbeat(string) (*atoll.HeartbeatResponse, time.Duration, bool) {
	return o.heartbeat.Load(), 0, true
}

func (o *others) announce(busy bool, paths ...*atoll.ClientPath) {
	o.heartbeat.Store(&atoll.HeartbeatResponse{Links: &atoll.Links{Busy: busy, ClientPaths: &atoll.ClientPaths{Own: paths}}})
}

func newProber(t *testing.T, nodes int) (*Prober, *others) {
	var members []*atoll.Node
	for i := range nodes {
		members = append(members, &atoll.Node{Id: fmt.Sprintf("n%02d", i), Name: fmt.Sprintf("n%02d", i)})
	}
	peers := &others{}
	return &Prober{
		Peers: peers, Members: func() []*atoll.Node { return members }, Own: func() *Own { return nil },
		Now: time.Now, Experience: OpenExperience(t.TempDir(), zerolog.Nop()),
	}, peers
}

func TestWorkDoesNotGrowWithTheCluster(t *testing.T) {
	for nodes, want := range map[int]int{1: 0, 2: 1, 4: 3, 30: 3} {
		p, peers := newProber(t, nodes)
		peers.announce(false, &atoll.ClientPath{})
		if got := len(p.targets()); got != want {
			t.Errorf("%d nodes: %d paths are probed, want %d", nodes, got, want)
		}
	}
}

func TestLifeOfAFailure(t *testing.T) { nettest.Run(t, testLifeOfAFailure) }

func testLifeOfAFailure(t *testing.T) {
	listener, err := nettest.SocketsOf(t, "n01").Listen("127.0.0.1:443")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: Answer("n01", http.NotFoundHandler())}
	go func() { _ = server.Serve(listener) }()
	defer server.Close()

	var refuses atomic.Bool
	var refused atomic.Int32
	p, peers := newProber(t, 2)
	sockets := nettest.SocketsOf(t, "n00")
	p.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if refuses.Load() {
			refused.Add(1)
			return nil, syscall.ECONNREFUSED
		}
		return sockets.Dial(ctx, network, address)
	}
	await := func(within time.Duration, what string, holds func(tried []*atoll.PathResult) bool) {
		t.Helper()
		waittest.ForNil(t, within, what, func() error {
			if report := p.Report(); !holds(report.GetTried()) {
				return fmt.Errorf("the report is %v", report)
			}
			return nil
		})
	}
	works := func(tried []*atoll.PathResult) bool { return len(tried) == 1 && tried[0].Works }
	address := &atoll.ClientPath{Kind: atoll.ClientPath_KIND_ADDRESS, Url: "http://127.0.0.1:443"}
	peers.announce(true, address)
	defer loop.Start(t.Context(), func(ctx context.Context) { _ = p.Run(ctx) })()
	await(2*time.Second, "the address works", works)

	refuses.Store(true)
	await(time.Minute, "a busy node is excused", func(tried []*atoll.PathResult) bool { return refused.Load() > 2 && works(tried) })
	peers.announce(false, address)
	await(16*time.Second, "an idle one is not", func(tried []*atoll.PathResult) bool { return tried[0].Fault != "" })

	peers.announce(false)
	moved := time.Now()
	await(2*addressMemory, "the failure is forgotten", func(tried []*atoll.PathResult) bool { return len(tried) == 0 })
	if kept := time.Since(moved); kept < addressMemory-time.Minute {
		t.Errorf("the address could return after %s", kept)
	}
}

// Package timeline records what happens to the cluster, and remembers the last hour of each node's traffic. See DESIGN.md.
package timeline

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/proto"
)

const (
	// lookInterval is the time between two looks at the cluster.
	lookInterval = time.Second
	// askTimeout bounds a question to the other nodes. It is shorter than a page of the web UI waits.
	askTimeout = 2 * time.Second
)

var errAway = errors.New("the node does not answer")

// Config is what a Service looks at.
type Config struct {
	Store   *metadata.Store
	Replica *consensus.Replica
	Peers   *peers.Watcher
	Blobs   *blobstore.Store
	Log     zerolog.Logger
	// LastQuorum returns when a linearizable read last succeeded on this node; nil for never.
	LastQuorum func() *time.Time
	// SetAside returns why a node is set aside; empty if it is not.
	SetAside func(nodeID string) string
	// Unserved returns why clients can't connect to a node; empty if they can.
	Unserved func(nodeID string) string
	// Addresses describes the floating addresses.
	Addresses func() ([]addresses.FloatingAddress, error)
}

// Service is a node's part in the timeline. Safe for concurrent use.
type Service struct {
	proto.UnimplementedTimelineServer
	Config
	memory  *memory
	traffic *traffic
	refills chan refillNews
}

// New must be called before the node applies new commands, since the state's clock tells when it last ran.
func New(cfg Config) *Service {
	stopped, _ := cfg.Store.LocalClock() // A damaged state ends the node.
	remembered := &memory{process: rand.Uint64(), stopped: stopped, started: time.Now(), lastQuorum: stopped}
	return &Service{Config: cfg, memory: remembered, traffic: newTraffic(), refills: make(chan refillNews)}
}

// Run keeps this node's memory up to date until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for loop.Poll(ctx, lookInterval) == nil {
		s.remember()
		s.traffic.advance()
	}
	return nil
}

// answer is a member's report, or the reason why there is none.
type answer[R any] struct {
	member   *proto.Node
	report   R
	received time.Time
	err      error
}

// question is a method of proto.TimelineClient.
type question[R any] func(proto.TimelineClient, context.Context, *proto.TimelineRequest, ...grpc.CallOption) (R, error)

// askAll asks all members at once. own answers for this node.
func askAll[R any](ctx context.Context, watcher *peers.Watcher, call question[R], own func() R) []answer[R] {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return await.All(watcher.Members(), func(member *proto.Node) answer[R] {
		if member.Id == watcher.Self() {
			return answer[R]{member, own(), time.Now(), nil}
		}
		report, err := ask(ctx, watcher, member.Id, call)
		return answer[R]{member, report, time.Now(), err}
	})
}

func ask[R any](ctx context.Context, watcher *peers.Watcher, nodeID string, call question[R]) (report R, _ error) {
	if !watcher.Reachable(nodeID) {
		return report, errAway
	}
	conn, err := watcher.Conn(nodeID)
	if err == nil {
		report, err = call(proto.NewTimelineClient(conn), ctx, &proto.TimelineRequest{})
	}
	if err != nil {
		return report, fmt.Errorf("%w (%w)", errAway, err)
	}
	return report, nil
}

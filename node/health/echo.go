package health

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	atoll "github.com/atollregistry/atoll/proto"
)

// echoNodes is how many nodes are asked for an echo. The first answer counts, since a queue on this node's link delays all of them.
const echoNodes = 2

// queueDelay returns how much longer than usual a round trip to other nodes takes, up to a limit; 0 if there is nobody to ask.
func (m *Monitor) queueDelay(ctx context.Context, limit time.Duration) time.Duration {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nodes := m.soundPeers()
	nodes = nodes[:min(len(nodes), echoNodes)]
	delays := make(chan time.Duration, len(nodes))
	for _, node := range nodes {
		go func() { delays <- m.echo(ctx, node.Id, limit) }() // ends with ctx
	}
	for range nodes {
		if delay := <-delays; delay != noEcho {
			return delay
		}
	}
	return 0
}

// noEcho is the delay of a node that can't be asked.
const noEcho = -1

func (m *Monitor) echo(ctx context.Context, id string, limit time.Duration) time.Duration {
	conn, err := m.peers.Conn(id)
	if err != nil {
		return noEcho
	}
	usual := m.peers.RoundTrip(id)
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, usual+limit)
	defer cancel()
	_, err = atoll.NewNetworkClient(conn).Echo(ctx, &atoll.EchoMessage{})
	if status.Code(err) == codes.Unavailable {
		return noEcho
	}
	return max(0, time.Since(began)-usual)
}

// soundPeers returns the other nodes that can be measured against, in random order, but busy ones last.
func (m *Monitor) soundPeers() []*atoll.Node {
	var idle, busy []*atoll.Node
	nodes := m.peers.Members()
	for _, i := range rand.Perm(len(nodes)) {
		stats, age, answered := m.peers.LastHeartbeat(nodes[i].Id)
		switch {
		case !answered || age >= failedAfter || m.IsSetAside(nodes[i].Id):
		case stats.Links.GetBusy():
			busy = append(busy, nodes[i])
		default:
			idle = append(idle, nodes[i])
		}
	}
	return append(idle, busy...)
}

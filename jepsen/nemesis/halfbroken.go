package nemesis

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

const (
	// timedLow and timedHigh bound a fault whose availability is judged: the cluster has 15 s, and the requests of some further
	// seconds have 8 s each.
	timedLow  = 30 * time.Second
	timedHigh = 35 * time.Second
	// briefLow and briefHigh bound the same fault where no time is promised.
	briefLow  = 5 * time.Second
	briefHigh = 15 * time.Second
	// megabit is 1 Mbit/s in bytes per second.
	megabit = 125_000
)

// impairment changes the links between a node and the others. What it starts ends with ctx.
type impairment func(ctx context.Context, f *Field, node, others []*cluster.Node) error

// halfBroken are faults in which the links of one node work in part.
func halfBroken() []Nemesis {
	return []Nemesis{
		halfBreak("block-direction", "all packets from one node to the others are dropped, or all packets to it", blockDirection),
		halfBreak("block-port", "what arrives at one node's cluster port is dropped; the connections that it opens work", blockPort),
		halfBreak("drop-large", "packets above 1,500 bytes are dropped from one node, to it, or both", dropLarge),
		halfBreak("slow-link", "one node has 1 to 10 Mbit/s each way, in equal shares for the others", slowLink),
		halfBreak("full-link", "one node has 20 Mbit/s to and from each other node, and other connections fill that", fullLink),
	}
}

// halfBreak returns a nemesis that impairs the links of the leader two times in three, and otherwise those of a follower.
func halfBreak(name, does string, impair impairment) Nemesis {
	strike := func(ctx context.Context, f *Field, n *cluster.Node) error {
		if f.Rand.IntN(3) == 0 {
			n = f.follower(ctx)
		} else {
			f.Log("%s leads", n.Name)
		}
		t := f.begin(name, n)
		defer t.end()
		defer t.sawPackets(f.Network.Counters())
		defer f.Network.Heal()
		lasting, stop := context.WithCancel(context.WithoutCancel(ctx))
		defer stop()
		if err := impair(lasting, f, []*cluster.Node{n}, f.others(n)); err != nil {
			return err
		}
		if f.Alone {
			f.last(ctx, timedLow, timedHigh)
		} else {
			f.last(ctx, briefLow, briefHigh)
		}
		return nil
	}
	return Nemesis{Name: name, Does: does, Group: Links, Needs: []Need{NeedNetwork}, timed: true, Strike: onLeader(strike)}
}

func blockDirection(_ context.Context, f *Field, node, others []*cluster.Node) error {
	return f.eitherWay(node, others, netlab.Link{Cut: true})
}

func blockPort(_ context.Context, f *Field, node, others []*cluster.Node) error {
	return f.direct(others, node, netlab.Link{BlockedPort: cluster.PeerPort})
}

func dropLarge(_ context.Context, f *Field, node, others []*cluster.Node) error {
	narrow := netlab.Link{MTU: 1500}
	if f.Rand.IntN(3) == 0 {
		return f.both(node, others, narrow)
	}
	return f.eitherWay(node, others, narrow)
}

func slowLink(_ context.Context, f *Field, node, others []*cluster.Node) error {
	rate := 1 + f.Rand.IntN(10)
	f.Log("the link has %d Mbit/s", rate)
	return f.both(node, others, netlab.Link{BytesPerSecond: int64(rate * megabit / len(others))})
}

// eitherWay changes the links from a node or those to it, with equal chances.
func (f *Field) eitherWay(node, others []*cluster.Node, link netlab.Link) error {
	if f.Rand.IntN(2) == 0 {
		f.Log("only what it sends is affected")
		return f.direct(node, others, link)
	}
	f.Log("only what it receives is affected")
	return f.direct(others, node, link)
}

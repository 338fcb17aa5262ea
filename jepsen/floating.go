package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/workload"
)

// firstFloating is the last byte of the first floating address. The hosts are below it.
const firstFloating = 201

// floatingAddresses returns one address for each node that forms the cluster.
func (r *run) floatingAddresses() (addresses []string) {
	address := labSubnet.Addr().As4()
	for i := range r.verdict.Nodes {
		address[3] = byte(firstFloating + i)
		addresses = append(addresses, netip.AddrFrom4(address).String())
	}
	return addresses
}

// float gives clients the floating addresses in place of the nodes. They don't learn which nodes are ready.
// No fault names an address, so each has to be served whenever the healthy nodes have to.
func (r *run) float(ctx context.Context, c *cluster.Cluster, env *workload.Env) error {
	env.Nodes = func() (all []workload.Node) {
		for _, address := range r.floatingAddresses() {
			all = append(all, workload.Node{Name: address, URL: c.URLAt(address), Floating: true})
		}
		return all
	}
	env.Ready = env.Nodes
	operateOn := env.Operate
	env.Operate = func(ctx context.Context, _ workload.Node, args ...string) error {
		ready := targets(c.Ready())
		if len(ready) == 0 {
			return errors.New("no node is ready for a command")
		}
		return operateOn(ctx, ready[rand.IntN(len(ready))], args...)
	}
	return c.Float(ctx, labSubnet, r.floatingAddresses())
}

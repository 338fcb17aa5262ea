package nemesis

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

const (
	// lockOut is how long clients are locked out: more than the 30 s for which the status may miss that.
	lockOut = 40 * time.Second
	// silentLockOut is for faults that drop packets. The requests of their last 20 s may wait until the end, and succeed.
	silentLockOut = lockOut + 20*time.Second
)

// clientSide are faults that the nodes don't notice in their work with each other.
func clientSide() []Nemesis {
	all := []Nemesis{
		{Name: "block-registry", Does: "what arrives at one node's registry port is dropped", Needs: []Need{NeedNetwork}, Strike: blockRegistry},
		badCertificate("expired-certificate", "the certificate of one node or all expires", cluster.RegistryName, 5*time.Second),
		badCertificate("wrong-name", "one node or all get a certificate for another name", "other.jepsen.test", cluster.Forever),
		{Name: "dead-helper", Does: "the address helper of one node or all is killed", Needs: []Need{NeedFloating}, Strike: killHelpers},
	}
	for i := range all {
		all[i].Group = Clients
		all[i].solitary = true
	}
	return all
}

// oneOrAll returns all data nodes one time in three, and otherwise one.
func (f *Field) oneOrAll() []*cluster.Node {
	if f.Rand.IntN(3) == 0 {
		return f.Cluster.DataNodes()
	}
	return f.dataNodes(1)
}

func blockRegistry(ctx context.Context, f *Field) error {
	n := f.leaderOrDataNode(ctx)
	t := f.begin("block-registry", n)
	defer t.end()
	before := f.Network.Counters()
	var err error
	for _, host := range append(cluster.NamesOf(f.others(n)), f.ClientHost) {
		err = errors.Join(err, f.Network.SetLink(host, n.Name, netlab.Link{BlockedPort: cluster.ClientPort}))
	}
	if err == nil {
		f.last(ctx, silentLockOut, silentLockOut)
	}
	f.Network.Heal()
	t.sawPackets(before)
	return errors.Join(err, f.awaitConnections(ctx, n))
}

func badCertificate(name, does, certified string, left time.Duration) Nemesis {
	strike := func(ctx context.Context, f *Field) error {
		nodes := f.oneOrAll()
		t := f.begin(name, nodes...)
		defer t.end()
		var err error
		for _, n := range nodes {
			err = errors.Join(err, n.Certify(certified, left))
		}
		if err == nil {
			err = t.awaitRejection(ctx, nodes[0])
		}
		if err == nil {
			f.last(ctx, lockOut, lockOut)
		}
		for _, n := range nodes {
			err = errors.Join(err, n.Certify(cluster.RegistryName, cluster.Forever))
		}
		return errors.Join(err, f.awaitConnections(ctx, nodes...))
	}
	return Nemesis{Name: name, Does: does, Needs: []Need{NeedTLS}, Strike: strike}
}

// awaitRejection waits until a client rejects a node's certificate, and reports why.
func (t *fault) awaitRejection(ctx context.Context, n *cluster.Node) error {
	ctx = context.WithoutCancel(ctx)
	return t.field.Cluster.Eventually(ctx, lookTimeout, "a client rejects the certificate of "+n.Name, func() error {
		rejection, is := errors.AsType[*tls.CertificateVerificationError](n.Connect(ctx))
		if !is {
			return errors.New("it does not")
		}
		t.saw("%v", rejection)
		return nil
	})
}

func (f *Field) awaitConnections(ctx context.Context, nodes ...*cluster.Node) error {
	ctx = context.WithoutCancel(ctx)
	return f.Cluster.Eventually(ctx, recoverTimeout, "clients can connect again", func() (err error) {
		for _, n := range nodes {
			err = errors.Join(err, n.Connect(ctx))
		}
		return err
	})
}

func killHelpers(ctx context.Context, f *Field) error {
	nodes := f.oneOrAll()
	t := f.begin("dead-helper", nodes...)
	defer t.end()
	for _, n := range nodes {
		t.saw("the helper of %s has ended: %s", n.Name, n.KillHelper())
	}
	f.last(ctx, silentLockOut, silentLockOut)
	var err error
	for _, n := range nodes {
		err = errors.Join(err, n.StartHelper())
	}
	return errors.Join(err, f.Cluster.WaitHeld(context.WithoutCancel(ctx), f.Cluster.FloatingAddresses()))
}

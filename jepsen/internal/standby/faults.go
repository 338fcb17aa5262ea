package standby

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

// faultTime is the least time of a fault, and of the pause before it. Each may take twice as long.
const faultTime = 3 * time.Second

var (
	// distant makes blobs arrive well after their records.
	distant = netlab.Link{Delay: 50 * time.Millisecond, BytesPerSecond: 4 << 20}
	cut     = netlab.Link{Cut: true}
)

type fault struct {
	name  string
	begin func() error
}

func (r *run) faults(ctx context.Context) []fault {
	faults := []fault{{"cut the link between the sites", func() error { return r.link(balancer, r.standby, cut) }}}
	for _, s := range r.sites() {
		leader := func() *cluster.Node { return cmp.Or(s.Leader(ctx), s.balance()) }
		faults = append(faults,
			fault{"kill the leader of the " + s.name, func() error { return leader().Kill() }},
			fault{"kill all nodes of the " + s.name, func() error { return s.each((*cluster.Node).Kill) }},
			// It still reaches the other site.
			fault{"cut off the leader of the " + s.name, func() error { return r.link(s.host(leader().Name), s, cut) }},
		)
	}
	return faults
}

// disturb goes through all faults in a random order, again and again until the time is over. One in three lasts through the next.
func (r *run) disturb(ctx context.Context) error {
	random := rand.New(rand.NewPCG(r.Seed, 0))
	wait := func() bool { return sleep(ctx, faultTime+time.Duration(random.Int64N(int64(faultTime)))) }
	faults := r.faults(ctx)
	for end := time.Now().Add(r.Time); time.Now().Before(end); {
		for place, i := range random.Perm(len(faults)) {
			alone := place%3 != 2
			if alone {
				if err := r.heal(ctx); err != nil || !wait() {
					return cmp.Or(err, ctx.Err())
				}
			}
			r.Cluster.Log("%s", faults[i].name)
			before := r.damage()
			if err := faults[i].begin(); err != nil || !wait() {
				return cmp.Or(err, ctx.Err())
			}
			if alone && r.damage() <= before { // Another fault may have left nothing to break.
				r.find("too little was done: %q ended no process and dropped no packet", faults[i].name)
			}
		}
	}
	return r.heal(ctx)
}

// damage is the sum of the nodes that are down and the packets that were dropped so far.
func (r *run) damage() (sum int64) {
	for _, n := range slices.Concat(r.primary.Members(), r.standby.Members()) {
		if n.Pid() == 0 {
			sum++
		}
	}
	for _, packets := range r.Network.Counters() {
		sum += packets.Dropped
	}
	return sum
}

// heal ends all faults, and waits until all nodes are ready.
func (r *run) heal(ctx context.Context) error {
	r.Network.Heal()
	err := errors.Join(r.link(balancer, r.standby, distant), r.primary.each((*cluster.Node).Start), r.standby.each((*cluster.Node).Start))
	if err != nil {
		return err
	}
	if err := errors.Join(r.primary.WaitReady(ctx, cluster.SettleTimeout), r.standby.WaitReady(ctx, cluster.SettleTimeout)); err != nil {
		r.find("not recovered: %v", err)
		return err
	}
	r.Cluster.Log("all nodes are ready")
	return nil
}

// link sets both directions between a host and the other nodes of a site.
func (r *run) link(host string, s *site, link netlab.Link) error {
	return s.each(func(n *cluster.Node) error {
		other := s.host(n.Name)
		if other == host {
			return nil
		}
		return errors.Join(r.Network.SetLink(host, other, link), r.Network.SetLink(other, host, link))
	})
}

func (s *site) each(do func(*cluster.Node) error) (err error) {
	for _, n := range s.Members() {
		err = errors.Join(err, do(n))
	}
	return err
}

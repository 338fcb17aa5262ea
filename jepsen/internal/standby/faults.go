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

const (
	// faultTime is the least time of a fault, and pauseTime of the pause before it. Each may take twice as long.
	faultTime = 3 * time.Second
	pauseTime = 2 * time.Second
	// switchesInRound is how many of the faults that allow a switch begin alone, in any order.
	switchesInRound = 2
)

var (
	// distant makes blobs arrive well after their records.
	distant = netlab.Link{Delay: 50 * time.Millisecond, BytesPerSecond: 4 << 20}
	cut     = netlab.Link{Cut: true}
)

type fault struct {
	name  string
	begin func() error
	// allowsSwitch says that both quorums and the link remain.
	allowsSwitch bool
}

// faults returns those for the present roles.
func (r *run) faults(ctx context.Context) []fault {
	at := func(role string, s *site) []fault {
		return []fault{
			{name: "kill the leader of the " + role, begin: func() error { return s.leader(ctx).Kill() }, allowsSwitch: true},
			{name: "kill all nodes of the " + role, begin: s.killAll},
			// It still reaches the other site.
			{name: "cut off the leader of the " + role, begin: func() error { return r.link(s.host(s.leader(ctx).Name), s, cut) }, allowsSwitch: true},
		}
	}
	between := []fault{{name: "cut the link between the sites", begin: func() error { return r.linkSites(cut) }}}
	return slices.Concat(between, at("primary", r.primary), at("standby", r.standby))
}

// disturb does one round, and more for as long as another fits into the time.
func (r *run) disturb(ctx context.Context) error {
	random := rand.New(rand.NewPCG(r.Seed, 0))
	end := time.Now().Add(r.Time)
	for {
		began := time.Now()
		if err := r.round(ctx, random); err != nil {
			return err
		}
		if time.Until(end) < time.Since(began) {
			return r.heal(ctx)
		}
	}
}

// round goes through all faults in a random order, and switches the sites during some. One in three lasts through the next.
func (r *run) round(ctx context.Context, random *rand.Rand) error {
	wait := func(least time.Duration) bool { return sleep(ctx, least+time.Duration(random.Int64N(int64(least)))) }
	switches := 0
	for place, i := range random.Perm(len(r.faults(ctx))) {
		alone := place%3 != 2
		if alone {
			if err := r.heal(ctx); err != nil || !wait(pauseTime) {
				return cmp.Or(err, ctx.Err())
			}
		}
		next := r.faults(ctx)[i]
		r.Cluster.Log("%s", next.name)
		before := r.damage()
		if err := next.begin(); err != nil || !wait(faultTime) {
			return cmp.Or(err, ctx.Err())
		}
		if alone && !r.damage().exceeds(before) { // Another fault may have left nothing to break.
			r.find("too little was done: %q ended no process and dropped no packet", next.name)
		}
		if alone && next.allowsSwitch && switches < switchesInRound {
			switches++
			if err := r.switchAsPlanned(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// damage has the nodes that are down, the links that are cut, and the packets that were dropped so far.
type damage struct{ down, cuts, dropped int64 }

func (d damage) exceeds(before damage) bool {
	return d.down > before.down || d.dropped > before.dropped
}

func (d damage) hasLastedSince(before damage) bool {
	return min(before.down, d.down) > 0 || min(before.cuts, d.cuts) > 0 && d.dropped > before.dropped
}

func (r *run) damage() (d damage) {
	for _, n := range slices.Concat(r.primary.Members(), r.standby.Members()) {
		if n.Pid() == 0 {
			d.down++
		}
	}
	for _, link := range r.Network.Links() {
		if link.Cut {
			d.cuts++
		}
	}
	for _, packets := range r.Network.Counters() {
		d.dropped += packets.Dropped
	}
	return d
}

// heal ends all faults, and waits until all nodes are ready.
func (r *run) heal(ctx context.Context) error {
	r.Network.Heal()
	err := errors.Join(r.linkSites(distant), r.primary.each((*cluster.Node).Start), r.standby.each((*cluster.Node).Start))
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

// linkSites sets the ways from each site to the other's balancer.
func (r *run) linkSites(link netlab.Link) error {
	return errors.Join(r.link(r.primary.host(balancer), r.standby, link), r.link(r.standby.host(balancer), r.primary, link))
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

func (s *site) killAll() error { return s.each((*cluster.Node).Kill) }

func (s *site) each(do func(*cluster.Node) error) (err error) {
	for _, n := range s.Members() {
		err = errors.Join(err, do(n))
	}
	return err
}

package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// A cluster survives a failure if it keeps its quorum and can still read every blob, including one that is pushed now.

// prospects has what decides which further failures the cluster survives.
type prospects struct {
	nodes  []assessedNode
	quorum bool
	// stored is the margin of the stored extents; nil while it is being measured.
	stored *metadata.Margin
	// nextParity and nextExposed describe a blob that is pushed now. If none can be, nextParity is that of protection.
	nextParity  int
	nextExposed []string
	// lastingParity is what stored extents converge to: that of the nodes that are neither draining nor down.
	lastingParity int
	// noPushesWithout are the zones, and the nodes without a zone, whose loss would stop pushes, like "zone a" or "node n1".
	noPushesWithout []string
	// protection is that of new blobs while all nodes are there, and setting the cluster's setting redundancy.
	protection layout.Protection
	setting    atoll.Redundancy
}

// prospects gathers the facts. It waits for the margin of the extents for so long at most.
func (o *Operations) prospects(
	ctx context.Context, nodes []assessedNode, quorum bool, patience time.Duration,
) (p prospects, err error) {
	p = prospects{nodes: nodes, quorum: quorum, protection: o.Blobs.Protection(), setting: o.Store.LocalSettings().GetRedundancy()}
	var leaving []string
	for _, n := range nodes {
		if n.Draining || n.State == cluster.StateDown {
			leaving = append(leaving, n.UUID)
		}
	}
	p.lastingParity = o.Blobs.Protection(leaving...).Parity
	if p.nextParity, p.nextExposed, err = o.Blobs.NextPush(); err != nil {
		p.nextParity = p.protection.Parity
	} else {
		p.noPushesWithout = pushStoppers(nodes, o.Blobs.CheckPush)
	}
	if !quorum {
		return p, nil
	}
	p.stored, err = o.lastMargin(ctx, patience)
	return p, err
}

// pushStoppers returns the zones, and the nodes without a zone, without which check fails. It leaves out a zone that has
// all nodes.
func pushStoppers(nodes []assessedNode, check func(without ...string) error) (stoppers []string) {
	groups := map[string][]string{}
	for _, n := range nodes {
		group := "zone " + n.Zone
		if n.Zone == "" {
			group = "node " + n.ID
		}
		groups[group] = append(groups[group], n.UUID)
	}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		if len(groups) > 1 && check(groups[group]...) != nil {
			stoppers = append(stoppers, group)
		}
	}
	return stoppers
}

// survival returns what the cluster survives now, and the zones that it can't do without. It returns nil if that depends on
// a margin which is not known yet.
func (p prospects) survival() (now *cluster.Survival, needed []string) {
	majority := votesOf(p.nodes).needed()
	voters := slices.DeleteFunc(slices.Clone(p.nodes), func(n assessedNode) bool {
		return n.unready ||
			votesOf([]assessedNode{n}).present == 0
	})
	spareVotes := spare(voters, majority)
	if !p.quorum || spareVotes <= 0 {
		return &cluster.Survival{}, nil
	}
	if p.stored == nil {
		return nil, nil
	}
	now = &cluster.Survival{Nodes: max(0, min(spareVotes, p.stored.Nodes, p.nextParity))}
	for _, zone := range zonesOf(p.nodes) {
		outside := slices.DeleteFunc(slices.Clone(voters), func(n assessedNode) bool { return n.Zone == zone })
		if !haveQuorum(outside, majority) || p.stored.ByZone[zone] > 0 || slices.Contains(p.nextExposed, zone) {
			needed = append(needed, zone)
		}
	}
	now.Zone = now.Nodes > 0 && len(needed) == 0 && len(p.zoneless()) == 0
	return now, needed
}

// haveQuorum reports whether so many of the voters all reach each other. It is not enough that one reaches the others, since
// its log may be too short for their votes.
func haveQuorum(voters []assessedNode, size int) bool {
	if size == 0 || len(voters) < size {
		return size == 0
	}
	first, others := voters[0], voters[1:]
	linked := slices.DeleteFunc(slices.Clone(others), func(n assessedNode) bool {
		return slices.Contains(first.cutFrom, n.ID)
	})
	return haveQuorum(linked, size-1) || haveQuorum(others, size)
}

// spare returns how many of the voters may fail, whichever they are, and leave a quorum of that size; -1 if there is none.
// It tries all cases, which are few, since few nodes vote.
func spare(voters []assessedNode, size int) int {
	if !haveQuorum(voters, size) {
		return -1
	}
	least := len(voters)
	for i := range voters {
		least = min(least, 1+spare(slices.Concat(voters[:i], voters[i+1:]), size))
	}
	return least
}

// expected returns what the cluster should survive. For nodes, that is what it does survive once all of them answer and all
// extents have the layout of new ones. It should survive a zone if the operator has asked for that, or has set up three
// zones and not declined it.
func (p prospects) expected() cluster.Survival {
	voters := max(votesOf(p.nodes).seats, min(len(p.nodes), 3)) // Three nodes always get three votes.
	return cluster.Survival{
		Nodes: min((voters-1)/2, p.protection.Parity),
		Zone:  p.setting == atoll.Redundancy_REDUNDANCY_ZONE || p.setting != atoll.Redundancy_REDUNDANCY_NODE && places(p.nodes) >= 3,
	}
}

// hasTwoVoters reports whether the cluster has two nodes. A third one gets a vote by itself.
func (p prospects) hasTwoVoters() bool { return len(p.nodes) == 2 && votesOf(p.nodes).seats == 2 }

// votesIn counts the voters in a zone that count for a quorum now.
func (p prospects) votesIn(zone string) int {
	return votesOf(slices.DeleteFunc(slices.Clone(p.nodes), func(n assessedNode) bool {
		return n.Zone != zone
	})).present
}

// zoneless returns the names of the data nodes without a zone. A witness without one counts as being in a place of its own.
func (p prospects) zoneless() (names []string) {
	for _, n := range p.nodes {
		if n.Zone == "" && !n.Witness {
			names = append(names, n.ID)
		}
	}
	return names
}

// zonesOf returns the zones that nodes have named, sorted.
func zonesOf(nodes []assessedNode) (zones []string) {
	for _, n := range nodes {
		if n.Zone != "" && !slices.Contains(zones, n.Zone) {
			zones = append(zones, n.Zone)
		}
	}
	slices.Sort(zones)
	return zones
}

// places counts the zones, and the witnesses without one. Votes survive the loss of a zone only if there are three.
func places(nodes []assessedNode) int {
	count := len(zonesOf(nodes))
	for _, n := range nodes {
		if n.Witness && n.Zone == "" {
			count++
		}
	}
	return count
}

// judgeSurvival sets what the cluster survives now.
func (s *assessment) judgeSurvival(p prospects) {
	now, needed := p.survival()
	s.Survives = now
	if p.hasTwoVoters() {
		s.note("the cluster has only two voters, so the failure of either ends the quorum, pushes and pulls by tag: add a third node or a witness")
	}
	if now == nil {
		s.SurvivesText = "not known yet: the extents are being counted"
		return
	}
	if now.Nodes > 0 {
		s.SpareZones = slices.DeleteFunc(zonesOf(p.nodes), func(zone string) bool { return slices.Contains(needed, zone) })
	}
	nodes := "any one node"
	if now.Nodes > 1 {
		nodes = fmt.Sprintf("any %d nodes", now.Nodes)
	}
	switch {
	case now.Nodes == 0:
		s.SurvivesText = "nothing more"
		return
	case now.Zone && now.Nodes > 1:
		s.SurvivesText = "any one zone, or " + nodes
	case now.Zone:
		s.SurvivesText = "any one zone"
	case len(needed) > 0:
		s.SurvivesText = nodes + ", but not zone " + listOf(needed, "or")
	default:
		s.SurvivesText = nodes
	}
	stoppers := slices.DeleteFunc(slices.Clone(p.noPushesWithout), func(group string) bool {
		return slices.ContainsFunc(needed, func(zone string) bool { return group == "zone "+zone })
	})
	if len(stoppers) > 0 {
		s.note("pushes would be refused without %s, since too few data nodes would remain; pulls would go on: "+
			"add data nodes to avoid that", listOf(stoppers, "or"))
	}
}

// judgeZones adds why the cluster is not set up to survive the loss of a zone, although its nodes have zones or the
// operator has asked for it.
func (s *assessment) judgeZones(p prospects) {
	zones, zoneless, protection := zonesOf(p.nodes), p.zoneless(), p.protection
	if len(zones) > 0 && len(zoneless) > 0 {
		s.note("no zone is set on %s, unlike on other nodes, so it is not known what may fail together: set zone there, and restart",
			listOf(zoneless, "and"))
	}
	for i, zone := range zones {
		if at := slices.IndexFunc(zones[:i], func(other string) bool { return strings.EqualFold(other, zone) }); at >= 0 {
			s.note("zones %s and %s differ only in case, and count as two: if they are one place, spell zone alike on its nodes, and restart",
				zones[at], zone)
		}
	}
	switch {
	case p.setting == atoll.Redundancy_REDUNDANCY_ZONE && !protection.Zones:
		s.worsen(cluster.HealthDegraded, seeRedundancy,
			"the setting redundancy is zone, but blobs are not protected against the loss of a zone, since %s: "+
				"see docs/requirements.md#zones, or run 'atoll cluster settings set redundancy auto'", protection.Why)
	case p.setting == atoll.Redundancy_REDUNDANCY_NODE:
		return
	case !protection.Zones && protection.ZoneData > 0 && len(zoneless) == 0:
		s.note("blobs are not protected against the loss of a zone, since %s: with 'atoll cluster settings set redundancy zone' they are, "+
			"and take %.3g times their size instead of %.3g", protection.Why, protection.ZoneFactor(), protection.Factor())
	}
	if len(zoneless) == 0 && places(p.nodes) == 2 {
		s.note("with two zones, the loss of one of them ends the quorum: run a witness at a third place (docs/requirements.md#two-rooms-and-a-witness)")
	}
}

// noteAlignment adds the votes and extents that keep a healthy cluster from surviving what it is set up for.
func (s *assessment) noteAlignment(p prospects) {
	if p.stored == nil || slices.ContainsFunc(p.nodes, assessedNode.isAway) {
		return
	}
	if p.protection.Zones && p.stored.Exposed > 0 {
		s.note("%d extents would not survive the loss of a zone yet: they are brought into line "+
			"in the background, at the pace of repair and while there is room", p.stored.Exposed)
	}
	v := votesOf(p.nodes)
	spreads := p.protection.Zones && places(p.nodes) >= 3 && v.present == v.seats
	for _, zone := range zonesOf(p.nodes) {
		if in := p.votesIn(zone); spreads && v.seats-in < v.needed() {
			s.note("zone %s has %d of the %d votes, so its loss would end the quorum: votes are moved once nodes in other zones keep up",
				zone, in, v.seats)
		}
	}
}

// judgeConvergence adds the extents that have fewer parity shards than new ones. They are a problem unless their conversion proceeds.
func (s *assessment) judgeConvergence(p prospects, settings *atoll.Settings) {
	if p.stored == nil {
		return
	}
	var thin uint64
	for parity, extents := range p.stored.ByParity {
		if parity < p.lastingParity {
			thin += extents
		}
	}
	const lack = "%d extents have fewer parity shards than new ones, and survive fewer failures: "
	switch requested := settings.GetReencode(); {
	case thin == 0:
	case !requested && settings.GetRebalancePaused():
		s.worsen(cluster.HealthDegraded, seeSurvival,
			lack+"their conversion is paused: run 'atoll cluster rebalance --resume'", thin)
	case len(s.Waiting) > 0: // That is a problem of its own.
		s.note(lack+"they are converted as far as that is possible", thin)
	default:
		s.note(lack+"they are being converted, and 'atoll cluster repair' shows the progress", thin)
	}
}

// scrapeWait is how long a scrape waits for a count.
const scrapeWait = time.Second

// Metrics returns the metrics of the blobs and of what the cluster survives. They share their counts with the status.
func (o *Operations) Metrics() prometheus.Collector {
	return scrape.Func(func(out scrape.Output) {
		o.exportBlobs(out)
		o.exportSurvival(out)
		o.exportRoom(out)
		o.exportMaintenance(out)
		o.exportCertificate(out)
	})
}

// exportSurvival leaves out what is not known yet.
func (o *Operations) exportSurvival(out scrape.Output) {
	nodes := o.nodeStatuses()
	p, err := o.prospects(context.Background(), nodes, votesOf(nodes).hasQuorum(o.Ready()), scrapeWait)
	if err != nil {
		o.Log.Warn().Err(err).Msg("no metrics of what the cluster survives")
		return
	}
	out.Gauge("atoll_voters", "How many nodes have a vote, whether they answer or not.").Set(float64(votesOf(nodes).seats))
	expected := p.expected()
	out.Gauge("atoll_survives_nodes_expected",
		"What atoll_survives_nodes is once all nodes answer and all extents have the layout of new ones.").Set(float64(expected.Nodes))
	out.Gauge("atoll_survives_zone_expected", "1 if the setting redundancy is zone, or if it is auto and the nodes are in three or more zones.").
		SetBool(expected.Zone)
	if now, _ := p.survival(); now != nil {
		out.Gauge("atoll_survives_nodes", "How many more nodes may fail now, whichever they are, without the loss of the quorum or of a blob.").
			Set(float64(now.Nodes))
		out.Gauge("atoll_survives_zone", "1 if any one zone may fail now without the loss of the quorum or of a blob.").SetBool(now.Zone)
	}
}

package edgehub

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/proto"
)

const (
	// tallyEvery is how often the leader counts the edges for its metrics.
	tallyEvery = 30 * time.Second
	// confirmTimeout is how long a revocation waits for edges, which is more than a busy one pauses between reports.
	confirmTimeout, confirmPause = 5 * time.Second, 250 * time.Millisecond
	// tokenNotice is how long before the end of a group's last token the status tells of it.
	tokenNotice = 7 * 24 * time.Hour
)

// tally counts the edges of a group.
type tally struct {
	group  *proto.EdgeGroup
	states map[string]int
	failed int
	// brokenLinks has a phrase for each edge that can't reach another, and noLogin names those that get no logins.
	brokenLinks, noLogin []string
}

func (h *Hub) tally(ctx context.Context) map[string]*tally {
	tallies := map[string]*tally{}
	for _, group := range h.cfg.Store.LocalEdgeGroups() {
		tallies[group.GetName()] = &tally{group: group, states: map[string]int{edges.Online: 0, edges.Away: 0, edges.Stopped: 0}}
	}
	all := h.All(ctx, edges.Query{}).Items
	links := brokenLinks(all)
	for _, edge := range all {
		if t := tallies[edge.Group]; t != nil {
			if t.states[edge.State]++; edge.State == edges.Online && edge.Warming.Problem != "" {
				t.failed++
			}
			if edge.State == edges.Online && edge.Trouble != nil && edge.Trouble.NoLogin {
				t.noLogin = append(t.noLogin, edge.Name)
			}
			t.brokenLinks = links[edge.Group]
		}
	}
	return tallies
}

// Unconfirmed names the edges that may serve what was just banned or closed: those that can serve without the cluster,
// and are away or don't take their newest orders within confirmTimeout.
func (h *Hub) Unconfirmed(ctx context.Context) []string {
	deadline := time.Now().Add(confirmTimeout)
	for {
		away, behind := h.laggards(ctx)
		if len(behind) == 0 || time.Now().After(deadline) || loop.Sleep(ctx, confirmPause) != nil {
			return append(away, behind...)
		}
	}
}

func (h *Hub) laggards(ctx context.Context) (away, behind []string) {
	for _, group := range h.cfg.Store.LocalEdgeGroups() {
		if group.GetOfflineMs() == 0 {
			continue
		}
		newest, err := h.plan(ctx, group.GetName())
		for _, edge := range h.All(ctx, edges.Query{Group: group.GetName()}).Items {
			switch {
			case edge.State == edges.Away:
				away = append(away, edge.Key())
			case edge.Orders == "": // It has just started, or reports to a node of the last release.
			case edge.State == edges.Online && (err != nil || edge.Orders != newest.orders.Version):
				behind = append(behind, edge.Key())
			}
		}
	}
	return away, behind
}

// lastToken returns until when edges can enrol, in Unix milliseconds; 0 if the group has no token.
func (t *tally) lastToken() (last int64) {
	for _, token := range t.group.GetTokens() {
		last = max(last, token.GetExpiresUnixMs())
	}
	return last
}

// Problems returns the lines for the status. They are only notes: clients pull from the cluster when their edge fails.
func (h *Hub) Problems(ctx context.Context) (problems, notes []string, err error) {
	tallies := h.tally(ctx)
	for _, group := range h.cfg.Store.LocalEdgeGroups() {
		name, t := group.GetName(), tallies[group.GetName()]
		if t == nil {
			continue
		}
		online, away := t.states[edges.Online], t.states[edges.Away]
		if away > 0 {
			notes = append(notes, fmt.Sprintf("group %s has lost touch with %d of %d edges: 'atoll edge list --group %[1]s' names them", name, away, online+away))
		}
		if t.failed > 0 {
			notes = append(notes, fmt.Sprintf("warming fails on %d of %d edges of group %s: 'atoll edge list --group %[3]s' says why", t.failed, online, name))
		}
		if len(t.brokenLinks) > 0 {
			notes = append(notes, fmt.Sprintf("%d of %d edges of group %s can't reach a neighbour, so the cluster sends more copies (%s): "+
				"open that port between the hosts, or correct --peer-address", len(t.brokenLinks), online, name, t.brokenLinks[0]))
		}
		if len(t.noLogin) > 0 {
			notes = append(notes, fmt.Sprintf("private pulls may bypass %d of %d edges of group %s, such as %s, whose clients send no login: "+
				"if containerd's or k3s's configuration has credentials for the registry, repeat them for the edge's address", len(t.noLogin), online, name, t.noLogin[0]))
		}
		if end := time.UnixMilli(t.lastToken()); online > 0 && time.Until(end).Abs() < tokenNotice {
			notes = append(notes, fmt.Sprintf("no new edge can join group %s after %s: make a token with 'atoll edge token --group %[1]s'", name, end.UTC().Format(time.DateOnly)))
		}
		if group.GetLastToken() == 0 {
			notes = append(notes, fmt.Sprintf("no edge can serve in group %s, which is new or restored: give its edges a token from 'atoll edge token --group %[1]s'", name))
		} else if online == 0 && t.lastToken() == 0 {
			notes = append(notes, fmt.Sprintf("group %s has neither an edge online nor a token: if its key was revoked, give its edges one from 'atoll edge token --group %[1]s'", name))
		}
		if p := h.lastPlan(name); p != nil && p.cutShort {
			notes = append(notes, fmt.Sprintf("the rules of group %s match more than %d images, and only the first are kept warm: narrow them", name, maxWarm))
		}
	}
	return nil, notes, nil
}

// Lead counts the edges for the metrics until ctx ends.
func (h *Hub) Lead(ctx context.Context) {
	defer h.tallies.Store(nil)
	for loop.Sleep(ctx, planRest) == nil {
		changed := h.cfg.Store.EdgesChanged()
		h.tallies.Store(new(h.tally(ctx)))
		await.Signal(ctx, changed, tallyEvery)
	}
}

// Export sets the metrics of edges.
func (h *Hub) Export(out scrape.Output) {
	tallies := h.tallies.Load()
	if tallies == nil {
		return
	}
	counts := out.Gauge("atoll_edges",
		"Edges that have reported within the last hour, by their state. Only the leader has it.", "group", "state")
	failed := out.Gauge("atoll_edges_warm_failed",
		"Edges that can't get an image which they should keep warm. Only the leader has it.", "group")
	apart := out.Gauge("atoll_edges_neighbour_unreachable",
		"Edges that can't reach a neighbour which is online. Only the leader has it.", "group")
	noLogin := out.Gauge("atoll_edges_without_login",
		"Edges whose clients ask for private images without a login. Only the leader has it.", "group")
	expiry := out.Gauge("atoll_edges_token_expiry_timestamp_seconds",
		"When the last token of a group expires, Unix time. Only the leader has it.", "group")
	for name, t := range *tallies {
		for state, count := range t.states {
			counts.Set(float64(count), name, state)
		}
		failed.Set(float64(t.failed), name)
		apart.Set(float64(len(t.brokenLinks)), name)
		noLogin.Set(float64(len(t.noLogin)), name)
		if last := t.lastToken(); last > 0 {
			expiry.SetTime(time.UnixMilli(last), name)
		}
	}
}

package edgehub

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxEdges bounds the edges of a group that a node remembers, and maxReportText the bytes of text that it keeps of each.
	maxEdges      = 20_000
	maxReportText = 16 << 10
	// maxShownText bounds each text of an edge in a list.
	maxShownText = 300
	// An edge is away if it has not reported for awayAfter, or for reconnectWithin after it has hung up.
	awayAfter       = edgewire.Hold + 20*time.Second
	reconnectWithin = 5 * time.Second
	forgetAfter     = time.Hour

	topicPresence = "presence"
	// askTimeout bounds the wait for another node's edges, and pageEdges how many it sends at once.
	askTimeout = 3 * time.Second
	pageEdges  = 1000
)

// presence has the last report that each edge has sent to this node, by group and name.
type presence struct {
	mu     sync.Mutex
	groups map[string]map[string]*sighting
}

// sighting is one report. Only due changes.
type sighting struct {
	edge         edgewire.Edge
	key, address string
	// seed tells its group from an earlier one of the same name.
	seed    []byte
	report  edgewire.Report
	at, due time.Time
}

func (p *presence) note(c *Caller, address string, report edgewire.Report, now time.Time) (*sighting, error) {
	text := len(report.Orders) + len(report.Zone) + len(report.Platform) + len(report.Release)
	for _, id := range report.Warm {
		text += len(id)
	}
	for _, progress := range report.Warming {
		text += len(progress.ID) + len(progress.Problem)
	}
	report.Unreachable = slices.Clone(report.Unreachable[:min(len(report.Unreachable), edgewire.MaxUnreachable)])
	for _, neighbour := range report.Unreachable {
		text += len(neighbour.ID) + len(neighbour.Address)
	}
	if text > maxReportText || len(report.Warm)+len(report.Warming) > maxWarm {
		return nil, api.Invalid("the report of edge %s has more than %d bytes of text, or more than %d images", c, maxReportText, maxWarm)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.groups[c.Group] == nil {
		p.groups[c.Group] = map[string]*sighting{}
	}
	group := p.groups[c.Group]
	if len(group) >= maxEdges && group[c.Name] == nil {
		return nil, refuse(http.StatusTooManyRequests, "too_many_edges", "group %s has %d edges, its limit: put further ones into another group", c.Group, maxEdges)
	}
	group[c.Name] = &sighting{edge: c.Edge, key: c.String(), address: address, seed: c.group.GetSeed(), report: report, at: now, due: now.Add(awayAfter)}
	return group[c.Name], nil
}

func (p *presence) hungUp(s *sighting, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.due = now.Add(reconnectWithin)
}

func (p *presence) forget(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.groups, func(_ string, group map[string]*sighting) bool {
		maps.DeleteFunc(group, func(_ string, s *sighting) bool { return now.Sub(s.at) > forgetAfter })
		return len(group) == 0
	})
}

// heard is an edge in a node's answer. It has an age, since the nodes' clocks differ.
type heard struct {
	edges.Edge
	Age    time.Duration `json:"age"`
	Orders string        `json:"orders"`
}

// page returns the first edges that a query asks for, and one more if there are more.
func (p *presence) page(groups []*proto.EdgeGroup, query edges.Query, now time.Time) (page []heard) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var found []*sighting
	for _, group := range groups {
		if query.Group != "" && query.Group != group.GetName() {
			continue
		}
		for _, s := range p.groups[group.GetName()] {
			if s.key > query.After && acceptsSeed(group, s.seed) {
				found = append(found, s)
			}
		}
	}
	slices.SortFunc(found, func(a, b *sighting) int { return strings.Compare(a.key, b.key) })
	for _, s := range found[:min(len(found), query.Limit+1)] {
		page = append(page, heard{s.show(query.Image, now), now.Sub(s.at), s.report.Orders})
	}
	return page
}

func (s *sighting) show(image string, now time.Time) edges.Edge {
	clip := func(text string) string { return text[:min(len(text), maxShownText)] }
	shown := edges.Edge{
		Group: s.edge.Group, Name: s.edge.Name, Token: s.edge.Token, State: edges.Online, Address: s.address,
		Zone: clip(s.report.Zone), Platform: clip(s.report.Platform), Release: clip(s.report.Release), Usage: edges.EdgeUsage(s.report.Usage),
	}
	if s.report.Stopping {
		shown.State = edges.Stopped
	} else if now.After(s.due) {
		shown.State = edges.Away
	}
	shown.ID = s.edge.ID
	if s.report.NoLogin || len(s.report.Unreachable) > 0 {
		shown.Trouble = &edges.EdgeTrouble{NoLogin: s.report.NoLogin}
	}
	for _, neighbour := range s.report.Unreachable {
		shown.Trouble.Unreachable = append(shown.Trouble.Unreachable, edges.EdgeNeighbour{ID: clip(neighbour.ID), Address: clip(neighbour.Address)})
	}
	w := &shown.Warming
	for _, id := range s.report.Warm {
		if image == "" || id == image {
			w.Warm++
		}
	}
	for _, progress := range s.report.Warming {
		if image == "" || progress.ID == image {
			w.Bytes, w.Size, w.Problem = w.Bytes+progress.Bytes, w.Size+progress.Size, cmp.Or(w.Problem, clip(progress.Problem))
		}
	}
	return shown
}

func (h *Hub) answerPresence(_ context.Context, request []byte) ([]byte, error) {
	var query edges.Query
	if err := json.Unmarshal(request, &query); err != nil {
		return nil, err
	}
	return json.Marshal(h.presence.page(h.cfg.Store.LocalEdgeGroups(), query, time.Now()))
}

func (h *Hub) askPresence(ctx context.Context, nodeID string, query edges.Query) (page []heard, answered bool) {
	if nodeID == h.cfg.Peers.Self() {
		return h.presence.page(h.cfg.Store.LocalEdgeGroups(), query, time.Now()), true
	}
	request, err := json.Marshal(query)
	if err != nil || !h.cfg.Peers.Reachable(nodeID) {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := h.Ask(ctx, nodeID, topicPresence, request)
	if err == nil {
		err = json.Unmarshal(answer, &page)
	}
	return page, err == nil
}

// Page implements edges.Fleet. Of an edge that several nodes have heard from, the youngest report counts.
func (h *Hub) Page(ctx context.Context, query edges.Query) (list edges.EdgeList) {
	if list.Items = []edges.Edge{}; len(h.cfg.Store.LocalEdgeGroups()) == 0 {
		return list
	}
	var mu sync.Mutex
	var asked sync.WaitGroup
	youngest, now := map[string]heard{}, time.Now()
	for _, member := range h.cfg.Store.LocalNodes() {
		if member.GetState() == proto.NodeState_NODE_STATE_REMOVED || member.GetWitness() {
			continue
		}
		asked.Go(func() {
			page, answered := h.askPresence(ctx, member.GetId(), query)
			mu.Lock()
			defer mu.Unlock()
			if !answered && h.cfg.Peers.Silence(member.GetId()) < awayAfter { // Later, its edges have turned to other nodes.
				list.Unanswered = append(list.Unanswered, member.GetName())
			}
			for _, edge := range page {
				if other, found := youngest[edge.Key()]; !found || edge.Age < other.Age {
					youngest[edge.Key()] = edge
				}
			}
		})
	}
	asked.Wait()
	keys := slices.Sorted(maps.Keys(youngest))
	if len(keys) > query.Limit {
		keys, list.Next = keys[:query.Limit], keys[query.Limit-1]
	}
	for _, key := range keys {
		if edge := youngest[key]; h.Admits(edgewire.Edge{Group: edge.Group, Name: edge.Name, Token: edge.Token}) {
			edge.Seen = now.Add(-edge.Age).UTC().Truncate(time.Second)
			edge.Edge.Orders = edge.Orders
			list.Items = append(list.Items, edge.Edge)
		}
	}
	return list
}

// All implements edges.Fleet.
func (h *Hub) All(ctx context.Context, query edges.Query) (all edges.EdgeList) {
	for query.Limit = pageEdges; ; {
		page := h.Page(ctx, query)
		all.Items, all.Unanswered = append(all.Items, page.Items...), append(all.Unanswered, page.Unanswered...)
		if query.After = page.Next; page.Next == "" {
			slices.Sort(all.Unanswered)
			all.Unanswered = slices.Compact(all.Unanswered)
			return all
		}
	}
}

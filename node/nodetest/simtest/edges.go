package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/settings"
)

const (
	edgeGroup = "hosts"
	maxEdges  = 3
)

var edgeKinds = []kind{
	{name: "start an edge", weight: 8, take: (*step).startEdge, routes: []string{edges.CreateEdgeToken.ID}},
	{name: "pull through an edge", weight: 24, take: (*step).pullThroughEdge},
	{name: "stop an edge", weight: 1, take: (*step).stopEdge},
	chore(1, edges.SetEdgeGroup, func(s *step) edges.SetEdgeGroupInput {
		settings := edges.EdgeGroupSettings{Open: &[]string{canaryRepository}, OfflineSeconds: new(s.dice.oneOf[int64](0, 3600))}
		return edges.SetEdgeGroupInput{Group: edgeGroup, Body: settings}
	}),
	chore(2, edges.Warm, func(s *step) edges.WarmInput {
		return edges.WarmInput{Group: edgeGroup, Body: edges.NewWarmImage{Repository: s.dice.oneOf(repositories...), Reference: "latest"}}
	}),
	chore(2, edges.StopWarming, func(s *step) edges.ImageQuery {
		return edges.ImageQuery{Group: edgeGroup, Repository: s.dice.oneOf(repositories...), Reference: "latest"}
	}),
	chore(2, edges.SetWarmRule, always(edges.SetWarmRuleInput{Group: edgeGroup, Body: edges.WarmRule{Repositories: "red/**", Tags: "*", Newest: 2}})),
	chore(1, edges.RemoveWarmRule, always(edges.RemoveWarmRuleInput{Group: edgeGroup, Repositories: "red/**", Tags: "*"})),
	chore(1, edges.RotateEdgeGroup, func(s *step) edges.RotateEdgeGroupInput {
		return edges.RotateEdgeGroupInput{Group: edgeGroup, Revoke: s.chance(30)}
	}),
	chore(1, edges.RevokeEdgeToken, func(s *step) edges.RevokeEdgeTokenInput {
		return edges.RevokeEdgeTokenInput{Group: edgeGroup, ID: s.drawEdge().token, RemoveEdges: s.chance(50)}
	}),
	chore(1, edges.RemoveEdge, func(s *step) edges.RemoveEdgeInput {
		return edges.RemoveEdgeInput{Group: edgeGroup, Name: s.drawEdge().name}
	}),
	chore(1, edges.RemoveEdgeGroup, always(edges.NamedGroup{Group: edgeGroup})),
}

// edgeHost is a host that runs an edge, or has.
type edgeHost struct {
	*host
	// token is the id of its last one.
	token uint64
	// stop is nil while the edge does not run.
	stop context.CancelFunc
}

// drawEdge returns one that is unknown to the cluster if there is none.
func (s *step) drawEdge() *edgeHost {
	return cmp.Or(s.dice.oneOf(s.edges...), &edgeHost{host: &host{name: "unknown"}, token: 1})
}

func (s *step) startEdge() {
	if len(s.edges) == 0 || len(s.edges) < maxEdges && s.chance(50) {
		s.edges = append(s.edges, &edgeHost{host: s.newHost(s.name("edge")), token: 1})
	}
	if s.primary.restore == nil {
		s.enrol(s.drawEdge())
	}
}

// enrol gives an edge a new token, and starts it unless it runs.
func (s *step) enrol(e *edgeHost) {
	token, err := s.world.call(s.operator(s.primary), edges.CreateEdgeToken, edges.CreateEdgeTokenInput{Group: edgeGroup})
	if err != nil {
		return
	}
	e.token = token.ID
	cfg := edge.Config{
		Join:   []string{fmt.Sprint("https://", registryName, ":", settings.DefaultRegistryPort)},
		CAFile: s.certificate.CA, TokenFile: scratchFolder(e.name + ".token"),
		Data: scratchFolder(e.name), MaxBytes: 16 << 20, Name: e.name, Listen: e.at(5000), PeerListen: e.at(5300),
		TLSCert: s.certificate.Cert, TLSKey: s.certificate.Key, ShutdownTimeout: 5 * time.Second,
		Log: s.logger().With().Str("node", e.name).Logger(), Network: e.plugIn().network(),
	}
	s.must(os.WriteFile(cfg.TokenFile, []byte(token.Token), 0o600))
	s.tell("%s", e.name)
	if e.stop != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	e.stop = stop
	s.background(func() {
		s.unlocked(func() { err = edge.Run(ctx, cfg) })
		s.say("%s exits: %s", e.name, told(err))
		e.stop = nil
		if err != nil && !errors.Is(err, edge.ErrRefused) {
			s.violate(nodesAgree, "%s has ended by itself: %v", e.name, err)
		}
	})
}

func (s *step) stopEdge() {
	if e := s.drawEdge(); e.stop != nil {
		s.tell("%s", e.name)
		e.stop()
	}
}

// pullThroughEdge is judged by the site that is further behind, since the edge may still have a connection to that one.
func (s *step) pullThroughEdge() {
	e := s.drawEdge()
	wanted := s.drawKey(ofTag, ofImage)
	if e.stop == nil || wanted.name == "" {
		return
	}
	v := s.viewOf(s.primary)
	if s.standby != nil {
		v.from = s.standby.has
		v.partial = true // That site refuses the primary's tokens.
	}
	c := s.clientOf(s.node(s.primary), wanted.scope, s.drawLogin(projectOf(wanted.scope), "reader"))
	c.server = "https://" + e.at(5000)
	result, _ := v.pull(c, wanted.name) // Clients turn to the cluster when an edge fails.
	s.tell("%s %s as %s at %s: %s", wanted.scope, short(wanted.name), c.login.name, e.name, result)
}

// checkEdges pulls through each edge, which has got a new token as the manual advises for one that fails.
func (s *step) checkEdges() {
	for _, e := range s.edges {
		s.enrol(e)
		s.insist(acknowledgedIsServed, 3*patience, func() error {
			if e.stop == nil {
				s.enrol(e)
			}
			c := s.clientOf(s.node(s.primary), canaryRepository, s.admin)
			c.server = "https://" + e.at(5000)
			return c.pull(canaryTag)
		})
	}
}

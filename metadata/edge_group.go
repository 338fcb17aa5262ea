package metadata

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// EdgesLevel is the level from which there are edges.
	EdgesLevel = 3
	// MaxEdgeGroups bounds the groups, which each node has in memory.
	MaxEdgeGroups = 500
	// EdgePassLife is how long the credentials of an edge last without a renewal. It also bounds the time offline.
	EdgePassLife = 90 * 24 * time.Hour

	// maxEdgeEntries bounds each list of a group but its removals.
	maxEdgeEntries  = 100
	maxEdgeRemovals = 1000
	maxWarmNewest   = 20
	// edgeEditAttempts bounds how often an edit begins anew because another one came first.
	edgeEditAttempts = 20

	// keyEdgeReviews is a counter in bucketCluster: see invalidateEdgeCaches.
	keyEdgeReviews = "edge-reviews"
)

var edgeGroupName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

func init() {
	declareCommand((*commandTx).putEdgeGroup, commandKind{
		level:    EdgesLevel,
		action:   proto.ChangeAction_CHANGE_ACTION_EDGES_CHANGED,
		subject:  func(c *proto.Command) string { return c.GetPutEdgeGroup().GetGroup().GetName() },
		precheck: func(c *proto.Command) error { return checkEdgeGroup(c.GetPutEdgeGroup().GetGroup()) },
	})
	declareCommand((*commandTx).deleteEdgeGroup, commandKind{
		level:   EdgesLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_EDGES_DELETED,
		subject: func(c *proto.Command) string { return c.GetDeleteEdgeGroup().GetName() },
	})
}

func (c *commandTx) putEdgeGroup(command *proto.PutEdgeGroup) error {
	group := command.GetGroup()
	if err := checkEdgeGroup(group); err != nil {
		return err
	}
	if err := c.unchangedEdgeGroup(group.GetName(), group.GetRevision()); err != nil {
		return err
	}
	if group.GetRevision() == 0 {
		if _, full, err := c.suffixes(bucketEdgeGroups, span{}, MaxEdgeGroups-1); err != nil {
			return err
		} else if full {
			return invalid("the cluster has %d groups of edges, its limit: remove one", MaxEdgeGroups)
		}
	}
	next := pb.CloneOf(group)
	next.Revision, c.republish = c.at.logIndex, true
	return c.put(bucketEdgeGroups, keyOf(next.GetName()), next)
}

func checkEdgeGroup(g *proto.EdgeGroup) error {
	switch name := g.GetName(); {
	case !edgeGroupName.MatchString(name):
		return invalid("%.80q is no name for a group of edges: use up to 63 lower-case letters, digits, '.', '_' and '-'", name)
	case len(g.GetSeed()) != ed25519.SeedSize:
		return invalid("group %s has no key", name)
	case g.GetOfflineMs() < 0 || g.GetOfflineMs() > EdgePassLife.Milliseconds():
		return invalid("edges can serve offline for %s at most: choose a shorter time", policy.FormatAge(EdgePassLife))
	case g.GetOfflineMs() > 0 && len(g.GetOpen()) == 0:
		return invalid("group %s opens no repository, so its edges could serve nothing offline: open some, or set the time offline to 0", name)
	case max(len(g.GetOpen()), len(g.GetWarmers()), len(g.GetRules()), len(g.GetImages()), len(g.GetTokens())) > maxEdgeEntries:
		return invalid("group %s can have %d each of open patterns, warmers, rules, warmed images and tokens: remove some", name, maxEdgeEntries)
	case len(g.GetRemovals()) > maxEdgeRemovals:
		return invalid("group %s has %d removed edges, its limit: remove the group, and enrol its edges with a new token", name, maxEdgeRemovals)
	}
	patterns := slices.Clone(g.GetOpen())
	for _, rule := range g.GetRules() {
		if _, err := policy.ParseTags(rule.GetTags()); err != nil {
			return invalid("%v", err)
		}
		if rule.GetNewest() < 1 || rule.GetNewest() > maxWarmNewest {
			return invalid("a rule keeps the newest 1 to %d tags warm, not %d", maxWarmNewest, rule.GetNewest())
		}
		patterns = append(patterns, rule.GetRepositories())
	}
	for _, pattern := range patterns {
		if _, err := policy.ParseRepositories(pattern); err != nil || pattern == "" {
			return invalid("%.80q is no pattern of repositories: write one like team/app or team/**", pattern)
		}
	}
	for _, warmer := range g.GetWarmers() {
		if _, err := policy.ParseMember(warmer); err != nil {
			return invalid("%.80q can't be a warmer: name a user:NAME, a robot:NAME or a group:NAME", warmer)
		}
	}
	return nil
}

func (c *commandTx) deleteEdgeGroup(command *proto.DeleteEdgeGroup) error {
	if !isName(command.GetName()) {
		return invalid("group name %q", command.GetName())
	}
	if err := c.unchangedEdgeGroup(command.GetName(), command.GetRevision()); err != nil {
		return err
	}
	c.republish = true
	return c.remove(bucketEdgeGroups, keyOf(command.GetName()))
}

func (c *commandTx) unchangedEdgeGroup(name string, revision uint64) error {
	var group proto.EdgeGroup
	_, err := c.record(bucketEdgeGroups, keyOf(name), &group)
	if err == nil && group.GetRevision() != revision {
		err = refuse(proto.Refusal_REFUSAL_CHANGED, "group %s", name)
	}
	return err
}

// invalidateEdgeCaches counts the commands after which edges may hold something that they must drop: what is deleted for good, and
// what is no longer for everybody. The state needs no list of what is gone, since edges ask about what they have.
func (c *commandTx) invalidateEdgeCaches() error {
	invalidates := kindOf(c.command).invalidatesEdges || c.command.GetForever()
	if !invalidates || c.level < EdgesLevel {
		return nil
	}
	if _, some, err := c.suffixes(bucketEdgeGroups, span{}, 0); err != nil || !some {
		return err
	}
	c.republish = true
	return c.count(bucketCluster, keyEdgeReviews, 1)
}

// publishedEdges has the state's groups in memory.
type publishedEdges struct {
	groups  atomic.Pointer[[]*proto.EdgeGroup]
	reviews atomic.Uint64
	bell    loop.Signal
}

func (p *publishedEdges) publish(v view, level uint32) error {
	var groups []*proto.EdgeGroup
	reviews, err := v.number(bucketCluster, keyEdgeReviews)
	if err == nil && level >= EdgesLevel {
		err = v.scan(bucketEdgeGroups, span{}, func(key, value []byte) error {
			groups = append(groups, &proto.EdgeGroup{})
			return decode(bucketEdgeGroups, key, value, groups[len(groups)-1])
		})
	}
	same := func(a, b *proto.EdgeGroup) bool { return a.GetRevision() == b.GetRevision() }
	if old := p.groups.Load(); err != nil || old != nil && slices.EqualFunc(*old, groups, same) && reviews == p.reviews.Load() {
		return err
	}
	p.groups.Store(&groups)
	p.reviews.Store(reviews)
	p.bell.Raise()
	return nil
}

// LocalEdgeGroups returns all groups of edges by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalEdgeGroups() []*proto.EdgeGroup { return *s.machine.edges.groups.Load() }

// LocalEdgeGroup returns one of LocalEdgeGroups, or nil.
func (s *Store) LocalEdgeGroup(name string) *proto.EdgeGroup {
	for _, group := range s.LocalEdgeGroups() {
		if group.GetName() == name {
			return group
		}
	}
	return nil
}

// LocalEdgeReviews returns a number that rises when edges may hold something that they must drop.
func (s *Store) LocalEdgeReviews() uint64 { return s.machine.edges.reviews.Load() }

// EdgesChanged returns a channel that is closed when LocalEdgeGroups or LocalEdgeReviews has changed.
func (s *Store) EdgesChanged() <-chan struct{} { return s.machine.edges.bell.Next() }

// NewEdgeGroup returns the record of a group with a new key.
func NewEdgeGroup(name string) *proto.EdgeGroup {
	seed := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(seed) // It never fails.
	return &proto.EdgeGroup{Name: name, Seed: seed}
}

// EditEdgeGroup changes a group, or makes it: then edit gets one with revision 0. What has expired is dropped first. edit may run
// several times. Errors: those of edit, and of PutEdgeGroup.
func (s *Store) EditEdgeGroup(ctx context.Context, name string, edit func(*proto.EdgeGroup) error) (err error) {
	for range edgeEditAttempts {
		if err := s.CatchUp(ctx); err != nil {
			return err
		}
		old, next, now := s.LocalEdgeGroup(name), NewEdgeGroup(name), s.cfg.Now().UnixMilli()
		if old != nil {
			next = pb.CloneOf(old)
		}
		next.Tokens = slices.DeleteFunc(next.Tokens, func(t *proto.EdgeToken) bool { return t.GetExpiresUnixMs() <= now })
		next.Images = slices.DeleteFunc(next.Images, func(i *proto.WarmImage) bool { return i.GetUntilUnixMs() <= now })
		next.Removals = slices.DeleteFunc(next.Removals, func(r *proto.EdgeRemoval) bool { return r.GetUntilUnixMs() <= now })
		if err := edit(next); err != nil || pb.Equal(old, next) {
			return err
		}
		if err = s.PutEdgeGroup(ctx, next); !errors.Is(err, ErrChanged) {
			break
		}
	}
	return err
}

// PutEdgeGroup replaces the group that has the record's revision, or adds it if that is 0. Errors: ErrChanged, ErrInvalid,
// ErrLevel, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutEdgeGroup(ctx context.Context, group *proto.EdgeGroup) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_PutEdgeGroup{PutEdgeGroup: &proto.PutEdgeGroup{Group: group}}})
	return err
}

// DeleteEdgeGroup deletes a group, unless it has changed since it was read. Errors: those of PutEdgeGroup.
func (s *Store) DeleteEdgeGroup(ctx context.Context, group *proto.EdgeGroup) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_DeleteEdgeGroup{DeleteEdgeGroup: &proto.DeleteEdgeGroup{
		Name: group.GetName(), Revision: group.GetRevision(),
	}}})
	return err
}

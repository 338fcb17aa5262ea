package metadata

import (
	"context"
	"crypto/ed25519"
	"regexp"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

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
)

var edgeGroupName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

var edgeGroupTable = declareTable(&table[*proto.EdgeGroup]{
	bucket:  "edge-groups",
	level:   EdgesLevel,
	noun:    "group",
	plural:  "groups of edges",
	limit:   MaxEdgeGroups,
	backup:  censored(restored("revision", "seed", "tokens", "last_token", "removals", "epoch", "key_created_unix_ms", "retired_keys"), edgeGroupSettings),
	dump:    "edge-groups",
	defines: DefinesEdges,
	definition: func(_ *Store, g *proto.EdgeGroup) (pb.Message, error) {
		return edgeGroupSettings(g, false), nil // Backups up to 0.3.0 have the key.
	},
})

// edgeGroupSettings returns a group without its keys and tokens, as every backup has it.
func edgeGroupSettings(g *proto.EdgeGroup, _ bool) *proto.EdgeGroup {
	return &proto.EdgeGroup{
		Name: g.GetName(), Open: g.GetOpen(), OfflineMs: g.GetOfflineMs(),
		Warmers: g.GetWarmers(), Rules: g.GetRules(), Images: g.GetImages(),
	}
}

// keyEdgeReviews is a counter: see invalidateEdgeCaches.
var keyEdgeReviews = declareRawKey("edge-reviews", EdgesLevel, leftOut(ofLog))

func init() {
	declareCommand((*commandTx).putEdgeGroup, commandKind{
		level:    EdgesLevel,
		action:   proto.ChangeAction_CHANGE_ACTION_EDGES_CHANGED,
		writes:   string(edgeGroupTable.bucket),
		subject:  func(c *proto.Command) string { return c.GetPutEdgeGroup().GetGroup().GetName() },
		precheck: func(c *proto.Command) error { return checkEdgeGroup(c.GetPutEdgeGroup().GetGroup()) },
	})
	declareCommand((*commandTx).deleteEdgeGroup, commandKind{
		level:   EdgesLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_EDGES_DELETED,
		removes: string(edgeGroupTable.bucket),
		subject: func(c *proto.Command) string { return c.GetDeleteEdgeGroup().GetName() },
	})
}

func (c *commandTx) putEdgeGroup(command *proto.PutEdgeGroup) error {
	next := pb.CloneOf(command.GetGroup())
	if err := checkEdgeGroup(next); err != nil { // Unlike a table's check, this comes before that of the revision.
		return err
	}
	if _, err := edgeGroupTable.checkPut(c, next, next.GetRevision()); err != nil {
		return err
	}
	next.Revision = c.At.LogIndex
	return edgeGroupTable.put(c, next)
}

func checkEdgeGroup(g *proto.EdgeGroup) error {
	switch name := g.GetName(); {
	case !edgeGroupName.MatchString(name):
		return invalid("%.80q is no name for a group of edges: use up to 63 lower-case letters, digits, '.', '_' and '-'", name)
	case len(g.GetSeed()) != ed25519.SeedSize && g.GetSealed() == nil:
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
	return checkRetiredEdgeKeys(g)
}

func (c *commandTx) deleteEdgeGroup(command *proto.DeleteEdgeGroup) error {
	return edgeGroupTable.removeUnchanged(c, command.GetName(), command.GetRevision())
}

// invalidateEdgeCaches counts the commands after which edges may hold something that they must drop: what is deleted for good, and
// what is no longer for everybody. The state needs no list of what is gone, since edges ask about what they have.
func (c *commandTx) invalidateEdgeCaches() error {
	invalidates := kindOf(c.command).invalidatesEdges || c.command.GetForever()
	if !invalidates || c.level < EdgesLevel {
		return nil
	}
	return c.beginEdgeReview()
}

func (c *commandTx) beginEdgeReview() error {
	if _, some, err := c.Suffixes(edgeGroupTable.bucket, span{}, 0); err != nil || !some {
		return err
	}
	c.republish = true
	return c.count(bucketCluster, keyEdgeReviews, 1)
}

// publishEdgeReviews wakes those who have edges review what they hold. The rules for that review must be published first.
func (m *Machine) publishEdgeReviews(v view) error {
	reviews, err := v.Number(bucketCluster, keyEdgeReviews)
	if err == nil && reviews != m.edgeReviews.Load() {
		m.edgeReviews.Store(reviews)
		edgeGroupTable.changed(m).Raise()
	}
	return err
}

// LocalEdgeGroups returns all groups of edges by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalEdgeGroups() []*proto.EdgeGroup { return edgeGroupTable.local(s.machine) }

// LocalEdgeGroup returns one of LocalEdgeGroups, or nil.
func (s *Store) LocalEdgeGroup(name string) *proto.EdgeGroup {
	return edgeGroupTable.localNamed(s.machine, name)
}

// LocalEdgeReviews returns a number that rises when edges may hold something that they must drop.
func (s *Store) LocalEdgeReviews() uint64 { return s.machine.edgeReviews.Load() }

// EdgesChanged returns a channel that is closed when LocalEdgeGroups or LocalEdgeReviews has changed.
func (s *Store) EdgesChanged() <-chan struct{} { return edgeGroupTable.changed(s.machine).Next() }

// NewEdgeGroup returns the record of a group with a new key.
func NewEdgeGroup(name string) *proto.EdgeGroup {
	return &proto.EdgeGroup{Name: name, Seed: newSeed()}
}

// EditEdgeGroup changes a group, or makes it: then edit gets one with revision 0. What has expired is dropped first. edit may run
// several times. Errors: those of edit, and of PutEdgeGroup.
func (s *Store) EditEdgeGroup(ctx context.Context, name string, edit func(*proto.EdgeGroup) error) error {
	return retryOn(ErrChanged, edgeEditAttempts, func() error {
		if err := s.CatchUp(ctx); err != nil {
			return err
		}
		old, now := s.LocalEdgeGroup(name), s.cfg.Now().UnixMilli()
		next := pb.CloneOf(old)
		if old == nil {
			next = &proto.EdgeGroup{Name: name}
			s.ResetEdgeKey(next)
		}
		next.Tokens = slices.DeleteFunc(next.Tokens, func(t *proto.EdgeToken) bool { return t.GetExpiresUnixMs() <= now })
		next.Images = slices.DeleteFunc(next.Images, func(i *proto.WarmImage) bool { return i.GetUntilUnixMs() <= now })
		next.Removals = slices.DeleteFunc(next.Removals, func(r *proto.EdgeRemoval) bool { return r.GetUntilUnixMs() <= now })
		if err := edit(next); err != nil || pb.Equal(old, next) {
			return err
		}
		return s.PutEdgeGroup(ctx, next)
	})
}

// PutEdgeGroup replaces the group that has the record's revision, or adds it if that is 0. Errors: ErrChanged, ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutEdgeGroup(ctx context.Context, group *proto.EdgeGroup) error {
	return s.submit(ctx, &proto.PutEdgeGroup{Group: group})
}

// DeleteEdgeGroup deletes a group, unless it has changed since it was read. Errors: those of PutEdgeGroup.
func (s *Store) DeleteEdgeGroup(ctx context.Context, group *proto.EdgeGroup) error {
	return s.submit(ctx, &proto.DeleteEdgeGroup{Name: group.GetName(), Revision: group.GetRevision()})
}

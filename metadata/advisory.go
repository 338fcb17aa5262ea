package metadata

import (
	"context"
	"errors"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A feed of advisories is a manifest like any other. The state only says which one is active, and keeps that one from being deleted.

const (
	// AdvisoriesLevel is the level from which a feed can be active.
	AdvisoriesLevel = 3
	// FeedRepository has the active feed.
	FeedRepository = policy.ClusterProject + "/advisories"
	// MaxAnnounced bounds the images of one AnnounceFindings.
	MaxAnnounced = 100
	// maxAdvisoryBytes bounds the description of a feed or a refresh, and what is announced of an image.
	maxAdvisoryBytes = 4 << 10
	// webhookActionVulnerability is what a webhook asks for to be told of new findings.
	webhookActionVulnerability = "vulnerability"
)

// ErrFeedInUse says that something can't be deleted, because it is part of the active feed of advisories.
var ErrFeedInUse = errors.New("this is part of the feed of advisories that is in use")

// keyAdvisories says which feed of advisories is active.
var keyAdvisories = declareKey("advisories", AdvisoriesLevel, &proto.Advisories{}, restored("refresh"), NotDumped)

func init() {
	declareDefinitions(DefinesFeed, (*Store).defineFeed)
	declareCommand(editingAdvisories((*commandTx).activateFeed), commandKind{
		level:   AdvisoriesLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_ADVISORIES_CHANGED,
		subject: func(c *proto.Command) string { return c.GetActivateFeed().GetFeed().GetDigest() },
	})
	declareCommand(editingAdvisories((*commandTx).noteFeedRefresh), commandKind{level: AdvisoriesLevel})
	declareCommand(editingAdvisories((*commandTx).announceFindings), commandKind{level: AdvisoriesLevel})
}

// editingAdvisories returns a function that applies a command by editing the record of the feed.
func editingAdvisories[M pb.Message](edit func(*commandTx, *proto.Advisories, M) error) func(*commandTx, M) error {
	return func(c *commandTx, command M) error {
		state, err := c.advisories()
		if err != nil {
			return err
		}
		if err := edit(c, state, command); err != nil {
			return err
		}
		return c.put(bucketCluster, []byte(keyAdvisories), state)
	}
}

func (c *commandTx) noteFeedRefresh(state *proto.Advisories, command *proto.NoteFeedRefresh) error {
	if pb.Size(command.GetRefresh()) > maxAdvisoryBytes {
		return invalid("the description of the refresh has more than %d bytes", maxAdvisoryBytes)
	}
	state.Refresh = command.GetRefresh()
	return nil
}

func (c *commandTx) activateFeed(state *proto.Advisories, command *proto.ActivateFeed) error {
	feed := pb.CloneOf(command.GetFeed())
	switch {
	case state.GetActive().GetDigest() != command.GetPrevious():
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the active feed of advisories")
	case feed == nil:
		state.Active, state.Announced, state.Announcing, state.Position = nil, "", "", ""
		return nil
	case !isName(feed.GetDigest()) || pb.Size(feed) > maxAdvisoryBytes:
		return invalid("the feed has no digest, or its description has more than %d bytes", maxAdvisoryBytes)
	}
	if !command.GetRestored() {
		if err := c.requireWholeFeed(feed.GetDigest()); err != nil {
			return err
		}
		feed.LoadedUnixMs, feed.LoadedBy = c.now, c.account
	}
	if state.GetActive() == nil { // Everything in the first feed would be new, so nothing is.
		state.Announced = feed.GetDigest()
	}
	if state.Active = feed; state.GetPosition() == "" { // A comparison that has begun is completed first.
		beginAnnouncing(state)
	}
	return nil
}

// requireWholeFeed refuses a feed whose manifest or blobs have been deleted since its proposer read them.
func (c *commandTx) requireWholeFeed(digest string) error {
	var manifest proto.Manifest
	found, err := c.Record(bucketManifests, keyOf(FeedRepository, digest), &manifest)
	if err != nil {
		return err
	}
	missing, err := c.missingOf(bucketLinks, FeedRepository, manifest.GetBlobs())
	if err == nil && (!found || len(missing) > 0) {
		err = refuse(proto.Refusal_REFUSAL_MANIFEST_UNKNOWN, "%s in repository %q, or one of its blobs", digest, FeedRepository)
	}
	return err
}

// beginAnnouncing has the active feed compared with the announced one, if they differ.
func beginAnnouncing(state *proto.Advisories) {
	state.Announcing, state.Position = "", ""
	if active := state.GetActive().GetDigest(); active != state.GetAnnounced() {
		state.Announcing = active
	}
}

func (c *commandTx) announceFindings(state *proto.Advisories, command *proto.AnnounceFindings) error {
	switch {
	case command.GetAnnouncing() == "" || len(command.GetImages()) > MaxAnnounced || len(command.GetTo()) > maxAdvisoryBytes:
		return invalid("findings are announced for a feed, and for at most %d images at once", MaxAnnounced)
	case command.GetAnnounced() != state.GetAnnounced() || command.GetAnnouncing() != state.GetAnnouncing() || command.GetFrom() != state.GetPosition():
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the comparison of feeds")
	}
	for _, image := range command.GetImages() {
		if !isName(image.GetRepository()) || !isName(image.GetDigest()) || pb.Size(image.GetFindings()) > maxAdvisoryBytes {
			return invalid("findings in repository %q, digest %q", image.GetRepository(), image.GetDigest())
		}
		there, err := c.Has(bucketManifestAges, keyOf(image.GetRepository(), image.GetDigest()))
		if err == nil && there {
			err = c.recordChange(&proto.Change{
				Action: proto.ChangeAction_CHANGE_ACTION_VULNERABILITIES_FOUND, Repository: image.GetRepository(), NewDigest: image.GetDigest(),
				Findings: image.GetFindings(),
			})
		}
		if err != nil {
			return err
		}
	}
	if state.Position = command.GetTo(); state.GetPosition() == "" {
		state.Announced = state.GetAnnouncing()
		beginAnnouncing(state)
	}
	return nil
}

func (v view) advisories() (*proto.Advisories, error) {
	return v.recordOrEmpty[*proto.Advisories](bucketCluster, []byte(keyAdvisories))
}

// feedsInUse returns the digests of a repository's manifests that must stay: the active feed, and those that are being compared.
func (v view) feedsInUse(repository string) ([]string, error) {
	if repository != FeedRepository {
		return nil, nil
	}
	state, err := v.advisories()
	digests := []string{state.GetActive().GetDigest(), state.GetAnnounced(), state.GetAnnouncing()}
	return slices.DeleteFunc(digests, func(digest string) bool { return digest == "" }), err
}

func (v view) isFeedInUse(repository, digest string) (bool, error) {
	feeds, err := v.feedsInUse(repository)
	return slices.Contains(feeds, digest), err
}

// spareFeed refuses to delete a feed in use, or one of its blobs. An empty digest stands for the whole repository.
func (v view) spareFeed(repository, digest string) error {
	feeds, err := v.feedsInUse(repository)
	if err != nil {
		return err
	}
	for _, feed := range feeds {
		inFeed, err := v.Has(bucketBlobReferences, keyOf(repository, digest, feed))
		if err != nil {
			return err
		}
		if inFeed || digest == feed || digest == "" {
			return refuse(proto.Refusal_REFUSAL_FEED_IN_USE, "load another one first, or run 'atoll security advisories unload'")
		}
	}
	return nil
}

// LocalAdvisories returns which feed is active by this node's state.
func (s *Store) LocalAdvisories() (*proto.Advisories, error) {
	return s.readLocal(view.advisories)
}

// ActivateFeed makes a feed the active one, or none. Errors: ErrChanged, ErrManifestUnknown, ErrInvalid, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) ActivateFeed(ctx context.Context, activate *proto.ActivateFeed) error {
	return s.submit(ctx, activate)
}

// NoteFeedRefresh records how a scheduled refresh has ended. Errors: ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) NoteFeedRefresh(ctx context.Context, refresh *proto.AdvisoryRefresh) error {
	return s.submit(ctx, &proto.NoteFeedRefresh{Refresh: refresh})
}

// AnnounceFindings makes events of new findings. Errors: ErrChanged if somebody else has, and those of NoteFeedRefresh.
func (s *Store) AnnounceFindings(ctx context.Context, announce *proto.AnnounceFindings) error {
	return s.submit(ctx, announce)
}

// RetireFeeds deletes manifests of FeedRepository, except those that are in use or have a tag. History keeps them for its time.
// Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RetireFeeds(ctx context.Context, digests []string) error {
	var targets []*proto.Target
	for _, digest := range digests {
		targets = append(targets, &proto.Target{Digest: digest})
	}
	p := pruning{store: s, command: &proto.Prune{Repository: FeedRepository}}
	return p.run(ctx, targets)
}

// LocalFeedManifests returns the manifests of FeedRepository by this node's state, without their content.
func (s *Store) LocalFeedManifests(ctx context.Context) (manifests []*proto.Manifest, err error) {
	err = s.eachRecord(ctx, bucketManifests, keyOf(FeedRepository, ""), func(_ view, digest string, value []byte) error {
		manifests = append(manifests, &proto.Manifest{})
		return state.Decode(bucketManifests, []byte(digest), value, manifests[len(manifests)-1])
	})
	return manifests, err
}

func (s *Store) defineFeed(define defineFunc) error {
	state, err := s.LocalAdvisories()
	if feed := state.GetActive(); feed != nil {
		define(feed.GetDigest(), feed)
	}
	return err
}

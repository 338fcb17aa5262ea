package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// These records are about an image, a repository or an account, and wait for it.
func init() {
	declareFollowing(bucketAdmissions, following[*proto.Admission]{stage: stageAdmissions, drifts: true, describe: needImage[*proto.Admission]})
	declareFollowing(bucketActivity, following[*proto.Activity]{
		stage: stageRest, drifts: true, share: shareActivity, describe: needImage[*proto.Activity], adopt: (*commandTx).adoptActivity,
	})
	declareFollowing(bucketUsage, following[*proto.Usage]{
		stage: stageRest, drifts: true, share: shareUsage, describe: needSameKey[*proto.Usage](bucketUsage), adopt: (*commandTx).adoptUsage,
	})
	declareFollowing(bucketDescriptions, following[*proto.Description]{
		stage: stageRest, served: true, describe: needSameKey[*proto.Description](bucketRepositories), adopt: (*commandTx).adoptDescription,
		unsurveyed: "it restricts nothing, and no image needs it",
	})
	declareFollowing(bucketDeletedDescriptions, following[*proto.Description]{stage: stageRest, drifts: true})
	declareFollowing(bucketAccountUse, following[*proto.AccountUse]{stage: stageRest, drifts: true})
	declareFollowing(bucketUsageDays, following[*proto.UsageDay]{stage: stageRest, drifts: true})
	declareFollowing(keyAdvisories, following[*proto.Advisories]{
		stage: stageAdmissions, describe: view.describeAdvisories, unsurveyed: "it is a copy of what a source has",
	})
	declareNotFollowed(bucketChanges) // The trail is appended in its order.
}

func needSameKey[M pb.Message](b bucket) func(view, M, *proto.FollowedRecord) error {
	return func(v view, _ M, into *proto.FollowedRecord) error { return v.need(b, into.GetKey().GetKey(), into) }
}

func needImage[M pb.Message](v view, _ M, into *proto.FollowedRecord) error {
	key := into.GetKey().GetKey()
	return errors.Join(v.need(bucketTags, key, into), v.need(bucketManifests, key, into), v.need(bucketDeleted, key, into))
}

func (v view) describeAdvisories(state *proto.Advisories, into *proto.FollowedRecord) error {
	return v.need(bucketManifests, keyOf(FeedRepository, state.GetActive().GetDigest()), into)
}

// withoutUnjudgeable holds images back while new advisories wait, since a gate would admit them by the old ones.
func (v view) withoutUnjudgeable(records []*proto.FollowedRecord) ([]*proto.FollowedRecord, error) {
	isImage := func(record *proto.FollowedRecord) bool {
		repository, _ := namesOf(record)
		return record.GetKey().GetKind() == string(bucketManifests) && repository != FeedRepository
	}
	for _, record := range records {
		if record.GetKey().GetKind() != keyAdvisories {
			continue
		}
		if waits, err := v.waits(record, nil, map[string]uint64{}); err != nil || waits {
			return slices.DeleteFunc(records, isImage), err
		}
	}
	return records, nil
}

func shareActivity(activity *proto.Activity, _ *proto.Site) bool {
	activity.PulledLogIndex = 0
	activity.PutOffUnixMs = 0
	activity.UntaggedUnixMs = 0
	return pb.Size(activity) > 0
}

func (c *commandTx) adoptActivity(shared *proto.Activity, from *proto.FollowedRecord) error {
	repository, reference := namesOf(from)
	old, err := c.activity(repository, reference)
	if err == nil && shared.GetPulledUnixMs() > old.GetPulledUnixMs() {
		err = c.touchManifest(repository, reference)
	}
	if err != nil {
		return err
	}
	return c.editActivity(repository, reference, func(own *proto.Activity) {
		own.Reset()
		pb.Merge(own, shared)
	})
}

func copyTraffic(to, from *proto.Usage) {
	to.Pushes, to.PushedUnixMs = from.GetPushes(), from.GetPushedUnixMs()
	to.Pulls, to.PulledUnixMs = from.GetPulls(), from.GetPulledUnixMs()
}

// shareUsage leaves the counts of pushes and pulls. Each site adds up the sizes by itself.
func shareUsage(usage *proto.Usage, _ *proto.Site) bool {
	whole := pb.CloneOf(usage)
	usage.Reset()
	copyTraffic(usage, whole)
	return whole.GetImages()+whole.GetHistoryBytes() > 0 && pb.Size(usage) > 0
}

func (c *commandTx) adoptUsage(shared *proto.Usage, from *proto.FollowedRecord) error {
	key := from.GetKey().GetKey()
	own, err := c.view.findRecord[*proto.Usage](bucketUsage, key)
	if err != nil || own == nil || shared == nil {
		return err
	}
	copyTraffic(own, shared)
	_, scope := namesOf(from)
	return errors.Join(c.put(bucketUsage, key, own), c.relistUsage(scopeOf(cmp.Or(scope, everything.String())), own))
}

func (c *commandTx) adoptDescription(description *proto.Description, from *proto.FollowedRecord) error {
	repository, _ := namesOf(from)
	if exists, err := c.Has(bucketRepositories, keyOf(repository)); err != nil || !exists {
		return err
	}
	return c.putDescription(repository, description)
}

// ForwardUse sets where pulls and logins are counted while the cluster is a standby. It must be called before the Store is used.
func (s *Store) ForwardUse(send func(context.Context, *proto.SiteUse) error) { s.forwardUse = send }

func (s *Store) forwardsUse() bool {
	return s.forwardUse != nil && s.LocalSite().GetRole() == proto.SiteRole_SITE_ROLE_STANDBY
}

// RecordUse counts what clients have done at a standby. Errors: ErrStandby, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RecordUse(ctx context.Context, use *proto.SiteUse) error {
	if _, err := s.proposePulls(ctx, use.GetPullsWithAccounts()); err != nil || use.GetAccounts() == nil {
		return err
	}
	return s.submit(ctx, use.GetAccounts())
}

package metadata

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// The use of a tag or manifest has a record of its own, so that pulls don't rewrite large ones and pushes don't touch it.

func (v view) activity(repository, reference string) (*proto.Activity, error) {
	return v.recordOrEmpty[*proto.Activity](bucketActivity, keyOf(repository, reference))
}

func (c *commandTx) editActivity(repository, reference string, edit func(*proto.Activity)) error {
	if c.level < historyLevel {
		return nil
	}
	activity, err := c.activity(repository, reference)
	if err != nil {
		return err
	}
	pulled := activity.GetPulledUnixMs()
	edit(activity)
	if err := c.movePull(repository, reference, pulled, activity.GetPulledUnixMs()); err != nil {
		return err
	}
	if pb.Size(activity) == 0 {
		return c.Remove(bucketActivity, keyOf(repository, reference))
	}
	return c.put(bucketActivity, keyOf(repository, reference), activity)
}

func (c *commandTx) forgetActivity(repository, reference string) error {
	return c.editActivity(repository, reference, (*proto.Activity).Reset)
}

// leaveToRules takes an untagged manifest out of the collector's way. Retention rules still see its true age.
func (c *commandTx) leaveToRules(repository, digest string) error {
	since, _, err := c.untaggedSince(repository, digest)
	if err != nil {
		return err
	}
	err = c.editActivity(repository, digest, func(a *proto.Activity) {
		a.UntaggedUnixMs, a.PutOffUnixMs = trulyUntagged(since, a), c.nonZeroNow()
	})
	return errors.Join(err, c.setUntagged(repository, digest, c.nonZeroNow()))
}

// trulyUntagged corrects the result of untaggedSince for leaveToRules.
func trulyUntagged(since int64, activity *proto.Activity) int64 {
	if since == activity.GetPutOffUnixMs() {
		return activity.GetUntaggedUnixMs()
	}
	return since
}

// beginCounting notes when a cluster that has content begins to count pulls.
func (c *commandTx) beginCounting() error {
	if old, err := c.HasPrefix(bucketRepositories, nil); err != nil || !old || c.level != historyLevel {
		return err
	}
	return c.PutValue(bucketCluster, []byte(keyCountingSince), binary.BigEndian.AppendUint64(nil, uint64(c.now)))
}

// countingSince returns that time, or 0 if all pulls were counted.
func (v view) countingSince() (int64, error) {
	since, err := v.Number(bucketCluster, keyCountingSince)
	return int64(since), err
}

// Pulled says how often and when a tag or manifest was pulled. The zero time means never.
type Pulled struct {
	Count uint64
	// Last includes pulls of an index's parts; LastByDigest has only requests for this very digest.
	Last, LastByDigest time.Time
}

// pulledOf returns the pulls of something that was pushed at a time. If that was before counting began, it was pulled then.
func pulledOf(a *proto.Activity, pushed, countingSince int64) Pulled {
	if pushed > countingSince {
		countingSince = 0
	}
	return Pulled{a.GetPulls(), timeOf(max(a.GetPulledUnixMs(), countingSince)), timeOf(max(a.GetPulledByDigestUnixMs(), countingSince))}
}

// timeOf converts a time for which 0 means never.
func timeOf(unixMS int64) time.Time {
	if unixMS == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMS)
}

// Pulls returns the counted pulls of tags and digests. Error: ErrUnavailable.
func (s *Store) Pulls(ctx context.Context, repository string, references ...string) (map[string]Pulled, error) {
	pulls := make(map[string]Pulled, len(references))
	err := s.readNamed(ctx, func(v view) error {
		for _, reference := range references {
			activity, err := v.activity(repository, reference)
			if err != nil {
				return err
			}
			pulls[reference] = pulledOf(activity, 0, 0)
		}
		return nil
	})
	return pulls, err
}

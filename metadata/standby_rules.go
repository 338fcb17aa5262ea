package metadata

import (
	"cmp"
	"errors"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Reasons why a kind is unsurveyed.
const (
	notByPeople = "the cluster writes it by itself"
	notOnTrail  = "the trail does not say which site has changed it"
)

// These rules need more than a copy of their record.
func init() {
	declareFollowing(bucketAccounts, following[*proto.Account]{adopt: (*commandTx).adoptAccount})
	declareFollowing(bucketProjects, following[*proto.Project]{share: shareProject, adopt: (*commandTx).adoptProject})
	declareFollowing(keyPolicy, following[*proto.Policy]{adopt: (*commandTx).adoptPolicy})
	declareFollowing(keySettings, following[*proto.Settings]{share: shareSettings, adopt: (*commandTx).adoptSettings})
	declareFollowing(bucketRulings, following[*proto.Ruling]{adopt: func(c *commandTx, _ *proto.Ruling, from *proto.FollowedRecord) error {
		c.rulings = true
		return c.copyRecord(from)
	}})
	declareFollowing(upstreamTable.bucket, following[*proto.Upstream]{adopt: func(c *commandTx, _ *proto.Upstream, from *proto.FollowedRecord) error {
		return errors.Join(c.copyRecord(from), c.adoptUpstreams())
	}})
	declareFollowing(webhookTable.bucket, following[*proto.Webhook]{adopt: (*commandTx).adoptWebhook, share: func(hook *proto.Webhook, _ *proto.Site) bool {
		hook.RetryIndex = 0
		return true
	}})
	declareFollowing(bucketMirrorProgress, following[*proto.MirrorProgress]{share: shareMirrorProgress, unsurveyed: notByPeople})
	declareFollowing(keyDaysSince, following[pb.Message]{unsurveyed: notByPeople})
	declareFollowing(keyCountingSince, following[pb.Message]{unsurveyed: notByPeople})
	declareNotFollowed(bucketWebhookProgress)
	declareNotFollowed(keyOutages)
}

func shareMirrorProgress(progress *proto.MirrorProgress, _ *proto.Site) bool {
	*progress = proto.MirrorProgress{Name: progress.GetName(), Id: progress.GetId(), Source: progress.GetSource()}
	return true
}

func (c *commandTx) adoptAccount(account *proto.Account, from *proto.FollowedRecord) error {
	key := from.GetKey().GetKey()
	old, err := c.view.findRecord[*proto.Account](bucketAccounts, key)
	if err != nil {
		return err
	}
	if account == nil {
		return c.dropAccount(string(key), old.GetProject())
	}
	return errors.Join(c.moveRobot(string(key), old.GetProject(), account.GetProject()), c.copyRecord(from))
}

// shareProject leaves out the id, which says where the project begins in a site's own log.
func shareProject(project *proto.Project, site *proto.Site) bool {
	hidden := project.GetStranded() && !isPrimary(site)
	project.Id = 0
	project.Stranded = false
	return !hidden
}

// removeProject keeps a private project whose images only this site has. Its members go, since the primary may have removed it.
func (c *commandTx) removeProject(project *proto.Project) error {
	name := project.GetName()
	stranded, err := c.hasStrandedIn(name)
	if err != nil {
		return err
	}
	if stranded && project.GetVisibility() == proto.Visibility_VISIBILITY_PRIVATE {
		project.Stranded = true
		if c.level >= RescueLevel {
			project.Members = nil
			c.adoptProjects(c.policy.Projects().With(policy.CompileProject(project)))
		}
		return c.put(bucketProjects, keyOf(name), project)
	}
	c.adoptProjects(c.policy.Projects().Without(name))
	return c.Remove(bucketProjects, keyOf(name))
}

func (c *commandTx) adoptProject(project *proto.Project, from *proto.FollowedRecord) error {
	key := from.GetKey().GetKey()
	old, err := c.view.findRecord[*proto.Project](bucketProjects, key)
	if err != nil || project == nil && old == nil {
		return err
	}
	if project == nil {
		return c.removeProject(old)
	}
	project.Id = c.At.LogIndex
	if old != nil && old.GetCreatedUnixMs() == project.GetCreatedUnixMs() {
		project.Id = old.GetId()
	}
	c.adoptProjects(c.policy.Projects().With(policy.CompileProject(project)))
	return c.put(bucketProjects, key, project)
}

func (c *commandTx) adoptPolicy(next *proto.Policy, from *proto.FollowedRecord) error {
	c.policy = policy.Compile(cmp.Or(next, policy.Default())).WithUpstreams(c.policy.Upstreams()).WithProjects(c.policy.Projects())
	c.republish = true
	return c.copyRecord(from)
}

// withOwnSettings gives settings those of own that are about one site's nodes and disks.
func withOwnSettings(settings, own *proto.Settings) *proto.Settings {
	settings.RepairBytesPerSecond = own.GetRepairBytesPerSecond()
	settings.RepairConcurrency = own.GetRepairConcurrency()
	settings.RebalancePaused = own.GetRebalancePaused()
	settings.Reencode = own.GetReencode()
	settings.UpgradeHeld = own.GetUpgradeHeld()
	settings.Redundancy = own.GetRedundancy()
	return settings
}

func shareSettings(settings *proto.Settings, _ *proto.Site) bool {
	return pb.Size(withOwnSettings(settings, nil)) > 0
}

func (c *commandTx) adoptSettings(shared *proto.Settings, _ *proto.FollowedRecord) error {
	own, err := c.settings()
	if err != nil {
		return err
	}
	next := withOwnSettings(cmp.Or(shared, &proto.Settings{}), own)
	c.republish = true
	return errors.Join(c.followInventorySetting(HasInventory(own), next), c.put(bucketCluster, []byte(keySettings), next))
}

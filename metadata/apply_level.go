package metadata

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// The cluster's level says which commands, fields, buckets and rules are in use. It is in the state and rises by a
// command, so it rises at the same log index on every node. Until then, a program that knows newer levels behaves like
// the others and writes what they can read. Everything new between two releases shares a level.

const (
	// OldestLevel is the level of the first release, and of a state without a log.
	OldestLevel uint32 = state.OldestLevel
	// NewestLevel is the newest level that this program knows.
	NewestLevel uint32 = 8
	// PrivacyLevel is the level from which upstreams, mirrors and rules say what they keep private.
	PrivacyLevel = 8
	// DiskCachesLevel is the level from which a node has a cache on each of its disks.
	DiskCachesLevel = 8
)

// fieldLevels has the levels of fields and enumeration values that are newer than the first release. It leaves out
// raise_level and those fields of InitCluster that begin a level. What is inside a listed field needs no entry of its own.
// declareCommand adds the commands and their actions.
var fieldLevels = map[protoreflect.FullName]uint32{
	"atoll.v1.AuthorityCertificate.sealed": SealLevel,
	"atoll.v1.EdgeGroup.sealed":            SealLevel,
	"atoll.v1.Issuer.sealed":               SealLevel,
	"atoll.v1.Mirror.sealed":               SealLevel,
	"atoll.v1.RegistryCertificate.sealed":  SealLevel,
	"atoll.v1.SigningKey.sealed":           SealLevel,
	"atoll.v1.SitePartner.sealed":          SealLevel,
	"atoll.v1.TokenKey.sealed":             SealLevel,
	"atoll.v1.Upstream.sealed":             SealLevel,
	"atoll.v1.Webhook.sealed":              SealLevel,
	"atoll.v1.InitCluster.seal_key_id":     SealLevel,
	"atoll.v1.PutWebhook.new_url":          SealLevel,

	"atoll.v1.Activity.former_tags":     releasesLevel,
	"atoll.v1.Activity.downloaded":      releasesLevel,
	"atoll.v1.Activity.retired_unix_ms": releasesLevel,
	"atoll.v1.RenewManifest.downloaded": releasesLevel,
	"atoll.v1.Target.of_platform":       releasesLevel,
	"atoll.v1.ForgetTag.digests":        releasesLevel,

	"atoll.v1.Command.from_files":          TombstonesLevel,
	"atoll.v1.PutManifest.copied":          TombstonesLevel,
	"atoll.v1.Account.password_by_hand":    TombstonesLevel,
	"atoll.v1.DeleteAccount.outsider":      TombstonesLevel,
	"atoll.v1.Mirror.account":              TombstonesLevel,
	"atoll.v1.Mirror.publishes_private":    PrivacyLevel,
	"atoll.v1.Upstream.public_only":        PrivacyLevel,
	"atoll.v1.PolicyRule.outside_projects": PrivacyLevel,

	"atoll.v1.Session.idle_ms":        idleSessionsLevel,
	"atoll.v1.Session.latest_unix_ms": idleSessionsLevel,

	"atoll.v1.Command.refill_source":      LossLevel,
	"atoll.v1.CHANGE_ACTION_IMAGE_BROKEN": LossLevel,
	"atoll.v1.ReviewLosses.unreadable":    unreadableLevel,

	"atoll.v1.PutManifest.must_be_known":           RemovalsLevel,
	"atoll.v1.Command.unchanged":                   RemovalsLevel,
	"atoll.v1.StrandedRecord.essence":              RemovalsLevel,
	"atoll.v1.StrandedRecord.grants":               RemovalsLevel,
	"atoll.v1.StrandedRecord.account":              RemovalsLevel,
	"atoll.v1.StrandedRecord.parted_unix_ms":       RemovalsLevel,
	"atoll.v1.Site.next_epoch":                     RemovalsLevel,
	"atoll.v1.CHANGE_ACTION_STANDBY_TOKEN_ADDED":   RemovalsLevel,
	"atoll.v1.CHANGE_ACTION_STANDBY_TOKEN_DELETED": RemovalsLevel,

	"atoll.v1.CHANGE_ACTION_CLUSTER_FROZEN":   freezeLevel,
	"atoll.v1.CHANGE_ACTION_CLUSTER_UNFROZEN": freezeLevel,

	"atoll.v1.Node.maintenance_until_unix_ms": maintenanceLevel,

	"atoll.v1.Settings.max_repositories":    sharesLevel,
	"atoll.v1.Change.evicted_until_unix_ms": sharesLevel,
	"atoll.v1.Settings.max_tags":            sharesLevel,
	"atoll.v1.Settings.max_changes":         sharesLevel,
	"atoll.v1.Settings.limited_by_default":  sharesLevel,

	"atoll.v1.Site.uncompared":             RescueLevel,
	"atoll.v1.StandbyToken.sites":          RescueLevel,
	"atoll.v1.StandbyReport.awaits_rescue": RescueLevel,
	"atoll.v1.StandbyReport.primary":       RescueLevel,

	"atoll.v1.InitCluster.policy":       sparePrivateLevel,
	"atoll.v1.PolicyRule.spare_private": sparePrivateLevel,
	"atoll.v1.JoinToken.created_by":     tokenOriginLevel,
	"atoll.v1.StandbyToken.created_by":  tokenOriginLevel,

	"atoll.v1.Checkpoint.outages": outagesLevel,
	"atoll.v1.Import.outages":     outagesLevel,

	"atoll.v1.VulnerabilityLimit.refuse_gaps":   4,
	"atoll.v1.VulnerabilityLimit.statements_by": 4,
	"atoll.v1.Examination.gapless":              4,
	"atoll.v1.Ruling.package":                   4,

	"atoll.v1.RegistryCertificate.ca":     4,
	"atoll.v1.RegistryCertificate.ca_key": 4,

	"atoll.v1.RegistryCertificate.ca_cross_certificate":    4,
	"atoll.v1.RegistryCertificate.account_created_unix_ms": accountKeyAgeLevel,

	"atoll.v1.EdgeGroup.key_created_unix_ms": edgeKeysLevel,
	"atoll.v1.EdgeGroup.retired_keys":        edgeKeysLevel,

	"atoll.v1.Account.import_fingerprint":       importedHashesLevel,
	"atoll.v1.AccountSecret.import_fingerprint": importedHashesLevel,
	"atoll.v1.AccountSecret.slow_hash":          importedHashesLevel,
	"atoll.v1.Settings.stale_as_anonymous":      4,
	"atoll.v1.Mirror.strip":                     4,

	"atoll.v1.Signer.earlier_revisions": earlierRevisionsLevel,
	"atoll.v1.Change.ruling":            trustEventsLevel,

	"atoll.v1.Node.witness":             3,
	"atoll.v1.Node.lost_writes_unix_ms": 3,
	"atoll.v1.Settings.redundancy":      3,

	"atoll.v1.PutManifest.origin":             TagOriginLevel,
	"atoll.v1.RestoreTag.earlier":             TagOriginLevel,
	"atoll.v1.Target.earlier":                 TagOriginLevel,
	"atoll.v1.Change.old_tag":                 TagOriginLevel,
	"atoll.v1.PutManifest.extends":            attachmentLevel,
	"atoll.v1.Command.makes_room":             unfinishedLevel,
	"atoll.v1.Restore.began_unix_ms":          restoreHoldLevel,
	"atoll.v1.Restore.abandoned":              restoreHoldLevel,
	"atoll.v1.RetentionRule.expire_by_label":  patternsLevel,
	"atoll.v1.PutManifest.source_use":         SourceUseLevel,
	"atoll.v1.Activity.source_pushed_unix_ms": SourceUseLevel,
	"atoll.v1.KeepTags.by_image":              patternsLevel,
	"atoll.v1.RetentionRule.newest_untagged":  patternsLevel,
	"atoll.v1.KeepTags.newest_of":             patternsLevel,
	"atoll.v1.KeepTags.labels":                patternsLevel,
	"atoll.v1.Session.login_id":               loginsLevel,

	"atoll.v1.Command.details":                    ProjectsLevel,
	"atoll.v1.Change.details":                     ProjectsLevel,
	"atoll.v1.Change.project":                     ProjectsLevel,
	"atoll.v1.Change.in_private_project":          ProjectsLevel,
	"atoll.v1.Account.project":                    ProjectsLevel,
	"atoll.v1.PutAccount.project_revision":        ProjectsLevel,
	"atoll.v1.DeleteAccount.project_revision":     ProjectsLevel,
	"atoll.v1.Webhook.project":                    ProjectsLevel,
	"atoll.v1.PutWebhook.project_revision":        ProjectsLevel,
	"atoll.v1.RetentionBasis.project_revision":    ProjectsLevel,
	"atoll.v1.Settings.public_projects_forbidden": ProjectsLevel,
	"atoll.v1.Settings.self_service":              ProjectsLevel,
	"atoll.v1.Settings.self_service_quota_bytes":  ProjectsLevel,

	"atoll.v1.Import.descriptions":                listingsLevel,
	"atoll.v1.CHANGE_ACTION_REPOSITORY_DESCRIBED": listingsLevel,

	"atoll.v1.Expire.days_before_unix_ms": daysLevel,
	"atoll.v1.Import.days":                daysLevel,
	"atoll.v1.Import.days_since_unix_ms":  daysLevel,

	"atoll.v1.Settings.inventory":               InventoryLevel,
	"atoll.v1.Settings.inventory_by_default":    InventoryLevel,
	"atoll.v1.CHANGE_ACTION_LAYER_NOT_EXAMINED": InventoryLevel,

	"atoll.v1.Policy.gates":                    GatesLevel,
	"atoll.v1.CHANGE_ACTION_MANIFEST_ADMITTED": GatesLevel,
	"atoll.v1.CHANGE_ACTION_BAN_ADDED":         GatesLevel,
	"atoll.v1.CHANGE_ACTION_BAN_REMOVED":       GatesLevel,
	"atoll.v1.CHANGE_ACTION_EXCEPTION_ADDED":   GatesLevel,
	"atoll.v1.CHANGE_ACTION_EXCEPTION_REMOVED": GatesLevel,

	"atoll.v1.Account.created_by":           AccountOriginLevel,
	"atoll.v1.Account.invitation":           AccountOriginLevel,
	"atoll.v1.AccountSecret.seen_by":        AccountOriginLevel,
	"atoll.v1.AccountSecret.seen_by_others": AccountOriginLevel,

	"atoll.v1.Change.findings":                     AdvisoriesLevel,
	"atoll.v1.Settings.advisories_source":          AdvisoriesLevel,
	"atoll.v1.Settings.advisories_ecosystems":      AdvisoriesLevel,
	"atoll.v1.Settings.advisories_every_ms":        AdvisoriesLevel,
	"atoll.v1.Settings.advisories_max_age_ms":      AdvisoriesLevel,
	"atoll.v1.CHANGE_ACTION_VULNERABILITIES_FOUND": AdvisoriesLevel,

	"atoll.v1.Upstream.password_file":         3,
	"atoll.v1.Mirror.password_file":           3,
	"atoll.v1.Mirror.platforms":               3,
	"atoll.v1.MirrorRun.paused_until_unix_ms": MirrorPauseLevel,

	"atoll.v1.Settings.sealed":                sealedSettingsLevel,
	"atoll.v1.RegistryCertificate.awaited_ca": AwaitedCALevel,

	"atoll.v1.Upstream.bytes_per_second": 7,
	"atoll.v1.Upstream.no_watch":         7,
	"atoll.v1.Mirror.bytes_per_second":   7,

	"atoll.v1.Command.upstream_revision": upstreamsLevel,

	"atoll.v1.Command.keep_history":               historyLevel,
	"atoll.v1.Command.forever":                    historyLevel,
	"atoll.v1.Command.from_backup":                historyLevel,
	"atoll.v1.Expire.history_before_unix_ms":      historyLevel,
	"atoll.v1.Expire.events_before_unix_ms":       historyLevel,
	"atoll.v1.PutManifest.tag_import":             historyLevel,
	"atoll.v1.Policy.retention":                   historyLevel,
	"atoll.v1.Policy.quotas":                      historyLevel,
	"atoll.v1.Policy.retention_changed_unix_ms":   historyLevel,
	"atoll.v1.Settings.collect_grace_ms":          historyLevel,
	"atoll.v1.Settings.collect_untagged_ms":       historyLevel,
	"atoll.v1.Settings.collect_events_ms":         historyLevel,
	"atoll.v1.Settings.collect_interval_ms":       historyLevel,
	"atoll.v1.Settings.history_ms":                historyLevel,
	"atoll.v1.Settings.trail_ms":                  historyLevel,
	"atoll.v1.Settings.notice_ms":                 historyLevel,
	"atoll.v1.Settings.untagged_by_default":       historyLevel,
	"atoll.v1.Settings.retention_paused":          historyLevel,
	"atoll.v1.Settings.retention_resumed_unix_ms": historyLevel,
	"atoll.v1.Settings.uncounted_accounts":        historyLevel,
	"atoll.v1.Settings.usage_metrics":             historyLevel,

	"atoll.v1.Upstream.min_age":              SightingsLevel,
	"atoll.v1.Mirror.min_age":                SightingsLevel,
	"atoll.v1.Ruling.derived":                SightingsLevel,
	"atoll.v1.PullCount.accounts":            SightingsLevel,
	"atoll.v1.Activity.pullers":              SightingsLevel,
	"atoll.v1.CHANGE_ACTION_IMAGE_WITHDRAWN": SightingsLevel,
	"atoll.v1.Sighting.moved_unix_ms":        TagMovesLevel,

	"atoll.v1.Extent.deflated_bytes": deflateLevel,

	"atoll.v1.Command.client_request": webhooksLevel,

	"atoll.v1.Command.account":                changesLevel,
	"atoll.v1.Expire.changes_before_unix_ms":  changesLevel,
	"atoll.v1.Expire.sessions_before_unix_ms": sessionsLevel,
	"atoll.v1.Settings.upgrade_held":          2,
	"atoll.v1.Command.from_primary":           StandbyLevel,
	"atoll.v1.DeletedManifest.stranded":       StandbyLevel,
	"atoll.v1.Project.stranded":               StandbyLevel,
	"atoll.v1.NewFindings.running":            RunningLevel,
	"atoll.v1.DeletedManifest.attached_by":    RunningLevel,
	"atoll.v1.Upstream.keep_running":          RunningLevel,
	"atoll.v1.Settings.restore":               2,
	"atoll.v1.Checkpoint.clock_unix_ms":       clockLevel,
	"atoll.v1.ExtendUpload.rewritten_bytes":   uploadExtentsLevel,
	"atoll.v1.UploadBegin.rest_limit_ms":      ownerUploadsLevel,
	"atoll.v1.HashState.from":                 SkippedBytesLevel,
	"atoll.v1.CommitBlob.skipped_bytes":       SkippedBytesLevel,
	"atoll.v1.AccountSecret.description":      personalSecretsLevel,
	"atoll.v1.Account.rules":                  ownRulesLevel,
	"atoll.v1.PutAccount.policy_revision":     ownRulesLevel,
	"atoll.v1.DeleteAccount.previous":         ownRulesLevel,
	"atoll.v1.DeleteAccount.policy_revision":  ownRulesLevel,
}

func init() { declareCommand((*commandTx).raiseLevel, commandKind{atStandby: true}) }

// raiseLevel begins the next level.
func (c *commandTx) raiseLevel(command *proto.RaiseLevel) error {
	if command.GetLevel() <= c.level {
		return nil
	}
	if command.GetLevel() != c.level+1 {
		return invalid("level %d does not follow level %d", command.GetLevel(), c.level)
	}
	settings, err := c.settings()
	if err != nil {
		return err
	}
	if settings.GetUpgradeHeld() {
		return refuse(proto.Refusal_REFUSAL_LEVEL, "an operator holds it back")
	}
	nodes, err := c.nodes()
	if err != nil {
		return err
	}
	if !slices.Equal(memberIDs(nodes), command.GetMembers()) {
		return refuse(proto.Refusal_REFUSAL_LEVEL, "a node has joined or was removed meanwhile")
	}
	return c.enterLevel(command.GetLevel())
}

// enterLevel changes the state's form. RollBack can't undo this, so nothing after it may refuse the command.
func (c *commandTx) enterLevel(level uint32) error {
	if level > NewestLevel {
		return fmt.Errorf("%w: the cluster has gone on to level %d, and this atoll knows levels %d to %d: use the release that the other nodes run",
			ErrUnknownCommand, level, OldestLevel, NewestLevel)
	}
	c.level = level
	c.republish = true
	if err := c.BeginLevel(level); err != nil {
		return err
	}
	return errors.Join(c.beginBackfills(), c.beginCounting(), c.beginDays(), c.shortenDefaultTTLs())
}

// checkLevel refuses a command that needs a higher level. Such a command must not get into the log, where it would end
// programs of older releases.
func checkLevel(command *proto.Command, level uint32) error {
	level = max(level, command.GetInitCluster().GetLevel())
	if level == NewestLevel {
		return nil
	}
	needed := level
	eachName(command.ProtoReflect(), func(name protoreflect.FullName) { needed = max(needed, fieldLevels[name]) })
	if kind := kindOf(command); kind.contentLevel != nil {
		needed = max(needed, kind.contentLevel(command))
	}
	if needed > level {
		return fmt.Errorf("%w: this needs level %d, and the cluster has level %d: 'atoll upgrade' shows what it is waiting for", ErrLevel, needed, level)
	}
	return nil
}

// eachName calls visit with the names of all fields set in a message, including nested ones, and of all enumeration
// values there.
func eachName(m protoreflect.Message, visit func(protoreflect.FullName)) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		visit(field.FullName())
		switch {
		case field.IsMap(): // no map here holds messages
		case field.Enum() != nil: // there are no lists of these here
			if known := field.Enum().Values().ByNumber(value.Enum()); known != nil {
				visit(known.FullName())
			}
		case field.Message() == nil: // a scalar has no names inside
		case field.IsList():
			for i := range value.List().Len() {
				eachName(value.List().Get(i).Message(), visit)
			}
		default:
			eachName(value.Message(), visit)
		}
		return true
	})
}

// memberIDs returns the ids of the nodes that are not removed, in the given order.
func memberIDs(nodes []*proto.Node) (ids []string) {
	for _, node := range nodes {
		if node.GetState() != proto.NodeState_NODE_STATE_REMOVED {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}

// Level returns the state's level.
func (m *Machine) Level() uint32 { return m.level.Load() }

// Level returns the cluster's level as this node knows it, without asking other nodes. It never falls.
func (s *Store) Level() uint32 { return s.machine.Level() }

// RaiseLevel begins the level after the current one, unless it has begun already. The caller must have seen that all
// members know it; nodes, as from LocalNodes, are those that it has asked. Errors: ErrLevelHeld if an operator holds it
// back, or if a node has joined or was removed since, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RaiseLevel(ctx context.Context, level uint32, nodes []*proto.Node) error {
	return s.submit(ctx, &proto.RaiseLevel{Level: level, Members: memberIDs(nodes)})
}

// Errors about the level.
var (
	// ErrLevelUnknown: a newer release has raised the state's level.
	ErrLevelUnknown = state.ErrLevelUnknown
	// ErrLevelHeld: the cluster's level can't be raised now.
	ErrLevelHeld = errors.New("the cluster's level is not raised")
	// ErrLevel: the cluster's level is too low for what is to be written.
	ErrLevel = errors.New("the cluster is not upgraded yet")
)

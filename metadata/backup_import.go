package metadata

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A backup is restored by pushes, which check every byte. Import adds what they can't carry: times, counts, history and trail.

func init() {
	declareCommand((*commandTx).importPart, commandKind{changesImages: true, level: historyLevel, addsContent: true, deletesManifests: true})
}

// Import adds a part that an Archive has exported. Errors: ErrLevel, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) Import(ctx context.Context, part *proto.Import) error {
	for {
		result, err := s.AsRestore().propose(ctx, &proto.Command{Body: &proto.Command_Import{Import: part}})
		if err != nil || !result.GetUnfinished() {
			return err
		}
	}
}

func (c *commandTx) importPart(part *proto.Import) error {
	if err := c.importSettings(part.GetSettings()); err != nil {
		return err
	}
	if err := c.importOutages(part.GetOutages()); err != nil {
		return err
	}
	if err := c.importChanges(part.GetChanges()); err != nil {
		return err
	}
	for _, record := range part.GetRecords() {
		one := c.importTag
		if record.GetTarget().GetTag() == "" {
			one = c.importManifest
		}
		if err := one(record); err != nil {
			return err
		}
	}
	for _, usage := range part.GetUsage() {
		if err := c.importUsage(scopeOf(usage.GetScope()), usage.GetUsage()); err != nil {
			return err
		}
	}
	for _, description := range part.GetDescriptions() {
		if err := c.importDescription(description); err != nil {
			return err
		}
	}
	if err := c.importDays(part); err != nil {
		return err
	}
	return c.importDeletion(part.GetDeletedRepository())
}

func (c *commandTx) importSettings(old *proto.Settings) error {
	settings, err := c.settings()
	if err != nil || old == nil {
		return err
	}
	if again, err := c.noteSettings(); err != nil || again {
		return err
	}
	theirs := ageSettings(old)
	for i, age := range ageSettings(settings) {
		*age.ms = cmp.Or(*age.ms, *theirs[i].ms)
	}
	if len(settings.GetUncountedAccounts()) == 0 {
		settings.UncountedAccounts = old.GetUncountedAccounts()
	}
	if len(settings.GetAdvisoriesEcosystems()) == 0 {
		settings.AdvisoriesEcosystems = old.GetAdvisoriesEcosystems()
	}
	if settings.GetAdvisoriesSource() == "" && settings.GetSealed() == nil {
		settings.AdvisoriesSource, settings.Sealed = old.GetAdvisoriesSource(), old.GetSealed()
	}
	settings.AdvisoriesEveryMs = cmp.Or(settings.AdvisoriesEveryMs, old.AdvisoriesEveryMs)
	settings.AdvisoriesMaxAgeMs = cmp.Or(settings.AdvisoriesMaxAgeMs, old.AdvisoriesMaxAgeMs)
	if len(settings.GetUsageMetrics()) == 0 {
		settings.UsageMetrics = old.GetUsageMetrics()
	}
	settings.Redundancy = cmp.Or(settings.GetRedundancy(), old.GetRedundancy())
	settings.PublicProjectsForbidden = settings.GetPublicProjectsForbidden() || old.GetPublicProjectsForbidden()
	settings.SelfService = settings.GetSelfService() || old.GetSelfService()
	settings.StaleAsAnonymous = settings.GetStaleAsAnonymous() || old.GetStaleAsAnonymous()
	settings.SelfServiceQuotaBytes = cmp.Or(settings.GetSelfServiceQuotaBytes(), old.GetSelfServiceQuotaBytes())
	PauseOutdated(settings)
	settings.UntaggedByDefault = old.GetUntaggedByDefault()
	settings.LimitedByDefault = old.GetLimitedByDefault()
	for _, limit := range ProjectLimits() {
		*limit.In(settings) = cmp.Or(*limit.In(settings), *limit.In(old))
	}
	had := HasInventory(settings)
	settings.Inventory = cmp.Or(settings.Inventory, old.Inventory)
	if err := c.followInventorySetting(had, settings); err != nil {
		return err
	}
	if err := checkAges(settings); err != nil {
		return err
	}
	c.republish = true
	return c.put(bucketCluster, []byte(keySettings), settings)
}

func (c *commandTx) importChanges(changes []*proto.Change) error {
	last, err := c.Number(bucketCluster, keyImported)
	if err != nil || len(changes) == 0 {
		return err
	}
	for _, change := range changes {
		if change.GetSerial() <= last {
			continue
		}
		last, change.Imported = change.GetSerial(), true
		if err := c.appendChange(change); err != nil {
			return err
		}
	}
	return c.PutValue(bucketCluster, []byte(keyImported), binary.BigEndian.AppendUint64(nil, last))
}

// importTag leaves a tag alone that a client has moved since the restore began.
func (c *commandTx) importTag(record *proto.ImportedRecord) error {
	repository, target := record.GetRepository(), record.GetTarget()
	var current proto.Tag
	found, err := c.Record(bucketTags, keyOf(repository, target.GetTag()), &current)
	if err != nil || !found || current.GetDigest() != target.GetDigest() {
		return err
	}
	earlier := target.GetEarlier()
	old := &proto.Tag{
		Digest: target.GetDigest(), UpdatedUnixMs: target.GetPushedUnixMs(), Account: record.GetAccount(),
		Imported: earlier.GetImported(), Origin: earlier.GetOrigin(), Restoration: earlier.GetRestoration(),
	}
	return errors.Join(
		c.noteTagTime(repository, target.GetTag(), &current, old),
		c.put(bucketTags, keyOf(repository, target.GetTag()), old),
		c.importActivity(repository, target.GetTag(), record.GetActivity()),
	)
}

// importManifest leaves a deleted manifest in the repository if a tag or an index needs it there.
func (c *commandTx) importManifest(record *proto.ImportedRecord) error {
	repository, digest := record.GetRepository(), record.GetTarget().GetDigest()
	manifest, live, err := c.anyManifest(repository, digest)
	if err != nil || !live {
		return err
	}
	manifest.CreatedUnixMs = record.GetTarget().GetPushedUnixMs()
	err = errors.Join(c.put(bucketManifests, keyOf(repository, digest), manifest), c.importActivity(repository, digest, record.GetActivity()))
	deleted := record.GetDeleted()
	if err != nil || deleted == nil {
		return err
	}
	if tagged, err := c.HasPrefix(bucketTagsByManifest, keyOf(repository, digest, "")); err != nil || tagged {
		return err
	}
	if listed, err := c.HasPrefix(bucketManifestParents, keyOf(repository, digest, "")); err != nil || listed && !deleted.GetSingledOut() {
		return err
	}
	deleted.Manifest = manifest
	return c.dropManifest(repository, deleted, proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED)
}

func (c *commandTx) importActivity(repository, reference string, old *proto.Activity) error {
	return c.editActivity(repository, reference, func(a *proto.Activity) {
		a.Pulls = max(a.GetPulls(), old.GetPulls())
		a.PulledUnixMs = max(a.GetPulledUnixMs(), min(old.GetPulledUnixMs(), c.now))
		a.PulledByDigestUnixMs = max(a.GetPulledByDigestUnixMs(), min(old.GetPulledByDigestUnixMs(), c.now))
		a.SourcePushedUnixMs = max(a.GetSourcePushedUnixMs(), min(old.GetSourcePushedUnixMs(), c.now))
		for _, puller := range old.GetPullers() {
			notePuller(a, puller.GetAccount(), min(puller.GetPulledUnixMs(), c.now))
		}
		c.importRelease(a, old)
	})
}

func (c *commandTx) importUsage(scope policy.Scope, old *proto.Usage) error {
	u := &proto.Usage{}
	if found, err := c.Record(bucketUsage, usageKey(scope), u); err != nil || !found {
		return err
	}
	u.Pushes, u.PushedUnixMs = max(u.GetPushes(), old.GetPushes()), max(u.GetPushedUnixMs(), old.GetPushedUnixMs())
	u.Pulls, u.PulledUnixMs = max(u.GetPulls(), old.GetPulls()), max(u.GetPulledUnixMs(), old.GetPulledUnixMs())
	return errors.Join(c.put(bucketUsage, usageKey(scope), u), c.relistUsage(scope, u), c.mendRestoreDays(scope, old.GetBytes()))
}

func (c *commandTx) importDeletion(repository string) error {
	if exists, err := c.Has(bucketRepositories, keyOf(repository)); err != nil || !exists {
		return err
	}
	if used, err := c.HasPrefix(bucketManifestAges, keyOf(repository, "")); err != nil || used {
		return err
	}
	return c.deleteRepository(&proto.DeleteRepository{Repository: repository})
}

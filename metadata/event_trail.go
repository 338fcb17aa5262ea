package metadata

import (
	"context"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// The trail is the whole record of changes. Besides events, it has what operators and the collector did, and what came with a
// backup.

func isEvent(change *proto.Change) bool {
	action := change.GetAction()
	return !change.GetImported() && (action < proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED || action == proto.ChangeAction_CHANGE_ACTION_BLOB_MOUNTED ||
		action == proto.ChangeAction_CHANGE_ACTION_MANIFEST_ADMITTED || action == proto.ChangeAction_CHANGE_ACTION_VULNERABILITIES_FOUND ||
		action == proto.ChangeAction_CHANGE_ACTION_LAYER_NOT_EXAMINED || action == proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN ||
		action == proto.ChangeAction_CHANGE_ACTION_IMAGE_WITHDRAWN || TrustTopic(change) != "")
}

// recordOperation puts a command that has succeeded on the trail, if it is one that changes no tag or manifest.
func (c *commandTx) recordOperation(collected []collectedRecord) error {
	switch kind := kindOf(c.command); {
	case kind.record != nil:
		return kind.record(c)
	case kind.subject != nil:
		return c.recordAction(kind.action, kind.subject(c.command))
	}
	if size := blobBytes(collected); size > 0 {
		return c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_COLLECTED, Bytes: size})
	}
	return nil
}

func (c *commandTx) recordAction(action proto.ChangeAction, subject string) error {
	return c.recordChange(&proto.Change{Action: action, Subject: subject, Details: c.command.GetDetails(), Project: c.about})
}

// changedSettings names what differs. The words are part of the state.
func changedSettings(old, next *proto.Settings) string {
	var names []string
	note := func(name string, changed bool) {
		if changed {
			names = append(names, name)
		}
	}
	before := ageSettings(old)
	for i, age := range ageSettings(next) {
		was, is := *before[i].ms, *age.ms
		note(age.name, (was == nil) != (is == nil) || was != nil && *was != *is)
	}
	note("retention.paused", old.GetRetentionPaused() != next.GetRetentionPaused())
	note("usage.uncounted", !slices.Equal(old.GetUncountedAccounts(), next.GetUncountedAccounts()))
	note("usage.metrics", !slices.Equal(old.GetUsageMetrics(), next.GetUsageMetrics()))
	note("redundancy", old.GetRedundancy() != next.GetRedundancy())
	note("inventory", HasInventory(old) != HasInventory(next))
	note("projects.public", old.GetPublicProjectsForbidden() != next.GetPublicProjectsForbidden())
	note("projects.self-service", old.GetSelfService() != next.GetSelfService())
	note("projects.default-quota", old.GetSelfServiceQuotaBytes() != next.GetSelfServiceQuotaBytes())
	note("auth.stale-as-anonymous", old.GetStaleAsAnonymous() != next.GetStaleAsAnonymous())
	note("repair", old.GetRepairBytesPerSecond() != next.GetRepairBytesPerSecond() || old.GetRepairConcurrency() != next.GetRepairConcurrency())
	note("advisories.source", old.GetAdvisoriesSource() != next.GetAdvisoriesSource() || !pb.Equal(old.GetSealed(), next.GetSealed()))
	note("advisories.ecosystems", !slices.Equal(old.GetAdvisoriesEcosystems(), next.GetAdvisoriesEcosystems()))
	note("advisories.every", old.GetAdvisoriesEveryMs() != next.GetAdvisoriesEveryMs())
	note("advisories.max-age", old.GetAdvisoriesMaxAgeMs() != next.GetAdvisoriesMaxAgeMs())
	note("rebalance", old.GetRebalancePaused() != next.GetRebalancePaused())
	note("reencode", old.GetReencode() != next.GetReencode())
	note("upgrade", old.GetUpgradeHeld() != next.GetUpgradeHeld())
	note("restore", !pb.Equal(old.GetRestore(), next.GetRestore()))
	for _, limit := range ProjectLimits() {
		note(limit.Name, !pb.Equal(*limit.In(old), *limit.In(next)))
	}
	return strings.Join(names, ",")
}

func blobBytes(collected []collectedRecord) (size uint64) {
	for _, record := range collected {
		if record.kind == GarbageBlob {
			size += record.bytes
		}
	}
	return size
}

// TrailQuery says which changes are wanted. Zero fields, except Limit, leave nothing out.
type TrailQuery struct {
	Repository, Account string
	// Project has the changes of a project, and those in repositories with its name as their first element.
	Project string
	// Tag has the changes of one tag in Repository.
	Tag    string
	Since  time.Time
	Before ChangePlace
	Limit  int
}

// Trail returns changes, newest first; fewer than the limit are the last. Error: ErrUnavailable.
func (s *Store) Trail(ctx context.Context, query TrailQuery) ([]RecordedChange, error) {
	named := namedChanges{
		repository: query.Repository, tag: query.Tag, account: query.Account, project: query.Project, before: query.Before, limit: pageLimit(query.Limit),
		ends: func(c RecordedChange) bool { return c.GetTimeUnixMs() < query.Since.UnixMilli() },
	}
	err := s.readNamed(ctx, func(v view) error {
		named.view = v
		return named.read()
	})
	return named.found, err
}

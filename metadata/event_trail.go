package metadata

import (
	"context"
	"fmt"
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
		action == proto.ChangeAction_CHANGE_ACTION_LAYER_NOT_EXAMINED)
}

// recordOperation puts a command that has succeeded on the trail, if it is one that changes no tag or manifest.
func (c *commandTx) recordOperation(collected []collectedRecord) error {
	record := func(action proto.ChangeAction, subject string) error {
		return c.recordChange(&proto.Change{Action: action, Subject: subject, Details: c.command.GetDetails(), Project: c.about})
	}
	switch body := c.command.GetBody().(type) {
	case *proto.Command_PutPolicy:
		return record(proto.ChangeAction_CHANGE_ACTION_POLICY_CHANGED, fmt.Sprint("revision ", body.PutPolicy.GetPreviousRevision()+1))
	case *proto.Command_PutSettings:
		return record(proto.ChangeAction_CHANGE_ACTION_SETTINGS_CHANGED, changedSettings(body.PutSettings.GetPrevious(), body.PutSettings.GetSettings()))
	case *proto.Command_PutAccount:
		return record(proto.ChangeAction_CHANGE_ACTION_ACCOUNT_CHANGED, body.PutAccount.GetAccount().GetName())
	case *proto.Command_DeleteAccount:
		return record(proto.ChangeAction_CHANGE_ACTION_ACCOUNT_DELETED, body.DeleteAccount.GetName())
	case *proto.Command_PutProject:
		return record(proto.ChangeAction_CHANGE_ACTION_PROJECT_CHANGED, body.PutProject.GetProject().GetName())
	case *proto.Command_DeleteProject:
		return record(proto.ChangeAction_CHANGE_ACTION_PROJECT_DELETED, body.DeleteProject.GetName())
	case *proto.Command_PutSigner:
		return record(proto.ChangeAction_CHANGE_ACTION_SIGNER_CHANGED, body.PutSigner.GetSigner().GetName())
	case *proto.Command_DeleteSigner:
		return record(proto.ChangeAction_CHANGE_ACTION_SIGNER_DELETED, body.DeleteSigner.GetName())
	case *proto.Command_PutUpstream:
		return record(proto.ChangeAction_CHANGE_ACTION_UPSTREAM_CHANGED, body.PutUpstream.GetUpstream().GetName())
	case *proto.Command_DeleteUpstream:
		return record(proto.ChangeAction_CHANGE_ACTION_UPSTREAM_DELETED, body.DeleteUpstream.GetName())
	case *proto.Command_SetNodeState:
		var node proto.Node
		if _, err := c.record(bucketNodes, keyOf(body.SetNodeState.GetId()), &node); err != nil {
			return err
		}
		return record(proto.ChangeAction_CHANGE_ACTION_NODE_CHANGED, node.GetName())
	case *proto.Command_ActivateFeed:
		return record(proto.ChangeAction_CHANGE_ACTION_ADVISORIES_CHANGED, body.ActivateFeed.GetFeed().GetDigest())
	case *proto.Command_PutEdgeGroup:
		return record(proto.ChangeAction_CHANGE_ACTION_EDGES_CHANGED, body.PutEdgeGroup.GetGroup().GetName())
	case *proto.Command_DeleteEdgeGroup:
		return record(proto.ChangeAction_CHANGE_ACTION_EDGES_DELETED, body.DeleteEdgeGroup.GetName())
	case *proto.Command_PutMirror:
		return record(proto.ChangeAction_CHANGE_ACTION_MIRROR_CHANGED, body.PutMirror.GetMirror().GetName())
	case *proto.Command_DeleteMirror:
		return record(proto.ChangeAction_CHANGE_ACTION_MIRROR_DELETED, body.DeleteMirror.GetName())
	case *proto.Command_PutWebhook:
		return record(proto.ChangeAction_CHANGE_ACTION_WEBHOOK_CHANGED, body.PutWebhook.GetWebhook().GetName())
	case *proto.Command_DeleteWebhook:
		return record(proto.ChangeAction_CHANGE_ACTION_WEBHOOK_DELETED, body.DeleteWebhook.GetName())
	case *proto.Command_UnlinkBlob:
		return c.recordChange(&proto.Change{
			Action: proto.ChangeAction_CHANGE_ACTION_BLOB_DELETED, Repository: body.UnlinkBlob.GetRepository(), OldDigest: body.UnlinkBlob.GetDigest(),
		})
	}
	if size := blobBytes(collected); size > 0 {
		return c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_COLLECTED, Bytes: size})
	}
	return nil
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
	note("repair", old.GetRepairBytesPerSecond() != next.GetRepairBytesPerSecond() || old.GetRepairConcurrency() != next.GetRepairConcurrency())
	note("advisories.source", old.GetAdvisoriesSource() != next.GetAdvisoriesSource())
	note("advisories.ecosystems", !slices.Equal(old.GetAdvisoriesEcosystems(), next.GetAdvisoriesEcosystems()))
	note("advisories.every", old.GetAdvisoriesEveryMs() != next.GetAdvisoriesEveryMs())
	note("advisories.max-age", old.GetAdvisoriesMaxAgeMs() != next.GetAdvisoriesMaxAgeMs())
	note("rebalance", old.GetRebalancePaused() != next.GetRebalancePaused())
	note("reencode", old.GetReencode() != next.GetReencode())
	note("upgrade", old.GetUpgradeHeld() != next.GetUpgradeHeld())
	note("restore", !pb.Equal(old.GetRestore(), next.GetRestore()))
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

// Trail returns changes, newest first; fewer than the limit are the last. Errors: ErrLevel, ErrUnavailable.
func (s *Store) Trail(ctx context.Context, query TrailQuery) ([]RecordedChange, error) {
	named := namedChanges{
		repository: query.Repository, tag: query.Tag, account: query.Account, project: query.Project, before: query.Before, limit: pageLimit(query.Limit),
		ends: func(c RecordedChange) bool { return c.GetTimeUnixMs() < query.Since.UnixMilli() },
	}
	err := s.readNamed(ctx, atLevel(historyLevel, func(v view) error {
		named.view = v
		return named.read()
	}))
	return named.found, err
}

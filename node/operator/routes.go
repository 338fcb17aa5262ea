package operator

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/node/space"
	"github.com/atollregistry/atoll/node/verify"
)

// The routes about the cluster. Their names end in Op, since the functions that call them have the plain ones.
var (
	LoadAdvisoriesOp = api.Op[api.Body[vulnerabilities.Load], Task]{ID: "loadAdvisories", Method: "POST", Path: "/advisories",
		Needs: api.NeedsOperate, On: api.InHandler("source"), Audit: "advisories load", OwnAudit: true,
		Summary: "Start to load a feed of advisories, and to activate it. This is a task of the node that answers."}
	GetStatusOp = api.Op[Quickly, Status]{ID: "getStatus", Method: "GET", Path: "/status", Needs: api.NeedsOperate,
		Summary: "The cluster's health: what is wrong, and what to do."}
	CollectOp = api.Op[CollectInput, Collection]{ID: "collect", Method: "POST", Path: "/collect", Needs: api.NeedsOperate,
		Audit: "collect", OwnAudit: true, Summary: "Drop what nothing refers to, or tell what would go."}
	GetDrainOp = api.Op[AboutNode, Drain]{ID: "getDrain", Method: "GET", Path: "/drain", Needs: api.NeedsOperate,
		Summary: "The progress of a node's drain."}
	DrainOp = api.Op[DrainInput, Drain]{ID: "drain", Method: "POST", Path: "/drain", Needs: api.NeedsOperate,
		Audit: "node drain", OwnAudit: true, Summary: "Drain a node, or cancel its drain."}
	RemoveNodeOp = api.Op[RemoveNodeInput, Removal]{ID: "removeNode", Method: "POST", Path: "/remove", Needs: api.NeedsOperate,
		Audit: "node remove", OwnAudit: true, Summary: "Take a node out of the cluster for good."}
	GetRepairOp = api.Op[api.None, Repair]{ID: "getRepair", Method: "GET", Path: "/repair", Needs: api.NeedsOperate,
		Summary: "What repair has to do, is doing, and may do."}
	ChangeRepairOp = api.Op[ChangeRepairInput, Repair]{ID: "changeRepair", Method: "POST", Path: "/repair", Needs: api.NeedsOperate,
		Audit: "repair change", OwnAudit: true, Summary: "Change how fast repair works, and what it does. What is not given stays."}
	MeasureLinksOp = api.Op[api.None, []Link]{ID: "measureLinks", Method: "POST", Path: "/links", Needs: api.NeedsOperate,
		Audit: api.NoAudit, Summary: "Measure the network between all nodes, in both directions."}
	GetScrubOp = api.Op[api.None, []Scrub]{ID: "getScrub", Method: "GET", Path: "/scrub", Needs: api.NeedsOperate,
		Summary: "The progress of the scrub, which checks shards for corruption."}
	ScrubOp = api.Op[api.None, []Scrub]{ID: "scrub", Method: "POST", Path: "/scrub", Needs: api.NeedsOperate, Audit: "scrub", OwnAudit: true,
		Summary: "Start a scrub on all nodes now."}
	ListJoinTokensOp = api.Op[api.None, []JoinTokenInfo]{ID: "listJoinTokens", Method: "GET", Path: "/tokens", Needs: api.NeedsOperate,
		Summary: "Join tokens, the newest first."}
	CreateJoinTokenOp = api.Op[CreateJoinTokenInput, JoinToken]{ID: "createJoinToken", Method: "POST", Path: "/tokens",
		Needs: api.NeedsOperate, Audit: "token create", OwnAudit: true,
		Summary: "Make a join token, by which nodes join the cluster. It is shown once."}
	RevokeJoinTokenOp = api.Op[RevokeJoinTokenInput, api.None]{ID: "revokeJoinToken", Method: "DELETE", Path: "/tokens/{id}",
		Needs: api.NeedsOperate, Audit: "token revoke", OwnAudit: true, Summary: "End a join token. Nodes that it has let in stay."}
	GetAuthorityOp = api.Op[api.None, AuthorityStatus]{ID: "getAuthority", Method: "GET", Path: "/ca", Needs: api.NeedsOperate,
		Summary: "The CA that signs the nodes' certificates."}
	RotateAuthorityOp = api.Op[api.None, AuthorityStatus]{ID: "rotateAuthority", Method: "POST", Path: "/ca/rotate", Needs: api.NeedsOperate,
		Audit: "ca rotate", OwnAudit: true, Summary: "Start to replace the cluster's CA."}
	RotateKeysOp = api.Op[api.None, KeysRotated]{ID: "rotateKeys", Method: "POST", Path: "/keys/rotate", Needs: api.NeedsOperate,
		Audit: "keys rotate", OwnAudit: true, Summary: "Change the keys of tokens and redirects. Everybody has to log in again."}
	GetUpgradeOp = api.Op[api.None, Upgrade]{ID: "getUpgrade", Method: "GET", Path: "/upgrade", Needs: api.NeedsOperate,
		Summary: "The progress of an upgrade."}
	HoldUpgradeOp = api.Op[api.None, Upgrade]{ID: "holdUpgrade", Method: "POST", Path: "/upgrade/hold", Needs: api.NeedsOperate,
		Audit: "upgrade hold", OwnAudit: true, Summary: "Hold the upgrade at the current level, so that a downgrade stays possible."}
	ResumeUpgradeOp = api.Op[api.None, Upgrade]{ID: "resumeUpgrade", Method: "POST", Path: "/upgrade/resume", Needs: api.NeedsOperate,
		Audit: "upgrade resume", OwnAudit: true, Summary: "End a hold."}
	FinishUpgradeOp = api.Op[api.None, Upgrade]{ID: "finishUpgrade", Method: "POST", Path: "/upgrade/finish", Needs: api.NeedsOperate,
		Audit: "upgrade finish", OwnAudit: true, Summary: "Begin the newest level that all nodes know, now."}
	CheckStopOp = api.Op[CheckStopInput, StopCheck]{ID: "checkStop", Method: "POST", Path: "/upgrade/check", Needs: api.NeedsOperate,
		Audit: api.NoAudit, Summary: "Whether a node may be stopped now. If it may and leads, it hands leadership over."}
	ContinueOp = api.Op[ContinueInput, Continuation]{ID: "continue", Method: "POST", Path: "/continue", Needs: api.NeedsOperate,
		Audit: "continue", OwnAudit: true, Summary: "Let nodes that were rolled back elect a leader without voters that are gone for good."}
	RunRetentionOp = api.Op[RunRetentionInput, Task]{ID: "runRetention", Method: "POST", Path: "/retention/run", Needs: api.NeedsOperate,
		On: api.Unrestricted("repository"), Audit: "task start", OwnAudit: true,
		Summary: "Start to delete what the retention plan lists, without waiting for retention.notice. This is a task of the node that " +
			"answers."}
	CollectNowOp = api.Op[CollectNowInput, Freed]{ID: "collectNow", Method: "POST", Path: "/collect/now", Needs: api.NeedsOperate,
		Audit: "collect", OwnAudit: true, Summary: "Free the space of unreferenced data, without waiting for collect.grace."}
	ListSettingsOp = api.Op[api.None, api.List[space.Setting]]{ID: "listSettings", Method: "GET", Path: "/settings", Needs: api.NeedsOperate,
		Summary: "The cluster's settings of collection, retention and usage."}
	SetSettingOp = api.Op[SetSettingInput, space.Setting]{ID: "setSetting", Method: "PUT", Path: "/settings/{name}", Needs: api.NeedsOperate,
		Audit: "settings change", Summary: "Change a setting on all nodes."}
	UnsetSettingOp = api.Op[OfSetting, space.Setting]{ID: "unsetSetting", Method: "DELETE", Path: "/settings/{name}",
		Needs: api.NeedsOperate, Audit: "settings change",
		Summary: "Unset a cluster setting, so that each node's own configuration applies again."}
	VerifyOp = api.Op[VerifyInput, Task]{ID: "verify", Method: "POST", Path: "/tasks/verify", Needs: api.NeedsOperate,
		Audit: "task start", OwnAudit: true,
		Summary: "Start to read every blob and manifest, and compare it with its digest. This is a task of the node that answers."}
	RefillOp = api.Op[RefillInput, Task]{ID: "refill", Method: "POST", Path: "/tasks/refill", Needs: api.NeedsOperate,
		Audit: "task start", OwnAudit: true,
		Summary: "Start to try all sources for the blobs that are lost. This is a task of the node that answers, and its faults are those that stay lost."}
	ListTasksOp = api.Op[api.Page, api.List[Task]]{ID: "listTasks", Method: "GET", Path: "/tasks", Needs: api.NeedsOperate,
		Summary: "Background tasks that nodes run for operators, the newest first. Tasks that have ended are listed for a week."}
	GetTaskOp = api.Op[OfTask, Task]{ID: "getTask", Method: "GET", Path: "/tasks/{id}", Needs: api.NeedsOperate,
		Summary: "A task's progress, or its result."}
	ListTaskFaultsOp = api.Op[ListTaskFaultsInput, api.List[verify.VerifyFault]]{ID: "listTaskFaults", Method: "GET",
		Path: "/tasks/{id}/faults", Needs: api.NeedsOperate, Summary: "What a task has found to be wrong, in that order."}
	EndTaskOp = api.Op[OfTask, api.None]{ID: "endTask", Method: "DELETE", Path: "/tasks/{id}", Needs: api.NeedsOperate,
		Audit: "task end", OwnAudit: true, Summary: "End a task."}
)

// CollectInput is the input of CollectOp.
type CollectInput struct {
	Quickly
	DryRun bool `query:"dry-run" doc:"Only tell."`
}

// DrainInput is the input of DrainOp.
type DrainInput struct {
	Node   string `query:"node" required:"true" doc:"The node's name."`
	Cancel bool   `query:"cancel" doc:"End the drain."`
}

// RemoveNodeInput is the input of RemoveNodeOp.
type RemoveNodeInput struct {
	Node  string `query:"node" required:"true" doc:"The node's name."`
	Force bool   `query:"force" doc:"Give up what only this node has."`
}

// ChangeRepairInput is the input of ChangeRepairOp.
type ChangeRepairInput struct {
	BytesPerSecond  string `query:"bytes-per-second" doc:"What each node may rebuild or move at most; 0 for no bound, auto for what clients leave."`
	Concurrency     string `query:"concurrency" doc:"How many extents each node works on at once."`
	RebalancePaused string `query:"rebalance-paused" enum:"true,false" doc:"Move no shards for the sake of balance, and give no blob a better layout."`
	Reencode        string `query:"reencode" enum:"true,false" doc:"Give all blobs the layout that new ones get, even while rebalancing is paused."`
}

// CreateJoinTokenInput is the input of CreateJoinTokenOp.
type CreateJoinTokenInput struct {
	TTL         string `query:"ttl" default:"24h" doc:"How long it counts."`
	Uses        string `query:"uses" default:"1" doc:"How many nodes it lets in."`
	Member      string `query:"member" doc:"The one member that it lets back in."`
	Description string `query:"description" doc:"For people."`
}

// RevokeJoinTokenInput is the input of RevokeJoinTokenOp.
type RevokeJoinTokenInput struct {
	ID string `path:"id"`
}

// CheckStopInput is the input of CheckStopOp.
type CheckStopInput struct {
	Node string `query:"node" doc:"The node's name; none for the node that answers."`
}

// ContinueInput is the input of ContinueOp.
type ContinueInput struct {
	Without []string `query:"without" required:"true" doc:"The names of all voters that don't answer, with commas between them."`
}

// RunRetentionInput is the input of RunRetentionOp.
type RunRetentionInput struct {
	Repository string `query:"repository" maxLength:"255" doc:"A repository, or a pattern like ci/**."`
	Forever    bool   `query:"forever" doc:"Keep none of it in history, and give its space back at once."`
}

// CollectNowInput is the input of CollectNowOp.
type CollectNowInput struct {
	Spare  string `query:"spare" default:"1h" doc:"Spare what was pushed, mounted or confirmed by HEAD within this time."`
	DryRun bool   `query:"dry-run" doc:"Only tell."`
}

// SetSettingInput is the input of SetSettingOp.
type SetSettingInput struct {
	Name  string `path:"name" maxLength:"64" doc:"The setting's name." example:"retention.history"`
	Value string `query:"value" required:"true" maxLength:"8192"`
}

// VerifyInput is the input of VerifyOp.
type VerifyInput struct {
	Rate uint64 `query:"rate" doc:"How many bytes a second it reads at most; 0 for no limit."`
}

// RefillInput is the input of RefillOp.
type RefillInput struct {
	From string `query:"from" maxLength:"4096" doc:"An old folder on the node's machine to search first. Only the node's socket takes it."`
}

// ListTaskFaultsInput is the input of ListTaskFaultsOp.
type ListTaskFaultsInput struct {
	ID string `path:"id" doc:"The task's id."`
	api.Page
}

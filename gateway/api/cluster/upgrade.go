package cluster

import "github.com/atollregistry/atoll/gateway/api"

// The routes about upgrades.
var (
	GetUpgrade = api.Op[api.None, Upgrade]{
		ID: "getUpgrade", Method: "GET", Path: "/upgrade",
		Needs:   api.NeedsOperate,
		Summary: "The progress of an upgrade.",
	}
	HoldUpgrade = api.Op[api.None, Upgrade]{
		ID: "holdUpgrade", Method: "POST", Path: "/upgrade/hold",
		Needs: api.NeedsOperate, Audit: "upgrade hold", OwnAudit: true,
		Summary: "Hold the upgrade at the current level, so that a downgrade stays possible.",
	}
	ResumeUpgrade = api.Op[api.None, Upgrade]{
		ID: "resumeUpgrade", Method: "POST", Path: "/upgrade/resume",
		Needs: api.NeedsOperate, Audit: "upgrade resume", OwnAudit: true,
		Summary: "End a hold.",
	}
	FinishUpgrade = api.Op[api.None, Upgrade]{
		ID: "finishUpgrade", Method: "POST", Path: "/upgrade/finish",
		Needs: api.NeedsOperate, Audit: "upgrade finish", OwnAudit: true,
		Summary: "Begin the newest level that all nodes know, now.",
	}
	CheckStop = api.Op[CheckStopInput, StopCheck]{
		ID: "checkStop", Method: "POST", Path: "/upgrade/check",
		Needs: api.NeedsOperate, Audit: api.NoAudit,
		Summary: "Whether a node may be stopped now. If it may and leads, it hands leadership over.",
	}
)

// Upgrade is the progress of an upgrade.
type Upgrade struct {
	// Level is the cluster's, Next the following one; 0 if no node knows it.
	Level uint32 `json:"level"`
	Next  uint32 `json:"next"`
	// Held says that an operator holds the next level back.
	Held bool `json:"held"`
	// Waiting says what the next level waits for, and what to do about it.
	Waiting []string      `json:"waiting"`
	Nodes   []UpgradeNode `json:"nodes"`
}

// UpgradeNode says what a node runs.
type UpgradeNode struct {
	// ID is the node's name.
	ID string `json:"id"`
	// Release is "unknown" for the first release, which does not report it, and empty if the node was never heard from.
	Release string `json:"release"`
	// Levels are those that the node knows.
	Levels []uint32 `json:"levels"`
	// Away says that the node does not answer: the other fields are from its last answer.
	Away bool `json:"away,omitempty"`
}

// CheckStopInput is the input of CheckStop.
type CheckStopInput struct {
	Node string `query:"node" doc:"The node's name; none for the node that answers."`
}

// StopCheck says whether a node can be stopped now without clients noticing.
type StopCheck struct {
	// Node is the name of the node that was asked.
	Node string `json:"node"`
	// Ready says that it can be stopped; Reasons why not.
	Ready   bool     `json:"ready"`
	Reasons []string `json:"reasons"`
	// OthersRead says how long ago the scrub has read the shards of the other nodes.
	OthersRead string `json:"others_read,omitempty"`
}

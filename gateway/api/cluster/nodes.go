package cluster

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about single nodes.
var (
	GetDrain = api.Op[AboutNode, Drain]{
		ID: "getDrain", Method: "GET", Path: "/drain",
		Needs:   api.NeedsOperate,
		Summary: "The progress of a node's drain.",
	}
	DrainNode = api.Op[DrainInput, Drain]{
		ID: "drain", Method: "POST", Path: "/drain",
		Needs: api.NeedsOperate, Audit: "node drain", OwnAudit: true,
		Summary: "Drain a node, or cancel its drain.",
	}
	RemoveNode = api.Op[RemoveNodeInput, Removal]{
		ID: "removeNode", Method: "POST", Path: "/remove",
		Needs: api.NeedsOperate, Audit: "node remove", OwnAudit: true,
		Summary: "Take a node out of the cluster for good.",
	}
	BeginMaintenance = api.Op[BeginMaintenanceInput, Maintenance]{
		ID: "beginMaintenance", Method: "PUT", Path: "/maintenance",
		Needs: api.NeedsOperate, Audit: "node maintenance",
		Summary: "Hold off repair and alerts for a node, and move its leadership and floating addresses to others.",
	}
	EndMaintenance = api.Op[AboutNode, Maintenance]{
		ID: "endMaintenance", Method: "DELETE", Path: "/maintenance",
		Needs: api.NeedsOperate, Audit: "node maintenance",
		Summary: "End a node's maintenance before its time.",
	}
	Continue = api.Op[ContinueInput, Continuation]{
		ID: "continue", Method: "POST", Path: "/continue",
		Needs: api.NeedsOperate, Audit: "continue", OwnAudit: true,
		Summary: "Let nodes that were rolled back elect a leader without voters that are gone for good.",
	}
)

// AboutNode has a request name a node. huma fills what is embedded only if it is exported.
type AboutNode struct {
	Node string `query:"node" required:"true" doc:"The node's name."`
}

// DrainInput is the input of DrainNode.
type DrainInput struct {
	Node   string `query:"node" required:"true" doc:"The node's name."`
	Cancel bool   `query:"cancel" doc:"End the drain."`
}

// Drain is the progress of moving all shards off a node.
type Drain struct {
	// Node is the node's name.
	Node string `json:"node"`
	// Draining says that the node gives its shards away and takes no new ones.
	Draining bool `json:"draining"`
	// Shards and Bytes are what it still holds.
	Shards uint64 `json:"shards"`
	Bytes  uint64 `json:"bytes"`
	// Waiting says why some shards can't be moved now, and what to do; empty if nothing holds them up.
	Waiting string `json:"waiting,omitempty"`
	// Warning says what the cluster no longer survives without the node. Only the start of a drain reports that. After
	// a request to cancel, it says that there was no drain.
	Warning string `json:"warning,omitempty"`
	// Without says what the cluster would no longer survive once the node is removed; empty if nothing changes.
	Without string `json:"without,omitempty"`
	// OthersRead says how long ago the scrub has read the shards of the other nodes.
	OthersRead string `json:"others_read,omitempty"`
}

// RemoveNodeInput is the input of RemoveNode.
type RemoveNodeInput struct {
	Node  string `query:"node" required:"true" doc:"The node's name."`
	Force bool   `query:"force" doc:"Give up what only this node has."`
}

// Removal is the result of a request to remove a node.
type Removal struct {
	// Node is the node's name.
	Node string `json:"node"`
	// Removed says that the node is no longer a member, for good; Refusal why it still is.
	Removed bool   `json:"removed"`
	Refusal string `json:"refusal,omitempty"`
	// Waits describes the repair of a dead node's shards, while that is all that keeps the node. Ask again then.
	Waits *Drain `json:"waits,omitempty"`
	// Warnings say what else the cluster gives up with the node.
	Warnings []string `json:"warnings,omitempty"`
	// Blobs and Uploads count the blobs and uploads in progress that are unreadable without
	// the node, and Lost lists the first of the blobs.
	Blobs   uint64     `json:"blobs"`
	Uploads uint64     `json:"uploads"`
	Lost    []LostBlob `json:"lost,omitempty"`
}

// LostBlob is a blob that is lost with the node.
type LostBlob struct {
	Digest string `json:"digest"`
	// Bytes is its size.
	Bytes uint64 `json:"bytes"`
	// Repositories are the first ten that have the blob.
	Repositories []string `json:"repositories"`
	// Images are the first that need it.
	Images []string `json:"images,omitempty"`
}

// BeginMaintenanceInput is the input of BeginMaintenance.
type BeginMaintenanceInput struct {
	Node  string `query:"node" required:"true" doc:"The node's name."`
	For   string `query:"for" required:"true" maxLength:"32" doc:"How long it lasts from now on, 7d at most." example:"4h"`
	Force bool   `query:"force" doc:"Begin even if the other nodes can't do without it."`
}

// Maintenance is the state of a node's maintenance.
type Maintenance struct {
	// Node is the node's name.
	Node string `json:"node"`
	// Until is when the maintenance ends; nil if there is none.
	Until *time.Time `json:"until,omitempty"`
	// Objections say why it should not be stopped.
	Objections []string `json:"objections,omitempty"`
	// Warning says that there was no maintenance to end.
	Warning string `json:"warning,omitempty"`
	// OthersRead says how long ago the scrub has read the shards of the other nodes.
	OthersRead string `json:"others_read,omitempty"`
}

// ContinueInput is the input of Continue.
type ContinueInput struct {
	Without []string `query:"without" required:"true" doc:"The names of all voters that don't answer, with commas between them."`
}

// Continuation is the result of letting nodes that were rolled back vote.
type Continuation struct {
	// Without are the names of the voters that the cluster no longer waits for.
	Without []string `json:"without"`
	// RolledBack are those of the nodes that have waited.
	RolledBack []string `json:"rolled_back"`
}

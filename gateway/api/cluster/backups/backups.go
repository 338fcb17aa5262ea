// Package backups declares the routes by which an operator has the nodes make their scheduled backup now, and watches
// or abandons a restore.
package backups

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// NodeBackups is how the scheduled backups of one node are.
type NodeBackups struct {
	Node    string     `json:"node"`
	Error   string     `json:"error,omitempty" doc:"Why the node could not be asked. Then nothing else is known."`
	Place   string     `json:"place,omitempty" doc:"Its setting backup.to."`
	Last    *time.Time `json:"last,omitempty" doc:"The moment that the last good backup there shows."`
	Pending bool       `json:"pending,omitempty" doc:"It was asked for a backup, and has not finished yet."`
	Fault   string     `json:"fault,omitempty" doc:"Why its last attempt has failed."`
}

// The routes about scheduled backups. Their answers leave out the nodes that are known to make none.
var (
	ListBackups = api.Op[api.None, []NodeBackups]{ID: "listBackups", Method: "GET", Path: "/backups", Needs: api.NeedsOperate,
		Summary: "How each node's scheduled backups are."}
	BackUpNow = api.Op[api.None, []NodeBackups]{ID: "backUpNow", Method: "POST", Path: "/backups", Needs: api.NeedsOperate,
		Audit: "backup now", Summary: "Have the nodes begin their scheduled backup now. It answers with how the backups were before."}
)

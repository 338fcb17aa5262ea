package backups

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about restores.
var (
	GetRestore = api.Op[api.None, RestoreState]{
		ID: "getRestore", Method: "GET", Path: "/restore",
		Needs:   api.NeedsOperate,
		Summary: "The last restore of a backup into the cluster.",
	}
	AbandonRestore = api.Op[api.None, RestoreState]{
		ID: "abandonRestore", Method: "POST", Path: "/restore/abandon",
		Needs: api.NeedsOperate, Audit: "restore abandon",
		Summary: "End an unfinished restore, and keep what it has restored.",
	}
)

// RestoreState describes the last restore of a backup into the cluster.
type RestoreState struct {
	Unfinished bool       `json:"unfinished" doc:"It is running, was interrupted or has left something out, and nobody has abandoned it."`
	Cluster    string     `json:"cluster,omitempty" doc:"The id of the cluster that was backed up. There is none if nothing was ever restored."`
	LogIndex   uint64     `json:"log_index,omitempty" doc:"The backup's log index, which is in the name of its metadata file."`
	Began      *time.Time `json:"began,omitempty"`
}

package access

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
)

// RestoreNote tells the cluster which backup is being restored into it, and whether that is complete.
type RestoreNote struct {
	Cluster  string `json:"cluster"`
	LogIndex uint64 `json:"log_index"`
	Complete bool   `json:"complete"`
}

// NoteRestore records a restore in the cluster's settings.
func (o *Access) NoteRestore(ctx context.Context, note RestoreNote) error {
	return o.Store.NoteRestore(ctx, note.Cluster, note.LogIndex, note.Complete)
}

// restoreState needs no quorum.
func (o *Access) restoreState() backups.RestoreState {
	last := o.Store.LocalSettings().GetRestore()
	state := backups.RestoreState{
		Unfinished: o.Store.UnfinishedRestore() != nil, Cluster: last.GetClusterId(), LogIndex: last.GetLogIndex(),
	}
	state.Began = api.OptionalTime(last.GetBeganUnixMs())
	return state
}

// RestoreProblem describes an unfinished restore for the status; empty if there is none.
func (o *Access) RestoreProblem() string {
	state := o.restoreState()
	if !state.Unfinished {
		return ""
	}
	if state.LogIndex == 0 {
		return "the primary was promoted before its first copy had ended, so images may be missing, the default upstream answers only for names " +
			"with its prefix, and new garbage stays: run 'atoll standby rescue' at the old site if it returns, and then 'atoll cluster restore abandon' at the primary"
	}
	return fmt.Sprintf("the restore of cluster %s at log index %d, begun at %s UTC, is unfinished, so images may be missing, their tags can't be pushed, the default upstream answers "+
		"only for names with its prefix, and new garbage stays: unless it is still running, continue it with 'atoll cluster restore --resume --from BACKUP', "+
		"or do without the rest with 'atoll cluster restore abandon'", state.Cluster, state.LogIndex, state.Began.Format(time.DateTime))
}

func (o *Access) abandonRestore(ctx context.Context, _ *struct{}) (backups.RestoreState, error) {
	err := o.Store.AbandonRestore(ctx)
	api.Record(ctx, "cluster", "", err)
	return o.restoreState(), err
}

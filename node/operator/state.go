package operator

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	atoll "github.com/atollregistry/atoll/proto"
)

// StateSlicesType is the media type of a state that is sent without a copy on the node's disk. A node of 0.7.0 sends
// it only to clients that ask for it by Accept.
const StateSlicesType = "application/vnd.atoll.state-slices"

// serveBackup sends the current state, with everything acknowledged before the request.
// It contains all keys of the cluster, so each download goes to the audit log.
func (o *Operations) serveBackup(w http.ResponseWriter, r *http.Request) {
	if err := o.Store.CatchUp(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	logIndex, _ := o.Machine.Applied()
	o.RecordChange(r.Context(), "backup", "state", fmt.Sprintf("up to log index %d, handed out", logIndex), nil)
	w.Header().Set("Content-Type", StateSlicesType)
	if err := o.Machine.SendState(r.Context(), w); err != nil { // The client misses the last slice.
		o.Log.Warn().Err(err).Msg("a backup did not get the whole state")
	}
}

// backupsOf returns what the nodes that answer report of their scheduled backups, and which of them keep these beside their data.
func backupsOf(
	nodes []assessedNode, heartbeats map[string]*atoll.HeartbeatResponse,
) (backups []cluster.BackupStatus, beside []string) {
	type view struct {
		folder, fault string
		last          int64
	}
	places := map[view]int{}
	for _, n := range nodes {
		r := heartbeats[n.ID].GetBackup()
		if r == nil || n.isAway() {
			continue
		}
		seen := view{r.Folder, r.Fault, r.LastUnixMs}
		if _, known := places[seen]; !known {
			places[seen] = len(backups)
			backups = append(backups, cluster.BackupStatus{
				Folder: r.Folder, Last: api.OptionalTime(r.LastUnixMs), Bytes: r.Bytes, Kept: r.Kept,
				Next: api.OptionalTime(r.NextUnixMs), Fault: r.Fault,
			})
		}
		b := &backups[places[seen]]
		b.Nodes, b.Running, b.Overdue = append(b.Nodes, n.ID), b.Running || r.Running, b.Overdue || r.Overdue
		b.Unencrypted = b.Unencrypted || r.Unencrypted
		if r.BesideData {
			beside = append(beside, n.ID)
		}
	}
	return backups, beside
}

// BackupProblems returns what the status says about scheduled backups.
func (o *Operations) BackupProblems() (problems, notes []string) {
	backups, beside := backupsOf(o.nodeStatuses(), o.heartbeats())
	for _, b := range backups {
		switch nodes := strings.Join(b.Nodes, ", "); {
		case b.Fault != "":
			problems = append(problems, fmt.Sprintf("backups to %s fail on %s: %s", b.Folder, nodes, b.Fault))
		case b.Overdue:
			problems = append(problems, fmt.Sprintf("%s on %s has had no good backup for twice backup.every: "+
				"check whether its disk or server hangs, or is too slow for that", b.Folder, nodes))
		}
	}
	if i := slices.IndexFunc(backups, func(b cluster.BackupStatus) bool { return b.Unencrypted }); i >= 0 {
		notes = append(notes, fmt.Sprintf("the backups in %s are not encrypted, so whoever reads them has all images, the password hashes and the passwords "+
			"for other servers: run 'atoll backup keygen', and set backup.key-file and a new backup.to", backups[i].Folder))
	}
	if len(beside) > 0 {
		notes = append(notes, fmt.Sprintf("on %s, backup.to is on the file system of the data, and would be lost with it: "+
			"mount another disk there", strings.Join(beside, ", ")))
	}
	return problems, notes
}

// Package operator has what an operator can do with a cluster, one operation a file. operations.go has what they share.
package operator

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/operator/task"
	"github.com/atollregistry/atoll/node/retention"
	atoll "github.com/atollregistry/atoll/proto"
)

// Operations are what an operator can do through one node. Those that change access or membership are logged with who asked
// (socket.Caller) and how they ended.
type Operations struct {
	access.Access
	Self    *atoll.Node
	Machine *metadata.Machine
	Replica *consensus.Replica
	Blobs   *blobstore.Store
	Peers   *peers.Watcher
	// Ready returns why this node can't serve tags and pushes; nil if it can.
	Ready func() error
	// Upgrades tracks the cluster's level and upgrades to the next.
	Upgrades *upgrade.Tracker
	// Problems, if set, returns the lines that the node's capabilities add to the status.
	Problems func(context.Context) (problems, notes []string, err error)
	// Space applies retention, and knows usage.
	Space *retention.Keeper
	// Tasks are this node's.
	Tasks *task.Tasks
	// Registry serves the registry's routes, with all rights.
	Registry http.Handler
	// Certificates provides the certificate that clients see; nil for plain HTTP.
	Certificates certificate.Certificates
	// ProxyNotes reports what is wrong with the proxies in front of this node.
	ProxyNotes *proxies.Notes
	// TracingNotes reports what is wrong with its collector.
	TracingNotes func() []string
	// Followed are the files that can be replaced while the node runs, by setting.
	Followed map[string]Follower
	// Warnings returns the faults in the configuration that the node tolerates.
	Warnings func() []error
	// ConfigFault is set while the configuration file, changed since the start, can't be used.
	ConfigFault *ConfigFault
	// CheckRestart returns why the node would not start with its files as they are now. It may be nil.
	CheckRestart func() error
	// Join is the setting: the addresses of the nodes that this one is meant to be with.
	Join []string
	// DownAfter is how long a node may be unreachable before its shards are rebuilt elsewhere.
	DownAfter time.Duration
	// AuditPulls says that pulls need the audit log too.
	AuditPulls bool
	// Logins are the directory and the issuers.
	Logins []LoginSource
	// MeasureLink measures the network from this node to the one with that id.
	MeasureLink func(ctx context.Context, id string) *atoll.MeasureLinkResponse
	// BackupFacts tells a backup by hand about the node's folders and its schedule. It may be nil.
	BackupFacts http.HandlerFunc
	// Counted are the last counts of what takes long to count; nil to count whenever somebody asks.
	Counted *Counts
	// Addresses describes the floating addresses; nil for none.
	Addresses func() ([]addresses.FloatingAddress, error)
}

// Status asks the other nodes, and gathers what this one knows then. It needs no quorum: operators need it most when
// there is none.
func (o *Operations) Status(ctx context.Context) (*cluster.Status, error) {
	return o.status(ctx, statusWait)
}

// statusWait is how long a status waits for the count of blobs: some minutes are enough for tens of millions.
const statusWait = 10 * time.Minute

// leastAskWait is how long a quick status waits for the nodes. A page gives up on the whole status after 3 s.
const leastAskWait = 2 * time.Second

// status is Status with as much patience for counts that take long. It asks the nodes all the same.
func (o *Operations) status(ctx context.Context, patience time.Duration) (*cluster.Status, error) {
	asking, cancel := context.WithTimeout(ctx, max(patience, leastAskWait))
	defer cancel()
	silent := o.Peers.FindSilent(asking)
	status := &assessment{
		Cluster: o.Store.ClusterID(), Node: o.Self.Name, Nodes: o.nodeStatuses(silent...),
		Standby: !o.Store.IsPrimary(),
	}
	if o.Store.IsFrozen() {
		status.Frozen = o.Store.LocalFreeze().GetReason()
	}
	stateIndex, stateHash := o.Machine.StateHash()
	status.StateIndex, status.StateHash = stateIndex, hex.EncodeToString(stateHash)
	usage, err := o.Store.ShardUsage()
	if err != nil {
		return nil, fmt.Errorf("count the nodes' shards: %w", err)
	}
	for i, n := range status.Nodes {
		status.Nodes[i].Shards, status.Nodes[i].ShardBytes = usage[n.UUID].GetShards(), usage[n.UUID].GetBytes()
	}
	status.Space = spaceOf(status.Nodes)
	o.describeRoom(status)
	in := situation{writes: o.Ready(), placement: o.Blobs.CheckPush(silent...), staleTags: o.Store.AvailableReads(), downAfter: o.DownAfter}
	if v := votesOf(status.Nodes); len(silent) > 0 && v.present < v.needed() { // Raft has not noticed yet.
		in.writes = cmp.Or(in.writes, ErrNoMajority)
	}
	in.unaudited = o.Trail.Audit != nil && o.Trail.Audit.Fault() != nil
	in.auditsPulls = o.AuditPulls
	in.onlyMaintenance = o.onlyMaintenance(status.Nodes)
	p, err := o.prospects(ctx, status.Nodes, votesOf(status.Nodes).hasQuorum(in.writes), patience)
	if err != nil {
		return nil, err
	}
	status.Redundancy = &cluster.Redundancy{
		Zones: p.protection.Zones, Factor: p.protection.Factor(), ZoneFactor: p.protection.ZoneFactor(),
	}
	if status.Blobs, err = o.lastBlobs(ctx, patience); err != nil {
		return nil, err
	}
	status.Unrecorded = unrecorded(o.heartbeats())
	if progress, _ := o.repairProgress(); progress != nil {
		status.Waiting, status.Space.MissingBytes = progress.Waiting, progress.MissingBytes
	}
	status.noteCertificates(o.Peers.Holdings())
	status.clockFaults = o.Peers.ClockFaults()
	status.noteUpgrade(o.Upgrades.CurrentPlan())
	status.judge(in)
	status.judgeSurvival(p)
	status.judgeZones(p)
	status.noteAlignment(p)
	status.judgeConvergence(p, o.Store.LocalSettings())
	status.noteRecovery(o.Store.Recoveries())
	status.noteAlone(o.Store.LocalNodes(), o.Join)
	status.noteUnequalSettings(o.heartbeats())
	status.noteStateFiles()
	if state := identity.RotationOf(o.Store.LocalAuthority()); state != identity.RotationSettled {
		status.Notes = append(status.Notes, fmt.Sprintf("the nodes' certificate authority is being rotated (%s): 'atoll cluster ca status' shows the progress", state))
	}
	status.Notes = slices.Concat(status.Notes, o.ProxyNotes.Texts(), o.TracingNotes(), o.SecretNotes())
	record, err := o.Store.RegistryCertificate()
	if err != nil {
		return nil, err
	}
	if problem := o.RestoreProblem(); problem != "" {
		status.worsen(cluster.HealthDegraded, seeRestore, "%s", problem)
	}
	status.Backups, _ = backupsOf(status.Nodes, o.heartbeats())
	if o.Addresses != nil {
		if status.Addresses, err = o.Addresses(); err != nil {
			return nil, err
		}
	}
	status.judgeConfig(o.ConfigFault)
	status.judgeOwn(o.Warnings(), o.Followed, o.Certificates, record)
	status.judgeLogins(o.Logins)
	status.judgeOthers(o.heartbeats())
	err = status.judgeCapabilities(ctx, o.Problems)
	status.conclude(in)
	status.adviseOnHalt(o.Store.ApplyReport())
	return status.answer(), err
}

// nodeStatuses describes the members, sorted by name, without what they hold.
func (o *Operations) nodeStatuses(silent ...string) []assessedNode {
	raft, nodes := o.Replica.Status(), []assessedNode{}
	faults := o.Peers.Links().Faults
	for _, member := range o.Peers.Members() {
		n := o.nodeStatus(member, raft, o.Peers.Reachable(member.Id) && !slices.Contains(silent, member.Id))
		n.losesPackets = n.isSilent() && faults[member.Id].GetKind() == atoll.LinkFault_KIND_LOSES_LARGE_PACKETS
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(x, y assessedNode) int { return strings.Compare(x.ID, y.ID) })
	addLinks(nodes, o.Peers.Reports())
	return nodes
}

// addLinks adds what the nodes report of each other.
func addLinks(nodes []assessedNode, reports map[string]peers.Report) {
	for i := range nodes {
		n, report := &nodes[i], reports[nodes[i].UUID]
		n.unready = report.StaysUnready()
		for _, other := range nodes {
			n.runs = n.runs || n.isSilent() && reports[other.UUID].Vouches(report)
			if report.IsCutFrom(reports[other.UUID]) {
				n.cutFrom = append(n.cutFrom, other.ID)
			}
		}
	}
}

func (o *Operations) nodeStatus(member *atoll.Node, raft consensus.Status, reachable bool) assessedNode {
	s := assessedNode{
		ID: member.Name, UUID: member.Id, Zone: member.Zone, Witness: member.Witness, LostWrites: api.OptionalTime(member.LostWritesUnixMs),
		Cluster: member.ClusterAddress, Registry: member.RegistryUrl, Redirect: member.RedirectUrl, Operations: member.OperationsAddress,
		Leader: member.Id == raft.LeaderID, CapacityBytes: member.CapacityBytes, LastContactMS: -1,
		State: StateOf(member, reachable), Draining: member.State == atoll.NodeState_NODE_STATE_DRAINING,
		SetAside: o.Peers.Health != nil && o.Peers.Health.IsSetAside(member.Id),
		Unserved: o.Peers.Unserved(member.Id),
		returned: reachable && member.Liveness == atoll.Liveness_LIVENESS_DOWN,
	}
	if o.Peers.InMaintenance(member) {
		s.MaintenanceUntil = api.OptionalTime(member.MaintenanceUntilUnixMs)
	}
	for _, m := range raft.Members {
		if m.ID == member.Id {
			s.Voter = m.Voter
		}
	}
	stats, age, ok := o.Peers.LastHeartbeat(member.Id)
	if member.Id == o.Self.Id {
		stats, age, ok, s.PID = o.Peers.OwnHeartbeat(), 0, true, os.Getpid()
	}
	if ok {
		s.LastContactMS, s.AppliedIndex, s.FreeBytes = age.Milliseconds(), stats.AppliedIndex, stats.FreeBytes
		s.CapacityBytes = cmp.Or(stats.CapacityBytes, s.CapacityBytes)
		s.StateFile = stateFileOf(stats.StateFile)
		s.filledByOthers = stats.LogDiskFull
		s.diskInDoubt = stats.DiskInDoubt || stats.HidesShards
		s.Release = cmp.Or(stats.Release, upgrade.UnknownRelease)
		s.SyncMicroseconds, s.RolledBack = stats.SyncUs, stats.RolledBack && reachable
		s.ProcessorWaitMicroseconds = stats.ProcessorWaitUs
		if s.RolledBack {
			s.Voter, s.suspended = false, s.Voter
		}
		for _, disk := range stats.Disks {
			s.Disks = append(s.Disks, cluster.DiskStatus{
				Folder: disk.Folder, State: peers.StateOf(disk), FreeBytes: disk.FreeBytes, CapacityBytes: disk.CapacityBytes, Fault: disk.Fault,
			})
		}
	}
	return s
}

// StateOf returns a node's state in one word. A node that the cluster records as down is
// down even if it answers this node: its shards are being rebuilt elsewhere.
func StateOf(member *atoll.Node, reachable bool) string {
	switch {
	case member.Liveness == atoll.Liveness_LIVENESS_DOWN:
		return cluster.StateDown
	case !reachable:
		return cluster.StateUnreachable
	case member.State == atoll.NodeState_NODE_STATE_DRAINING:
		return cluster.StateDraining
	default:
		return cluster.StateActive
	}
}

// noteUnequalSettings adds a note for each group of settings that should be the same on all nodes, and is not.
func (s *assessment) noteUnequalSettings(nodes map[string]*atoll.HeartbeatResponse) {
	s.noteUnequal(nodes, "the auth.* settings differ between nodes, and a client can choose", (*atoll.HeartbeatResponse).GetLoginRules)
	s.noteUnequal(nodes, "the collect.* settings differ between nodes, and the leader's apply", func(node *atoll.HeartbeatResponse) string {
		text := func(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }
		if c := node.Collect; c != nil {
			return fmt.Sprintf("grace %s, untagged %s, events %s, interval %s", text(c.GraceMs), text(c.UntaggedMs), text(c.EventsMs), text(c.IntervalMs))
		}
		return ""
	})
}

// noteUnequal leaves out witnesses, whose settings never apply.
func (s *assessment) noteUnequal(
	nodes map[string]*atoll.HeartbeatResponse, what string, describe func(*atoll.HeartbeatResponse) string,
) {
	by := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		witness := slices.ContainsFunc(s.Nodes, func(n assessedNode) bool { return n.ID == name && n.Witness })
		if settings := describe(nodes[name]); settings != "" && !witness {
			by[settings] = append(by[settings], name)
		}
	}
	if len(by) < 2 {
		return
	}
	var groups []string
	for _, settings := range slices.Sorted(maps.Keys(by)) {
		groups = append(groups, settings+" on "+strings.Join(by[settings], ", "))
	}
	s.Notes = append(s.Notes, fmt.Sprintf("%s: %s: set the same on all nodes", what, strings.Join(groups, "; ")))
}

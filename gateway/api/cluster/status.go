// Package cluster declares the routes by which operators watch and run the cluster: its status, nodes, repair, garbage,
// certificates, upgrades and settings. Their handlers are in node/operator.
package cluster

import (
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/gateway/api/trends"
)

// The routes about the cluster's health.
var (
	GetStatus = api.Op[Quickly, Status]{
		ID: "getStatus", Method: "GET", Path: "/status",
		Needs:   api.NeedsOperate,
		Summary: "The cluster's health: what is wrong, and what to do.",
	}
	MeasureLinks = api.Op[api.None, []Link]{
		ID: "measureLinks", Method: "POST", Path: "/links",
		Needs: api.NeedsOperate, Audit: api.NoAudit,
		Summary: "Measure the network between all nodes, in both directions.",
	}
)

// Quickly has a request answered without counts that take long.
type Quickly struct {
	Quick bool `query:"quick" doc:"Do not wait for counts that may take long, but give the last ones."`
}

// Health is the cluster's state in one word.
type Health string

const (
	// HealthOK: every node answers, clients can connect, and all blobs have all their shards, apart from nodes in
	// maintenance.
	HealthOK Health = "ok"
	// HealthDegraded: all blobs can be read, but nodes, shards or space are missing.
	HealthDegraded Health = "degraded"
	// HealthReadOnly: there is no quorum. Blobs and manifests can still be pulled by digest; tags only with reads:
	// available.
	HealthReadOnly Health = "read-only"
	// HealthLosing: some blobs can't be read, whether they are gone or only out of reach.
	HealthLosing Health = "losing"
)

// States of a node, in one word.
const (
	StateActive      = "active"
	StateUnreachable = "unreachable"
	StateDown        = "down"
	StateDraining    = "draining"
)

// Status is what one node knows of its cluster. Its JSON is part of the command line's
// interface.
type Status struct {
	// Frozen is the reason for which an operator has stopped all changes of images; empty if none has.
	Frozen string `json:"frozen,omitempty"`
	// Standby says that the cluster refuses pushes, since another site is the primary.
	Standby bool   `json:"standby,omitempty"`
	Health  Health `json:"health"`
	// Condition is the word for people, which tells more cases apart than Health: ok, degraded, electing, read-only,
	// partly-available, unavailable, losing (only if data is gone) or needs-rescue. Later releases may add words.
	Condition string `json:"condition,omitempty"`
	// Summary says in a sentence what works, what doesn't, and whether data is gone. Works says it for programs.
	Summary string `json:"summary,omitempty"`
	Works   *Works `json:"works,omitempty"`
	// Remedy is the one thing to do first while something fails for clients, or data is missing. Problems has the
	// details.
	Remedy string `json:"remedy,omitempty"`
	// Survives is what else may fail now; nil while the extents are being counted. SurvivesText says it in words.
	Survives     *Survival `json:"survives,omitempty"`
	SurvivesText string    `json:"survives_text,omitempty"`
	// SpareZones are those of which any one may fail now.
	SpareZones []string    `json:"spare_zones,omitempty"`
	Redundancy *Redundancy `json:"redundancy,omitempty"`
	Space      *Space      `json:"space,omitempty"`
	Cluster    string      `json:"cluster"`
	// Level says which commands and formats the cluster uses ('atoll upgrade').
	Level uint32 `json:"level"`
	// Node is the name of the node that answered.
	Node  string       `json:"node"`
	Nodes []NodeStatus `json:"nodes"`
	Blobs BlobCounts   `json:"blobs"`
	// Unrecorded counts the shards on disk that no record names and that the sweep will delete.
	Unrecorded ShardCount `json:"unrecorded"`
	// Waiting counts the extents that can't be repaired with the present nodes, by reason,
	// as far as the leader has looked.
	Waiting map[string]uint32 `json:"waiting,omitempty"`
	// StateIndex and StateHash describe the answering node's state: two nodes with the
	// same index must have the same hash.
	StateIndex uint64 `json:"state_index"`
	StateHash  string `json:"state_hash"`
	// Backups are those on a schedule.
	Backups []BackupStatus `json:"backups,omitempty"`
	// Problems says what keeps the health from being ok, worst first, and what to do about
	// it.
	Problems []string `json:"problems,omitempty"`
	// Notes are worth knowing, but don't affect the health.
	Notes []string `json:"notes,omitempty"`
	// Addresses are the floating addresses.
	Addresses []addresses.FloatingAddress `json:"addresses,omitempty"`
}

// Works says what works at the node that answered. Pulls by digest do wherever clients can connect, except for the
// blobs that can't be read.
type Works struct {
	// Quorum says that the node is in contact with a majority of the voters.
	Quorum bool `json:"quorum"`
	// Tags says that tags and lists can be read, and StaleTags that they may be out of date (reads: available).
	Tags      bool `json:"tags"`
	StaleTags bool `json:"stale_tags"`
	// Pushes says that new blobs can be stored, and Repair that missing shards can be rebuilt.
	Pushes bool `json:"pushes"`
	Repair bool `json:"repair"`
}

// Survival says which failures leave the cluster with a quorum and all its blobs.
type Survival struct {
	// Nodes is how many nodes may fail, whichever they are.
	Nodes int `json:"nodes"`
	// Zone says that any one zone may fail.
	Zone bool `json:"zone"`
}

// Redundancy describes the layout of new blobs while all nodes are there.
type Redundancy struct {
	// Zones says that it protects against the loss of a zone.
	Zones bool `json:"zones"`
	// Factor is the space that a large blob takes, as a multiple of its size. ZoneFactor is the same with the setting
	// redundancy zone; 0 if zones can't be protected.
	Factor     float64 `json:"factor"`
	ZoneFactor float64 `json:"zone_factor"`
}

// Space sums up the data nodes that answer and are not being drained.
type Space struct {
	// Nodes counts them.
	Nodes int `json:"nodes"`
	// FreeBytes is the space for new shards, without the reserves.
	FreeBytes     uint64 `json:"free_bytes"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	// PushableBytes is how many bytes of large layers can be pushed now, at least.
	PushableBytes *uint64 `json:"pushable_bytes,omitempty"`
	// BeforeEvictionBytes is how many of them can be pushed before history is evicted.
	BeforeEvictionBytes uint64 `json:"before_eviction_bytes,omitempty"`
	// Healing is nil while a node does not answer, and with too few nodes for any repair.
	Healing *trends.Healing `json:"healing,omitempty"`
	// MissingBytes is about how much space the nodes lack for the extents that wait for it.
	MissingBytes uint64 `json:"missing_bytes,omitempty"`
}

// NodeStatus is one member of the cluster.
type NodeStatus struct {
	// ID is the node's name, by which operators identify it.
	ID string `json:"id"`
	// UUID identifies its data folder; a node that lost its data comes back with another.
	UUID       string `json:"uuid"`
	Cluster    string `json:"cluster"`
	Registry   string `json:"registry"`
	Operations string `json:"operations"`
	Zone       string `json:"zone,omitempty"`
	Leader     bool   `json:"leader"`
	// Redirect is its registry.url; empty if it has none, and so gets no redirects.
	Redirect string `json:"redirect,omitempty"`
	// Voter is false while the node is rolled back.
	Voter bool `json:"voter"`
	// Witness says that the node holds no shards and serves no clients.
	Witness bool `json:"witness,omitempty"`
	// RolledBack says that its data folder was reset to an earlier copy, and that it has not caught up.
	RolledBack bool `json:"rolled_back,omitempty"`
	// LostWrites is when the node was found to have acknowledged writes that the cluster has lost; nil if it has none.
	LostWrites *time.Time `json:"lost_writes,omitempty"`
	// SyncMicroseconds is how long a sync of its Raft log has lately taken; 0 if that is not known.
	SyncMicroseconds int64 `json:"sync_us,omitempty"`
	// ProcessorWaitMicroseconds is how long it has lately waited for a processor during such a sync, on top of that.
	ProcessorWaitMicroseconds int64 `json:"processor_wait_us,omitempty"`
	// State is active, draining, unreachable if the node does not answer the one that was
	// asked, or down if it has not answered the leader for so long that its shards are
	// being rebuilt on other nodes.
	State string `json:"state"`
	// SetAside says that its network or a disk only half works, so that the other nodes avoid it. The problems say why.
	SetAside bool `json:"set_aside,omitempty"`
	// Unserved says why clients can't connect to it, although it runs; empty if they can, or if that is not checked.
	Unserved string `json:"unserved,omitempty"`
	// LastContactMS is the time since the node last answered, -1 if never.
	LastContactMS int64  `json:"last_contact_ms"`
	AppliedIndex  uint64 `json:"applied_index"`
	// FreeBytes is the space for new shards, without the reserve; 0 if the node was never
	// heard from.
	FreeBytes     uint64 `json:"free_bytes"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	// Shards and ShardBytes are what the node holds according to the records.
	Shards     uint64 `json:"shards"`
	ShardBytes uint64 `json:"shard_bytes"`
	// Disks are its folders for shards.
	Disks []DiskStatus `json:"disks,omitempty"`
	// StateFile is nil if the node was never heard from.
	StateFile *StateFile `json:"state_file,omitempty"`
	// CertificateExpires is nil if it is not known or the certificate comes from a file.
	CertificateExpires *time.Time `json:"certificate_expires,omitempty"`
	// Release is "unknown" for the first release, which does not report it, and empty if the node was never heard from.
	Release string `json:"release,omitempty"`
	// Draining says that the node is being drained, whatever its state.
	Draining bool `json:"draining,omitempty"`
	// MaintenanceUntil is when its maintenance ends; nil if it is in none.
	MaintenanceUntil *time.Time `json:"maintenance_until,omitempty"`
	// PID is the process id, known only for the node that answered.
	PID int `json:"pid,omitempty"`
}

// DiskStatus is one of a node's folders for shards.
type DiskStatus struct {
	Folder string           `json:"folder"`
	State  layout.DiskState `json:"state" doc:"sound, out of bytes, out of inodes, exhausted, without a size, read-only, not permitted, closed (also for reads), failed or hanging."`
	// FreeBytes is the space for new shards, without the reserve.
	FreeBytes     uint64 `json:"free_bytes"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	// Fault says why the disk is out of service; empty if it is not.
	Fault string `json:"fault,omitempty"`
}

// BlobCounts counts the blobs with all their shards on nodes that answer (whole), with
// fewer but enough to be read (degraded), and with too few (lost).
type BlobCounts struct {
	Whole    uint64 `json:"whole"`
	Degraded uint64 `json:"degraded"`
	Lost     uint64 `json:"lost"`
	// OutOfReach counts those of the lost that can be read again once all nodes answer. The others are gone.
	OutOfReach uint64 `json:"out_of_reach"`
	// AgeMS is how long ago they were counted, if that was not for this answer; -1 while there is no count yet.
	AgeMS int64 `json:"age_ms,omitempty"`
}

// Gone counts the blobs that can't be read even when all nodes answer.
func (b BlobCounts) Gone() uint64 { return b.Lost - b.OutOfReach }

// BackupStatus is a folder of scheduled backups.
type BackupStatus struct {
	Folder string `json:"folder"`
	// Nodes are those that see the same there.
	Nodes []string `json:"nodes"`
	// Last is the moment that the last good backup shows, and Bytes the size of its blobs. Kept counts the good
	// backups.
	Last    *time.Time `json:"last,omitempty"`
	Bytes   uint64     `json:"bytes"`
	Kept    uint32     `json:"kept"`
	Next    *time.Time `json:"next,omitempty"`
	Running bool       `json:"running"`
	// Unencrypted says that one of these nodes has no backup.key-file.
	Unencrypted bool `json:"unencrypted,omitempty"`
	// Overdue says that there has been no good backup for two intervals, Fault why the last attempt failed.
	Overdue bool   `json:"overdue"`
	Fault   string `json:"fault,omitempty"`
}

// Link is a measurement of the network from one node to another.
type Link struct {
	// From and To are names of nodes.
	From string `json:"from"`
	To   string `json:"to"`
	// RoundTripMicroseconds is that of a small packet.
	RoundTripMicroseconds int64 `json:"round_trip_us,omitempty"`
	// LargePackets is ok, lost or unknown.
	LargePackets string `json:"large_packets"`
	// BytesPerSecond is what one connection has got beside all other traffic.
	BytesPerSecond uint64 `json:"bytes_per_second,omitempty"`
	// Slow says that the nodes have found this link much slower than others, and Busy that it is full of clients'
	// transfers.
	Slow bool `json:"slow,omitempty"`
	Busy bool `json:"busy,omitempty"`
	// Error says why the measurement is incomplete.
	Error string `json:"error,omitempty"`
}

package blobstore

import (
	"net"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/proto"
)

// What users of this package need from the packages below, by the names that it has had here.

// NodeInfo is what the store knows about a node that may hold shards.
type NodeInfo = layout.NodeInfo

// DiskState says whether a disk takes new shards, and why not.
type DiskState = layout.DiskState

// Home returns the id of the blob's home for clients that ask the node asked: see layout.Home.
func Home(nodes []NodeInfo, digest string, extents []*proto.Extent, asked string) string {
	return layout.Home(nodes, digest, extents, asked)
}

// Bounds of layouts.
const (
	ExtentIDBytes   = layout.ExtentIDBytes
	MaxCellBytes    = layout.MaxCellBytes
	MaxDataShards   = layout.MaxDataShards
	MaxParityShards = layout.MaxParityShards
	MaxShardCells   = layout.MaxShardCells
)

// Links, over which nodes read and write each other's shards.
type (
	// LinkServer answers other nodes' calls over links.
	LinkServer = link.LinkServer
	// Admit returns an error unless the other end of a connection may read and write shards here as a node of that
	// cluster.
	Admit = link.Admit
	// CorkedConn is the connection below a link's TLS.
	CorkedConn = link.CorkedConn
)

// NewCorkedConn returns a connection that is not corked.
func NewCorkedConn(conn net.Conn) *CorkedConn { return link.NewCorkedConn(conn) }

// A node's disks.
type (
	// Disk is the folder with this node's shards on one disk.
	Disk = disk.Disk
	// ShardWriter writes one shard to a disk.
	ShardWriter = disk.ShardWriter
	// DiskStatus is one of the node's folders for shards.
	DiskStatus = disk.DiskStatus
	// Step is the moment just before an operation on a disk, or just after it has succeeded.
	Step = disk.Step
	// Op is an operation that changes what is on a disk.
	Op = disk.Op
)

// The operations that write and remove shards.
const (
	OpCreate     = disk.OpCreate
	OpWrite      = disk.OpWrite
	OpSync       = disk.OpSync
	OpRename     = disk.OpRename
	OpSyncFolder = disk.OpSyncFolder
	OpRemove     = disk.OpRemove
)

// Upkeep.
type (
	// Catalog is the cluster's records of extents.
	Catalog = upkeep.Catalog
	// RepairStatus is the leader's view of the repair.
	RepairStatus = upkeep.RepairStatus
	// ScrubStatus is the progress of a node's scrub.
	ScrubStatus = upkeep.ScrubStatus
	// ScrubPass is one pass of the scrub over all shards of a node.
	ScrubPass = upkeep.ScrubPass
)

// OpenDisk opens the folder Config.Dir, which it creates if missing, and deletes what unfinished writes have left. It
// does not read the shards, so its cost does not grow with their number. Errors: ErrInvalid, ErrDisk.
func OpenDisk(cfg Config) (*Disk, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return disk.Open(cfg.disks())
}

package layout

import "time"

// NodeInfo is what the store knows about a node that may hold shards.
type NodeInfo struct {
	// ID is the node's UUID.
	ID string
	// Zone is the failure zone; nodes of one zone may fail together.
	Zone string
	// Healthy is false while the node does not answer or is suspected.
	Healthy bool
	// SetAside nodes work, but so badly that clients should wait for them only if no other node will do.
	SetAside bool
	// Stopping nodes are about to stop on purpose, and wait for the shards that are being written to them. It is not set for this node.
	Stopping bool
	// DiskInDoubt says that a disk fails, and that the records don't say yet which shards are missing therefore.
	DiskInDoubt bool
	// OnlyFirstDisk says that all disks are out of service, except the one with the metadata.
	OnlyFirstDisk bool
	// Down nodes have not answered for so long that their shards are rebuilt.
	Down bool
	// Draining nodes serve their shards but take no new ones.
	Draining bool
	// FreeBytes is the space for new shards, without the node's reserve.
	FreeBytes uint64
	// Obstacle is why FreeBytes is 0, unless that is a lack of bytes.
	Obstacle DiskState
	// ReturningBytes are those of replaced shards, which will be free in a few seconds.
	ReturningBytes uint64
	// WritingBytes are those of the shards that are being written.
	WritingBytes uint64
	// KeepsReplaced says that replaced shards stay for an hour or more, as before a rescue.
	KeepsReplaced bool
	// OverdrawnBytes have to be deleted before any are free, since other files have taken part of the reserve.
	OverdrawnBytes uint64
	// CapacityBytes is that of all the node's disks, and its weight in placement. 0 counts as 1.
	CapacityBytes uint64
	// HeldBytes is the size of the shards that the records place on the node. The store fills it in.
	HeldBytes uint64
	// RoundTrip is that from this node when no queue is in the way; 0 if it is not known.
	RoundTrip time.Duration
}

// takesShards reports whether new shards can be placed on a node.
func takesShards(n NodeInfo) bool { return n.Healthy && !n.Draining && n.FreeBytes > 0 }

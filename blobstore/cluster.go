package blobstore

import (
	"context"
	"net"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// Cluster is the store's view of the nodes and its way to reach them. All methods are safe for concurrent use, and all
// but Dial return at once.
type Cluster interface {
	// Self returns the id of this node.
	Self() string
	// Nodes returns all data nodes that are not removed, in any order. That includes this one, unless it is a witness.
	// The caller may change the slice.
	Nodes() []layout.NodeInfo
	// Conn returns a connection to a node. It fails if the node is not a member or has no address; if the node is down,
	// calls on the connection fail.
	Conn(nodeID string) (grpc.ClientConnInterface, error)
	// Dial opens a connection to a node's LinkServer. It waits for the node until ctx ends.
	Dial(ctx context.Context, nodeID string) (net.Conn, error)
	// ClusterID returns the id of this node's cluster, which such connections announce.
	ClusterID() string
	// Suspect reports that a node failed or stalled during work, so that new work avoids it until it has proved to be
	// well.
	Suspect(nodeID string, err error)
}

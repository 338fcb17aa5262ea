package node

import (
	"net/http"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/datafolder/statefile"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// core has the layers that every capability builds on. What one capability needs of another is a parameter of its own.
type core struct {
	cfg    settings.Config
	log    zerolog.Logger
	self   *atoll.Node
	folder *datafolder.Folder
	store  *metadata.Store
	blobs  *blobstore.Store
	peers  *peers.Watcher
	// stateRoom divides the free space of the first data folder.
	stateRoom *statefile.Room
	// trail records what operators change.
	trail trail.Trail
	// network makes all connections to other machines, but those of tracing, whose library configures its own client.
	network dial.Network
	// guard keeps the node from connecting to what trusts it.
	guard *outbound.Guard
	// paces are shared by mirrors and caches.
	paces outbound.Paces
	// panics are those of optional work.
	panics panics
	// handler serves clients' requests, and untraced the node's own, which begin no traces.
	handler, untraced lateHandler
}

// lateHandler stands for the gateway, which is built from the capabilities that send requests to it.
// It is set before any of them runs.
type lateHandler struct{ http.Handler }

func (c *core) component(name string) zerolog.Logger {
	return c.log.With().Str("component", name).Logger()
}

// now returns the time for commands.
func (c *core) now() time.Time {
	if c.peers == nil { // while the node is being opened
		return time.Now()
	}
	return c.peers.Now()
}

// members returns the nodes that are not removed.
func (c *core) members() []*atoll.Node {
	return slices.DeleteFunc(slices.Clone(c.store.LocalNodes()), func(node *atoll.Node) bool {
		return node.State == atoll.NodeState_NODE_STATE_REMOVED
	})
}

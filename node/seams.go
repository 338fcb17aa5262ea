package node

import (
	"net/http"

	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Seams lets tests put something between the parts of a node. Each function gets a part and
// returns what the others use instead; nil changes nothing.
type Seams struct {
	// Log receives the commands that this node proposes.
	Log func(metadata.Log) metadata.Log
	// Machine applies committed commands.
	Machine func(consensus.StateMachine) consensus.StateMachine
	// Catalog is the blob store's view of the records.
	Catalog func(upkeep.Catalog) upkeep.Catalog
	// Handler serves clients.
	Handler func(http.Handler) http.Handler
	// AfterCommand is metadata.MachineConfig.AfterCommand.
	AfterCommand func(*atoll.Command) error
}

// WithSeams sets the seams.
func WithSeams(seams Seams) Option { return func(n *Node) { n.seams = seams } }

// through passes a part through a seam.
func through[T any](seam func(T) T, part T) T {
	if seam == nil {
		return part
	}
	return seam(part)
}

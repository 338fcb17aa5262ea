package node

import (
	"io"

	"github.com/atollregistry/atoll/node/security/inventory/unpack"
)

// ReadLayer is all that the program of WithLayerReader has to do, with the node's arguments and its own standard input and output. It
// limits the memory and the CPU time of the calling process, and lowers its priority.
func ReadLayer(args []string, in io.Reader, out io.Writer) error {
	unpack.LowerPriority()
	return unpack.Main(args, in, out)
}

package node

import (
	"context"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/security/inventory"
)

// inventoryDir is the folder in the data folder for the temporary files of the processes that read layers.
const inventoryDir = "inventory"

// WithLayerReader names a program, with its first arguments, that passes the further ones to ReadLayer. The node starts it to read
// layers for their packages. Without one the node reads no layers, and a cluster that it founds has the setting inventory
// off.
func WithLayerReader(program ...string) Option {
	return func(n *Node) { n.layerReader.program = program }
}

// WithReaderMemory tells how many bytes all processes of WithLayerReader may have together, or 0 for no further limit. It is asked
// before each is started, from several goroutines.
func WithReaderMemory(bytes func() int64) Option {
	return func(n *Node) { n.layerReader.memory = bytes }
}

// layerReader is the program that reads layers. Without one, both fields are nil.
type layerReader struct {
	program []string
	memory  func() int64
}

func openInventory(c *core, child layerReader) (*inventory.Inventory, capability) {
	layers := inventory.New(c.store, c.blobs)
	metrics := inventory.NewMetrics(c.store)
	log := c.component("inventory")
	joined := capability{
		routes: func(a *api.API) {
			layers.SeesPlaces = a.SeesPlaces
			packages.Register(a, layers, c.store, &c.trail, upgrade.Release())
		},
		metrics: []prometheus.Collector{metrics},
		problems: func(context.Context) (problems, notes []string, err error) {
			notes, err = layers.Notes(c.now())
			return nil, notes, err
		},
		lead: []func(context.Context){func(ctx context.Context) { layers.Lead(ctx, log) }},
	}
	if len(child.program) == 0 || c.cfg.Witness {
		return layers, joined
	}
	reader := &inventory.Reader{
		Inventory: layers, Program: child.program, Memory: child.memory, Dir: filepath.Join(c.folder.Path, inventoryDir), Self: c.self.Id,
		Room: c.spareBytes, Now: c.now, Log: log, Metrics: metrics,
	}
	joined.work = reader.Run
	return layers, joined
}

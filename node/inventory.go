package node

import (
	"context"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/node/internal/inventory"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/upgrade"
)

// inventoryDir is the folder in the data folder for the temporary files of the process that reads a layer.
const inventoryDir = "inventory"

// WithLayerReader names a program, with its first arguments, that passes the further ones to ReadLayer. The node starts it for each
// layer that it reads for its packages. Without one the node reads no layers, and a cluster that it founds has the setting inventory
// off.
func WithLayerReader(program ...string) Option { return func(n *Node) { n.layerReader = program } }

func (p *parts) inventoryCapability(operations *operator.Operations) capability {
	metrics, log := inventory.NewMetrics(p.store), p.component("inventory")
	c := capability{
		routes:  func(a *api.API) { packages.Register(a, p.inventory, p.store, &operations.Trail, upgrade.Release()) },
		metrics: []prometheus.Collector{metrics},
		problems: func(context.Context) (problems, notes []string, err error) {
			notes, err = p.inventory.Notes(p.now())
			return nil, notes, err
		},
		lead: []func(context.Context){func(ctx context.Context) { p.inventory.Lead(ctx, log) }},
	}
	if len(p.layerReader) == 0 || p.cfg.Witness {
		return c
	}
	traffic := &inventory.Traffic{}
	p.registry.Handler = traffic.Watch(p.registry.Handler)
	reader := &inventory.Reader{
		Inventory: p.inventory, Program: p.layerReader, Dir: filepath.Join(p.folder.Path, inventoryDir), Self: p.self.Id,
		Busy: traffic.Busy, Room: p.spareBytes, Now: p.now, Log: log, Metrics: metrics,
	}
	c.work = reader.Run
	return c
}

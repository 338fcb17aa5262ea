package node

import (
	"context"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/health/timeline"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/recovery/refill"
	atoll "github.com/atollregistry/atoll/proto"
)

// openRefills stores lost blobs again. The capabilities that know more places add them as sources.
func openRefills(c *core, events *timeline.Service, operations *operator.Operations) (*refill.Refiller, capability) {
	refiller := refill.New(refill.Config{
		Name: c.self.Name, Store: c.store, Blobs: c.blobs, Peers: c.peers, Tell: events.NoteRefills,
		OnPanic: c.reportPanics("refills"), Log: c.component("refill"),
	})
	return refiller, capability{
		routes: func(a *api.API) { refiller.Register(a, operations) },
		rpc:    func(server *grpc.Server) { atoll.RegisterRefillsServer(server, refiller) },
		gateway: func(cfg *gateway.Config) {
			cfg.IsBroken = c.store.IsBroken
			cfg.CheckRead = refiller.CheckRead
		},
		manual:   "docs/recover.md#lost-layers",
		problems: refiller.Problems,
		lead:     []func(context.Context){refiller.KeepReading, refiller.KeepRecords, refiller.KeepTrying},
	}
}

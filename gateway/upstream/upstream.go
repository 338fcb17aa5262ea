// Package upstream fills cached repositories from other registries, when clients ask.
//
// An upstream is asked once, however many clients ask on however many nodes. Rendezvous hashing names one node for an upstream's
// manifests and lists (ask.go), and one for each blob (transfer.go). The others turn to that node, and to the next in its order if
// it fails (peers.go). Nothing is locked: nodes that disagree on who is alive fetch twice, and store the same. Only ranges that
// have not arrived yet are asked for beside that (ranges.go).
//
// What is fetched is stored as a push would store it. If that fails, as it does beyond a quota, clients get it all the same.
package upstream

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/push"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
)

// Peers are the cluster's nodes, by their ids.
type Peers interface {
	Self() string
	Reachable(id string) bool
	Conn(id string) (grpc.ClientConnInterface, error)
}

// Config is what a node needs to use upstreams.
type Config struct {
	Store *metadata.Store
	Blobs push.Store
	Peers Peers
	Guard *outbound.Guard
	Paces *outbound.Paces
	// OnPanic, if set, is told of a panic in a fetch, which then ends only that.
	OnPanic func(*loop.Panic)
	// Passwords has the files that upstreams name.
	Passwords outbound.PasswordFolder
	// Dir holds blobs while they arrive. Room returns the bytes that are free there, beside the disk's reserve.
	Dir     string
	Room    func() uint64
	Metrics prometheus.Registerer
	Log     zerolog.Logger
}

// Upstreams is a node's part in filling cached repositories. It is safe for concurrent use.
type Upstreams struct {
	Config
	metrics *metrics
	memory  *memory
	// storing bounds the blobs that are being stored, and buffers are theirs.
	storing *limit.Limiter
	buffers sync.Pool
	// layers were fetched, and their images are to be completed.
	layers chan blobName

	background *loop.Background
	// places has one for each of transfers, and rangePlaces one for each range that is read ahead of them.
	places, rangePlaces *share.Pool
	// nameChecks ask whether the default upstream has a name.
	nameChecks *loop.Flights[question, bool]
	// following fetches the platforms in use of each index to which a tag has moved. It leaves most transfers to clients.
	following *loop.Flights[blobName, any]
	// bandwidths has an *outbound.Bandwidth for each name of an upstream, so that a new limit holds for running downloads too.
	bandwidths sync.Map
	// claims tell the nodes that an upstream has refused a client.
	claims *loop.Flights[string, any]

	mu        sync.Mutex
	sources   map[string]*source
	transfers map[transferKey]*transfer
}

// Open removes what an earlier process has left in cfg.Dir. It connects to nothing.
func Open(cfg Config) (*Upstreams, error) {
	if err := os.RemoveAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("clear the folder for blobs from upstreams: %w", err)
	}
	u := &Upstreams{
		Config: cfg, metrics: newMetrics(cfg.Metrics), memory: newMemory(), layers: make(chan blobName, maxWaitingLayers),
		sources: map[string]*source{}, transfers: map[transferKey]*transfer{}, background: loop.NewBackground(cfg.OnPanic),
		places: share.NewPool("transfers from upstreams", maxTransfers), rangePlaces: share.NewPool("ranges from upstreams", maxRanges),
	}
	u.nameChecks = &loop.Flights[question, bool]{Background: u.background, Timeout: answerTimeout, Name: "checks of names", Max: maxNameChecks, Busy: u.refuseBusy}
	u.following = &loop.Flights[blobName, any]{Background: u.background, Timeout: transferTimeout, Name: "moved tags", Max: maxTransfers / 4, Busy: u.refuseBusy}
	u.claims = &loop.Flights[string, any]{Background: u.background, Timeout: reportTimeout}
	u.storing = limit.New(maxStoring, transferTimeout, errBusy, limit.Metrics{InUse: u.metrics.storing, Refused: u.metrics.refused})
	u.storing.MaxWaiting = maxTransfers
	u.buffers.New = func() any { return new(make([]byte, pieceBytes)) }
	return u, u.background.Go(func(ctx context.Context) { loop.Keep(ctx, u.completeImages) })
}

// refuseBusy counts work that is refused because too much is under way, and returns its error.
func (u *Upstreams) refuseBusy() error {
	u.metrics.refused.Inc()
	return errBusy
}

// Close ends all work, and waits for that.
func (u *Upstreams) Close() error {
	u.background.Close()
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range u.sources {
		s.client.Close()
	}
	return nil
}

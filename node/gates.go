package node

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	gatesapi "github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/findings"
	"github.com/atollregistry/atoll/node/security/gates"
	"github.com/atollregistry/atoll/node/security/signers"
	atoll "github.com/atollregistry/atoll/proto"
)

// askFlushTimeout bounds the wait for another node's pulls.
const askFlushTimeout = 3 * time.Second

func openGates(
	c *core, cache *upstream.Upstreams, verifier *signers.Verifier, finder *findings.Finder, hurry func(repository, digest string),
) (*gates.Keeper, capability) {
	keeper := gates.New(gates.Config{
		Store: c.store, Blobs: c.blobs, Upstreams: cache, Mirrors: c.mirrors(), Log: c.component("gate"),
		Verify: verifier.VerifyFor, Scan: gateScanner{finder}.scan, CannotScan: finder.Cannot, Hurry: hurry,
		Trusting: func(trusted []*atoll.Signer) (gates.Verify, gates.Scan) {
			other := signers.New(storeWithSigners{c.store, trusted}, c.blobs)
			return other.VerifyFor, gateScanner{finder.Trusting(other)}.scan
		},
		FlushPulls: func(ctx context.Context) error { return flushAllPulls(ctx, c) },
		OnPanic:    c.reportPanics("gates"),
	})
	return keeper, capability{
		routes:   func(a *api.API) { gatesapi.Register(a, c.store, keeper, &c.trail) },
		rpc:      func(server *grpc.Server) { atoll.RegisterPullsServer(server, pullsService{store: c.store}) },
		gateway:  func(cfg *gateway.Config) { cfg.Gates, cfg.IsBuildCache = keeper, keeper.IsBuildCache },
		metrics:  keeper.Metrics(),
		problems: keeper.Problems,
		lead:     []func(context.Context){c.whilePrimary(keeper.Lead)},
		close:    keeper.Close,
		restorers: map[string]restorer{
			metadata.DefinesRuling:     restoreWith(c.store, restoreRuling),
			metadata.DefinesAdmissions: restoreWith(c.store, restoreAdmissions),
		},
	}
}

// storeWithSigners is what a verifier would read after a change of signers.
type storeWithSigners struct {
	*metadata.Store
	signers []*atoll.Signer
}

func (s storeWithSigners) LocalSigners() []*atoll.Signer { return s.signers }

func restoreRuling(ctx context.Context, store *metadata.Store, ruling *atoll.Ruling) error {
	return store.AsRestore().PutRuling(ctx, ruling)
}

func restoreAdmissions(ctx context.Context, store *metadata.Store, batch *atoll.Admit) error {
	return store.AsRestore().Admit(ctx, batch.GetAdmissions())
}

// flushAllPulls puts the last minute's pulls on record. Those of a node that does not answer are missed.
func flushAllPulls(ctx context.Context, c *core) error {
	bounded, cancel := context.WithTimeout(ctx, askFlushTimeout)
	defer cancel()
	var asked sync.WaitGroup
	defer asked.Wait()
	for _, member := range c.store.LocalNodes() {
		if member.GetId() == c.self.Id || member.GetState() == atoll.NodeState_NODE_STATE_REMOVED || member.GetLiveness() == atoll.Liveness_LIVENESS_DOWN {
			continue
		}
		asked.Go(func() {
			if conn, err := c.peers.Conn(member.GetId()); err == nil {
				_, _ = atoll.NewPullsClient(conn).Flush(bounded, &atoll.FlushPullsRequest{})
			}
		})
	}
	return c.store.FlushPulls(ctx)
}

type pullsService struct {
	atoll.UnimplementedPullsServer
	store *metadata.Store
}

// Flush implements atoll.PullsServer.
func (s pullsService) Flush(ctx context.Context, _ *atoll.FlushPullsRequest) (*atoll.FlushPullsResponse, error) {
	if err := s.store.FlushPulls(ctx); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &atoll.FlushPullsResponse{}, nil
}

package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/gatekeeper"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// askFlushTimeout bounds the wait for another node's pulls.
const askFlushTimeout = 3 * time.Second

// openGates comes before the gateway, which asks them about every manifest that it serves.
func (p *parts) openGates() {
	p.keeper = gatekeeper.New(gatekeeper.Config{
		Store: p.store, Blobs: p.blobs, Upstreams: p.upstreams, Verify: p.verifier.VerifyFor, Scan: p.scanForGate, CannotScan: p.cannotScan,
		FlushPulls: p.flushAllPulls, Log: p.component("gate"),
	})
	p.closers = append(p.closers, p.keeper.Close)
	atoll.RegisterPullsServer(p.rpc, pullsService{store: p.store})
}

func (p *parts) gateCapability(operations *operator.Operations) capability {
	return capability{
		routes:   func(a *api.API) { gates.Register(a, p.store, p.keeper, &operations.Trail) },
		metrics:  p.keeper.Metrics(),
		problems: p.keeper.Problems,
		restores: metadata.DefinesRuling, restore: p.restoreRuling,
	}
}

func (p *parts) admissionCapability() capability {
	return capability{lead: []func(context.Context){p.keeper.Lead}, restores: metadata.DefinesAdmissions, restore: p.restoreAdmissions}
}

func (p *parts) restoreRuling(ctx context.Context, record []byte) error {
	ruling := &atoll.Ruling{}
	if err := decodeDefinition(record, ruling); err != nil {
		return err
	}
	return p.store.PutRuling(metadata.FromBackup(ctx), ruling)
}

func (p *parts) restoreAdmissions(ctx context.Context, record []byte) error {
	batch := &atoll.Admit{}
	if err := decodeDefinition(record, batch); err != nil {
		return err
	}
	if err := p.store.Admit(metadata.FromBackup(ctx), batch.GetAdmissions()); !errors.Is(err, metadata.ErrLevel) {
		return err
	}
	return nil // At this level there are no gates.
}

// flushAllPulls puts the last minute's pulls on record. Those of a node that does not answer are missed.
func (p *parts) flushAllPulls(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, askFlushTimeout)
	defer cancel()
	var asked sync.WaitGroup
	defer asked.Wait()
	for _, member := range p.store.LocalNodes() {
		if member.GetId() == p.self.Id || member.GetState() == atoll.NodeState_NODE_STATE_REMOVED {
			continue
		}
		asked.Go(func() {
			if conn, err := p.peers.Conn(member.GetId()); err == nil {
				_, _ = atoll.NewPullsClient(conn).Flush(bounded, &atoll.FlushPullsRequest{})
			}
		})
	}
	return p.store.FlushPulls(ctx)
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

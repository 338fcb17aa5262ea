package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/membership"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/health/debug"
)

// headerTimeout bounds reading a request's header on the operations port and the operator's
// socket.
const headerTimeout = 10 * time.Second

// run serves until ctx ends or a part fails, then stops in order: clients first, then what they
// need.
func (p *parts) run(ctx context.Context, listenOperator listenFunc) error {
	// The parts outlive ctx, so that running transfers can finish.
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	group, work := errgroup.WithContext(work)

	operations := newOperationsServer(p.ready, p.metrics)
	listener, err := listenOperator(p.folder.Path)
	if err != nil {
		return fmt.Errorf("open operator's socket: %w", err)
	}
	admin := p.floating.Handler(debug.Handler(p.withSealRoutes(p.operations.Handler()), p.shown, p.metrics))
	adminServer := &http.Server{Handler: admin, ReadHeaderTimeout: headerTimeout, ConnContext: operatorContext}

	group.Go(func() error { return p.peerAuth.Run(work) })
	group.Go(func() error { return p.cluster.Run(work) })
	group.Go(func() error { return serveUntilClosed(p.rpc.Serve(&p.cluster.GRPC)) })
	group.Go(func() error { return serveUntilClosed(p.lines.Serve(&p.cluster.Lines)) })
	group.Go(func() error { return serveUntilClosed(p.links.Serve(&p.cluster.Shards)) })
	group.Go(func() error { return p.replica.Run(work) })
	group.Go(func() error { return p.peers.Run(work) })
	group.Go(func() error { return p.ready.Run(work) })
	group.Go(func() error { return p.operations.Tasks.Run(loop.Optional(work, p.reportPanics("tasks"))) })
	for _, c := range p.capabilities {
		if c.serve != nil {
			group.Go(func() error { return c.serve(work) })
		}
	}
	group.Go(func() error { return serveUntilClosed(operations.Serve(p.operationsListener())) })
	group.Go(func() error { return serveUntilClosed(adminServer.Serve(listener)) })
	clients := p.serveClients(work, group)
	p.logins.follow(loop.Optional(work, p.reportPanics("logins")), group)
	group.Go(func() error { return p.join(ctx, work) })
	group.Go(func() error { return p.awaitSuperseded(work) })
	group.Go(func() error { return p.membership.WatchTwins(work) })
	group.Go(func() error { return p.logStalemates(work) })
	group.Go(func() error {
		if err := p.awaitRemoval(work); err != nil {
			leave(err)
		}
		return nil
	})

	select {
	case <-ctx.Done():
		p.log.Info().Msg("stopping")
	case <-work.Done(): // a part failed; Wait tells which
	}
	p.stop(work, cancel, clients, operations, adminServer)
	err = group.Wait()
	if cause := context.Cause(ctx); errors.Is(cause, identity.ErrRemoved) {
		return errors.Join(cause, err)
	}
	return err
}

// serveClients serves the registry port, and returns how to stop that gently; nil on a witness.
func (p *parts) serveClients(work context.Context, group *errgroup.Group) *connection.Farewell {
	if p.cfg.Witness {
		return nil
	}
	listener := p.clientListener()
	clients := connection.NewFarewell(p.registry, listener)
	group.Go(func() error { return p.floating.Run(work, clients) })
	if p.certificates == nil {
		group.Go(func() error { return serveUntilClosed(p.registry.Serve(listener)) })
		return clients
	}
	group.Go(func() error { return p.certificates.Run(work) })
	if p.clientAuthority != nil {
		group.Go(func() error { return p.clientAuthority.Run(work) })
	}
	group.Go(func() error { return serveUntilClosed(p.registry.ServeTLS(listener, "", "")) })
	return clients
}

// join makes the node a member of its cluster, then starts what only members do.
func (p *parts) join(ctx, work context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(work, cancel)() // a part has failed, which ends the node
	if err := p.membership.CheckTwin(ctx); err != nil {
		return err
	}
	f := &membership.Formation{
		Config: &p.cfg, Folder: p.folder, Self: p.self,
		Store: p.store, Replica: p.replica, Pool: p.pool, Addresses: p.addresses, Credentials: p.credentials, Log: p.component("formation"),
	}
	if err := f.Run(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // stopped before it was a member
		}
		if errors.Is(err, identity.ErrRemoved) && p.wasReplacedHere(ctx) {
			return fmt.Errorf("%w: %w", errReplacedHere, err)
		}
		return p.askIfMounted(err)
	}
	if err := p.blobs.AdoptDisks(func(id string) bool { return transport.WasRemoved(p.store.LocalNodes(), id) }); err != nil {
		p.log.Error().Err(err).Msg("a disk of a former member stays out of service")
	}
	p.ready.joined.Store(true)
	p.logMembership()

	duties := &leadership{
		store: p.store, replica: p.replica, peers: p.peers, blobs: p.blobs, acme: p.acme, acmePanics: p.reportPanics("ACME"), upgrades: p.upgrades,
		duties: p.capabilities.duties(), downAfter: p.cfg.DownAfter, eraLength: p.eraLength, log: p.component("leadership"),
	}
	group, work := errgroup.WithContext(work)
	group.Go(func() error {
		return p.credentials.Renew(work, &identity.Renewal{
			Self: p.self, Authority: p.store.LocalAuthority, Members: p.peers.Members, Conn: p.peers.Conn,
			Lifetime: p.lifetime, Log: p.component("cluster"),
		})
	})
	group.Go(func() error { return f.Confirm(work, p.machine.Sync) })
	group.Go(func() error { return f.Reclaim(work, p.membership.ExpectedElsewhere) })
	group.Go(func() error {
		if err := p.sealer.Follow(work); !p.isRemoved() { // No rotation waits for a removed node, which ends by itself.
			return err
		}
		return nil
	})
	group.Go(func() error { return p.keepMembership(work) })
	if !p.cfg.Witness { // If a witness is elected, consensus hands leadership over.
		group.Go(func() error { return p.replica.WhileLeader(work, duties.Run) })
	}
	if p.upgrades.AwaitServed(work, p.component("upgrade")) {
		p.startWork(work, group)
	}
	return group.Wait()
}

// startWork starts the background work of a member whose cluster serves.
func (p *parts) startWork(work context.Context, group *errgroup.Group) {
	group.Go(func() error { return p.blobs.Run(work) })
	for _, c := range p.capabilities {
		if c.work != nil && !p.cfg.Witness {
			group.Go(func() error { return c.work(work) })
		}
	}
}

func (p *parts) logMembership() {
	event := p.log.Info().Str("cluster", p.store.ClusterID())
	if p.cfg.Witness {
		event.Bool("witness", true)
	} else {
		event.Str("registry", p.listeners.registry.Addr().String())
	}
	event.Msg("node is a member of the cluster")
	if fault := witnessZoneFault(p.self, p.members()); fault != nil {
		p.log.Warn().Err(fault).Msg("fault in this node's configuration")
	}
}

// serveUntilClosed drops the error of a server that was closed as intended.
func serveUntilClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

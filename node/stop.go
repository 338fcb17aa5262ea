package node

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/node/addresses"
	"github.com/atollregistry/atoll/node/operator"
)

const (
	// followTime is how long clients that were redirected here may take to arrive.
	followTime = 500 * time.Millisecond
	// flushTimeout bounds writing down the last pulls.
	flushTimeout = 250 * time.Millisecond
	// answerTimeout bounds the wait for requests on the socket. One of them may be the node's own removal.
	answerTimeout = 500 * time.Millisecond
	// graceTimeout bounds the stop of other nodes' calls, after that of clients.
	graceTimeout = 5 * time.Second

	// Clients count as gone once 1/quietShare of the shutdown timeout has passed without a
	// request: 3 s by default, in which a busy client asks again, and a balancer probes /readyz.
	quietShare = 10
	// New connections are accepted for 1/acceptShare of it, however many come: 7.5 s by default.
	// A balancer has noticed by then, and 'docker stop' has not yet killed the process, which it
	// does after 10 s.
	acceptShare = 4
)

// stop stops the node in order: leadership, clients, and then what they need. Each step has a
// time limit, and so has the whole.
func (p *parts) stop(work context.Context, cancel context.CancelFunc, clients *connection.Farewell, operations, adminServer *http.Server) {
	since, quiet := time.Now(), p.cfg.ShutdownTimeout/quietShare
	p.ready.closing.Store(true)
	if clients != nil { // A witness has none.
		clients.Begin(p.ready.isWatched(quiet))
	}
	for _, c := range p.capabilities {
		if c.endStreams != nil {
			c.endStreams()
		}
	}
	ctx, done := context.WithTimeout(context.Background(), p.cfg.ShutdownTimeout)
	defer done()
	p.flushPulls(work)
	p.handOver(ctx)
	if clients != nil {
		p.floating.HandOver(work, p.cfg.ShutdownTimeout/2)
		p.awaitRedirected(work, since)
		p.partFrom(ctx, work, clients, quiet, since.Add(p.cfg.ShutdownTimeout/acceptShare))
		p.floating.HandOver(work, addresses.MoveTimeout) // These are the addresses that long transfers have kept here.
	}
	p.awaitWriters(ctx, work)
	closeAfterAnswers(adminServer)
	cancel()
	operations.Close()
	p.stopRPC()
}

// closeAfterAnswers closes a server once it has answered its requests, or answerTimeout has passed.
func closeAfterAnswers(server *http.Server) {
	ctx, done := context.WithTimeout(context.Background(), answerTimeout)
	defer done()
	_ = server.Shutdown(ctx) // Close ends those that take longer.
	server.Close()
}

// flushPulls writes down the last pulls and uses of accounts, while a cluster that is stopped as a whole still has its leader.
func (p *parts) flushPulls(work context.Context) {
	ctx, done := context.WithTimeout(work, flushTimeout)
	defer done()
	if err := p.store.FlushPulls(ctx); err != nil {
		p.log.Info().Err(err).Msg("the pulls of the last minute are not counted")
	}
	if err := p.store.FlushAccountUse(ctx); err != nil {
		p.log.Info().Err(err).Msg("which accounts were used in the last minute is not recorded")
	}
}

// handOver makes another voter leader if this node leads, so that writes need not wait for an election.
func (p *parts) handOver(ctx context.Context) {
	if !p.replica.IsLeader() {
		return
	}
	ctx, done := context.WithTimeout(ctx, operator.HandOverTimeout)
	defer done()
	if err := p.replica.TransferLeadership(ctx); err != nil {
		p.log.Info().Err(err).Msg("could not hand leadership over; the others will elect a new leader")
	}
}

// awaitRedirected waits until no other node redirects clients here, if any may: until all have
// asked for a heartbeat since this node began to report that it is closing, and the clients
// redirected before have arrived. It ends at once if a part has failed, since there may be
// nothing left to serve with.
func (p *parts) awaitRedirected(work context.Context, since time.Time) {
	asked, missing := p.peers.AskedSince(since)
	if p.cfg.Registry.URL == "" || asked+missing == 0 {
		return
	}
	if p.peers.AwaitAsked(work, since) {
		_ = loop.Sleep(work, followTime) // ends early only if a part has failed
	}
}

// partFrom serves clients until they are quiet or ctx ends, then closes their connections. It
// accepts none after last, nor once a part has failed.
func (p *parts) partFrom(ctx, work context.Context, clients *connection.Farewell, quiet time.Duration, last time.Time) {
	serving, done := context.WithCancel(ctx)
	defer done()
	defer context.AfterFunc(work, done)()
	clients.Wait(serving, quiet, last)
	if err := p.registry.Shutdown(ctx); err != nil {
		p.log.Warn().Dur("after", p.cfg.ShutdownTimeout).Msg("transfers interrupted: they took longer than the shutdown timeout")
		p.registry.Close()
	}
}

// awaitWriters waits until other nodes have ended the extents that they write here, which they do once a heartbeat tells them of the stop.
// It ends at once if a part has failed.
func (p *parts) awaitWriters(ctx, work context.Context) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	defer context.AfterFunc(work, done)()
	p.links.EndWrites(ctx)
}

// stopRPC stops serving other nodes.
func (p *parts) stopRPC() {
	ctx, done := context.WithTimeout(context.Background(), graceTimeout)
	defer done()
	var links sync.WaitGroup
	links.Go(func() { p.links.Shutdown(ctx) })
	defer links.Wait()
	defer p.lines.Shutdown(ctx) // after gRPC, whose end tells callers to leave their lines
	stopped := make(chan struct{})
	go func() { // ends with Stop at the latest
		p.rpc.GracefulStop()
		close(stopped)
	}()
	timer := time.NewTimer(graceTimeout)
	defer timer.Stop()
	select {
	case <-stopped:
	case <-timer.C:
		p.rpc.Stop()
		<-stopped
	}
}

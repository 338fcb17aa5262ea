// Package edge runs an edge: a cache of the cluster on a host, in a rack or at a site. It has no vote, no shards and none of the
// cluster's keys. DESIGN.md has the invariants.
package edge

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// ErrRefused ends an edge that was removed, or whose token the cluster does not accept. Starting it again does not help.
var ErrRefused = errors.New("the cluster refuses this edge")

// maxConnections bounds the connections of clients.
const maxConnections = 1024

// process is what lasts as long as an edge runs.
type process struct {
	cfg      Config
	folder   folder
	client   *edgewire.Client
	metrics  *metrics
	activity activity
	// followed are the files that may be replaced while it runs.
	followed []*follow.Files
	// session is nil while the edge has no credentials.
	session atomic.Pointer[session]
	// refusedToken is the last that the cluster has refused, and refusal says why.
	refusedToken string
	refusal      error
}

// Run runs an edge until ctx ends, and returns nil then. It waits for a cluster that is away.
func Run(ctx context.Context, cfg Config) error {
	roots, err := cfg.roots()
	if err = errors.Join(cfg.complete(), err); err != nil {
		return err
	}
	p := &process{cfg: cfg, folder: folder(cfg.Data), client: edgewire.NewClient(cfg.Network, cfg.Join, roots)}
	defer p.client.Close()
	p.metrics = newMetrics(&p.session)
	p.followed = append(p.followed, p.caFile(roots))
	lock, err := p.folder.lock()
	if err != nil {
		return err
	}
	defer lock.Close()

	// The work ends after the servers, since running pulls need it.
	work, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	stop, err := p.listen(end)
	if err != nil {
		return err
	}
	defer stop()
	defer loop.Start(work, p.followFiles)()
	defer context.AfterFunc(ctx, func() { stop(); end(nil) })()
	if err = p.work(work); ctx.Err() != nil {
		return nil
	}
	return errors.Join(context.Cause(work), err)
}

// work runs one session for each identity that the edge gets.
func (p *process) work(ctx context.Context) error {
	who, err := p.findIdentity(ctx)
	for sessions := 1; err == nil; sessions++ {
		next, ended := p.runSession(ctx, who)
		switch {
		case errors.Is(ended, errRemoved):
			if err := p.folder.wipe(); err != nil {
				return err
			}
			next, err = p.findIdentity(ctx)
		case next == nil:
			return ended
		case !next.Continue(who.Credentials):
			err = p.folder.wipe()
		}
		who = next
		_ = pause(ctx, retries.After(sessions)) // A balancer that leads to two clusters would end one after the other.
	}
	return err
}

// listen starts the servers. stop may be called several times, and returns when they have ended.
func (p *process) listen(fail func(error)) (stop func(), err error) {
	var servers []*http.Server
	var serving sync.WaitGroup
	stop = sync.OnceFunc(func() {
		p.shutDown(servers)
		serving.Wait()
	})
	start := func(flag, address string, handler http.Handler, secure *tls.Config) (net.Addr, error) {
		listener, err := p.cfg.Network.Listen(address)
		if err != nil {
			stop()
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		listener = connection.NewListener(listener, connection.ListenerConfig{MaxConnections: maxConnections, PlainHTTP: secure == nil, Logger: p.cfg.Log})
		server := connection.NewServer(p.withProbes(handler), secure, p.cfg.Log)
		servers = append(servers, server)
		serve := server.Serve
		if secure != nil {
			serve = func(l net.Listener) error { return server.ServeTLS(l, "", "") }
		}
		serving.Go(func() {
			if err := serve(listener); !errors.Is(err, http.ErrServerClosed) {
				fail(fmt.Errorf("serve on %s: %w", address, err))
			}
		})
		return listener.Addr(), nil
	}
	var secure *tls.Config
	if p.cfg.TLSCert != "" {
		own, err := certificate.OpenCertificate(p.cfg.TLSCert, p.cfg.TLSKey, p.cfg.Log)
		if err != nil {
			return nil, fmt.Errorf("--tls-cert: %w", err)
		}
		p.followed = append(p.followed, own.Files)
		secure = certificate.TLSConfig(own, nil)
	}
	address, err := start("--listen", p.cfg.Listen, p.activity.watch(p.servePull), secure)
	if err == nil && p.cfg.MetricsListen != "" {
		_, err = start("--metrics-listen", p.cfg.MetricsListen, p.metrics.handler(), nil)
	}
	if err == nil && p.cfg.Listening != nil {
		p.cfg.Listening(address)
	}
	return stop, err
}

func (p *process) withProbes(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch s := p.session.Load(); {
		case r.URL.Path != "/livez" && r.URL.Path != "/readyz":
			next.ServeHTTP(w, r)
		case r.URL.Path == "/readyz" && p.activity.stopping.Load():
			http.Error(w, "this edge is shutting down", http.StatusServiceUnavailable)
		case r.URL.Path == "/livez" || s != nil && (s.connected.Load() || s.lease.holds()):
			fmt.Fprintln(w, "ok")
		default:
			http.Error(w, "this edge is not in touch with its cluster: its log says why", http.StatusServiceUnavailable)
		}
	})
}

// Package node is one atoll process: it opens the layers in the order of their dependencies,
// brings the node into its cluster, watches the other nodes, and closes everything in reverse
// order. It has no domain logic.
package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/hostbook"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/health/debug"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/settings"
)

// Node is one process of the cluster.
type Node struct {
	cfg settings.Config
	log zerolog.Logger
	// network makes all connections, and dial those to other nodes.
	network dial.Network
	dial    transport.Dialer
	// listenTCP opens a port, and listenOperator the operator's socket of a data folder.
	listenTCP, listenOperator listenFunc

	// hostBook finds the other nodes for dial.
	hostBook *hostbook.Book
	// logQueue passes the log's lines on; nil if that is not known.
	logQueue *outside.Log

	// fatal receives the error after which the node must not go on.
	fatal chan error

	// tune changes the blob store's configuration; nil to leave it.
	tune func(*blobstore.Config)
	// lifetime is that of the certificates that this node signs.
	lifetime time.Duration
	// seams let tests put something between the parts.
	seams Seams
	// opened is set by Run once the parts are open.
	opened atomic.Pointer[parts]
	// enrolling is set while the node may be waiting for its certificate.
	enrolling atomic.Bool
	// configFault says why the configuration file, changed since the start, can't be used.
	configFault *operator.ConfigFault
	// shown are the settings that it runs with, for operators.
	shown debug.Settings
	// nextConfig is what a restart would use, if the configuration was loaded again.
	nextConfig  atomic.Pointer[settings.Config]
	layerReader layerReader
	// joinToken reads the join token only once, since its file may be a pipe. token names it.
	joinToken func() (*identity.Token, error)
	token     string
	// formerAuthority is the cluster's CA, from the state of an id that this process has given up; nil for none.
	formerAuthority *identity.Authority
	// notes are for the status, from before the node was opened.
	notes []string
	// rescuing is set while the node runs inside 'atoll node rescue'.
	rescuing bool
}

// Option changes what a node is built from, for tests.
type Option func(*Node)

// WithDialer replaces how the node opens connections to other nodes.
func WithDialer(dial transport.Dialer) Option { return func(n *Node) { n.dial = dial } }

// WithNetwork puts the node's ports, its operator's socket and all its connections on a network in memory.
func WithNetwork(network socket.Network) Option {
	return func(n *Node) {
		n.network.Sockets = network
		n.dial = nil
		n.listenTCP = network.Listen
		n.listenOperator = func(dir string) (net.Listener, error) { return socket.ListenOn(network, dir) }
	}
}

// WithResolver replaces how the node looks up names.
func WithResolver(resolver dial.Resolver) Option {
	return func(n *Node) { n.network.Resolver = resolver }
}

// WithBlobstore changes the configuration of the blob store.
func WithBlobstore(tune func(*blobstore.Config)) Option { return func(n *Node) { n.tune = tune } }

// WithCertificateLifetime changes the lifetime of the certificates that the node signs.
func WithCertificateLifetime(lifetime time.Duration) Option {
	return func(n *Node) { n.lifetime = lifetime }
}

// New returns a node for Run. It uses neither disk nor network.
func New(cfg settings.Config, log zerolog.Logger, options ...Option) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	n := &Node{
		cfg:   cfg,
		log:   log.With().Str("node", cfg.Name).Logger(),
		fatal: make(chan error, 1), lifetime: identity.IssuedLifetime, configFault: &operator.ConfigFault{},
		listenTCP: settings.ListenTCP, listenOperator: socket.Listen, joinToken: sync.OnceValues(cfg.JoinToken),
	}
	for _, option := range options {
		option(n)
	}
	return n, nil
}

// ErrFatal marks an error of Run after which the process must exit at once, without an orderly
// stop: its disk or its state can't be trusted.
var ErrFatal = errors.New("node can't go on")

// die reports a fatal error. It never returns, since its caller must not go on.
func (n *Node) die(err error) {
	select {
	case n.fatal <- fmt.Errorf("%w: %w", ErrFatal, err):
	default: // the first one counts
	}
	select {}
}

// Run starts the node and returns once ctx has ended and the node has stopped in order, or when
// the node can't go on.
func (n *Node) Run(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- n.serve(ctx) }() // the receive below waits for it
	select {
	case err := <-done:
		return explainLostWrites(err)
	case err := <-n.fatal:
		return n.noteDamage(explainLostWrites(err)) // nothing is closed: that could hang on the same disk
	}
}

// serve opens the node and runs it until ctx ends. After a fatal error it may never return.
func (n *Node) serve(ctx context.Context) error {
	n.log.Info().Str("release", upgrade.Release()).Msg("atoll starts")
	n.prepare()
	err := n.serveOnce(ctx)
	if !errors.Is(err, identity.ErrRemoved) || n.rescuing {
		return err
	}
	if done, failure := n.giveUpID(n.token, errors.Is(err, errReplacedHere)); !done || failure != nil {
		return errors.Join(err, failure)
	}
	return n.serveOnce(ctx)
}

// prepare reads what the node needs before it is opened.
func (n *Node) prepare() {
	if err := n.cfg.SilentFiles(); err != nil {
		n.log.Error().Err(err).Msg("files that the settings name don't answer")
	}
	if file, read := n.cfg.TokenFile, n.joinToken; n.cfg.IsMember() {
		n.joinToken = func() (*identity.Token, error) {
			return outside.Read(file, func(string) (*identity.Token, error) { return read() })
		}
	}
	n.cfg.LogWarnings(n.log)
	n.token = n.tokenName()
	n.openHostBook()
}

func (n *Node) serveOnce(ctx context.Context) error {
	p, err := n.openSound(ctx)
	if err != nil {
		return err
	}
	n.opened.Store(p)
	return errors.Join(p.run(ctx, n.listenOperator), p.close())
}

// Metadata returns the state of a running node, for tests; nil before it is open.
func (n *Node) Metadata() *metadata.Store {
	if p := n.opened.Load(); p != nil {
		return p.store
	}
	return nil
}

// ID returns the node's id, a UUID; empty before it is open.
func (n *Node) ID() string {
	if p := n.opened.Load(); p != nil {
		return p.self.Id
	}
	return ""
}

package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

const (
	// shardLinks stands for links in MayCall, which otherwise takes gRPC methods.
	shardLinks = "/atoll.v1.Shards/links"
	// connectTimeout bounds the wait for the first packet of another node. TCP asks twice in that time, and callers dial again.
	connectTimeout = 2 * time.Second
)

// linkKeepAlive detects a vanished peer in about 8 s. blobstore detects one whose process was stopped.
var linkKeepAlive = net.KeepAliveConfig{Enable: true, Idle: keepaliveTime, Interval: time.Second, Count: 3}

// DialShards opens a link to the node at an address.
func (p *Pool) DialShards(ctx context.Context, address string) (net.Conn, error) {
	return p.dialDirect(ctx, protocolShards, Target{address, p.nodeAt(address)})
}

// dialDirect opens a connection that is not gRPC's.
func (p *Pool) dialDirect(ctx context.Context, protocol string, to Target) (net.Conn, error) {
	conn, err := p.connect(ctx, to.Address)
	if err != nil {
		return nil, err
	}
	keepAlive(conn)
	return secure(ctx, conn, p.tls.Client(protocol, to.Node), p.Pacer, handshakeTimeout)
}

func (p *Pool) connect(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return p.dial(ctx, "tcp", address)
}

// secure does a client's handshake, which may stand still for as long as patience. It closes the connection if that fails.
func secure(ctx context.Context, conn net.Conn, config *tls.Config, pacer *flow.Pacer, patience time.Duration) (net.Conn, error) {
	paced := flow.NewConn(conn)
	secured := tls.Client(link.NewCorkedConn(paced), config)
	if err := shakeHands(ctx, secured, patience); err != nil {
		conn.Close()
		return nil, fmt.Errorf("secure connection to %s: %w", conn.RemoteAddr(), err)
	}
	joinLane(pacer, paced, secured.ConnectionState(), "calls")
	return secured, nil
}

func shakeHands(ctx context.Context, conn *tls.Conn, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, longestHandshake)
	defer cancel()
	return whileMoving(conn, patience, func() error { return conn.HandshakeContext(ctx) })
}

// joinLane paces the protocols that carry much. Each has a lane for this node's calls and one for its answers, so that entries
// never wait for shards, nor the shards of pushes for those of pulls.
func joinLane(pacer *flow.Pacer, conn *flow.Conn, state tls.ConnectionState, side string) {
	if len(state.PeerCertificates) == 0 {
		return
	}
	node, _ := identity.CertifiedNode(state.PeerCertificates[0]) // verified in the handshake
	switch state.NegotiatedProtocol {
	case protocolShards, protocolRaft:
		pacer.JoinNode(conn, node.Name, state.NegotiatedProtocol+" "+side)
	case protocolProbe: // A probe fills its lane on purpose, which says nothing about the node.
		pacer.JoinNode(conn, "", node.Name)
	}
}

// keepAlive makes the kernel detect that the other end of a connection has vanished, with or without unacknowledged data.
func keepAlive(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(linkKeepAlive) // on failure, a vanished peer is detected later
		dial.BoundSilence(tcp, keepaliveTime+keepaliveTimeout)
	}
}

// AdmitLink returns an error unless the node that opened a link, and says it is of clusterID, may use it. own is this node's cluster.
func (g *Gate) AdmitLink(conn net.Conn, clusterID, own string) error {
	admitted, ok := conn.(*nodeConn)
	if !ok {
		return errors.New("connection did not come through the cluster port")
	}
	if err := g.MayCall(admitted.node, shardLinks); err != nil {
		return err
	}
	return sameCluster(clusterID, own)
}

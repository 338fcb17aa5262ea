package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/atollregistry/atoll/blobstore"
)

const (
	// shardLinks stands for links in MayCall, which otherwise takes gRPC methods.
	shardLinks = "/atoll.v1.Shards/links"
	// directDialTimeout bounds opening a link or a line, handshake included.
	directDialTimeout = 2 * time.Second
)

// linkKeepAlive detects a vanished peer in about 8 s. blobstore detects one whose process was stopped.
var linkKeepAlive = net.KeepAliveConfig{Enable: true, Idle: keepaliveTime, Interval: time.Second, Count: 3}

// DialShards opens a link to the node at an address.
func (p *Pool) DialShards(ctx context.Context, address string) (net.Conn, error) {
	return p.dialDirect(ctx, protocolShards, Target{address, p.nodeAt(address)})
}

// dialDirect opens a connection that is not gRPC's.
func (p *Pool) dialDirect(ctx context.Context, protocol string, to Target) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, directDialTimeout)
	defer cancel()
	conn, err := p.dial(ctx, "tcp", to.Address)
	if err != nil {
		return nil, err
	}
	keepAlive(conn)
	conn = blobstore.NewCorkedConn(conn)
	secured := tls.Client(conn, p.tls.Client(protocol, to.Node))
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("secure connection to %s: %w", to.Address, err), conn.Close())
	}
	return secured, nil
}

// keepAlive makes the kernel detect that the other end of a connection has vanished, with or without unacknowledged data.
func keepAlive(conn net.Conn) {
	if corked, ok := conn.(*blobstore.CorkedConn); ok {
		conn = corked.Conn
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(linkKeepAlive) // on failure, a vanished peer is detected later
		_ = boundUnanswered(tcp, keepaliveTime+keepaliveTimeout)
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

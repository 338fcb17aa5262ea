package node

import (
	"net"

	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/gateway/listener/connection"
)

const (
	// maxClientConnections is the most connections that clients may have open by default.
	maxClientConnections = 16384
	// maxOperationsConnections is how many there may be to the operations port.
	maxOperationsConnections = 1024
	// fallbackFileLimit is taken for the process's limit of open files if it can't be
	// asked.
	fallbackFileLimit = 1024
)

// clientListener is the registry port, bounded.
func (p *parts) clientListener() net.Listener {
	limit := p.cfg.Limits.Connections
	if limit == 0 {
		limit = connectionLimit()
	}
	listener := connection.NewListener(p.listeners.registry, connection.ListenerConfig{
		MaxConnections: limit, PlainHTTP: p.cfg.Registry.PlainHTTP, Logger: p.component("gateway"), Metrics: p.metrics,
		TrustedProxies: p.proxies, ProxyNotes: &p.proxyNotes, Pacer: p.cluster.Pacer,
	})
	p.places.Watch(listener)
	return listener
}

// operationsListener is the operations port, bounded. Some balancers put a PROXY header
// in front of their checks, too.
func (p *parts) operationsListener() net.Listener {
	return connection.NewListener(p.listeners.operations, connection.ListenerConfig{
		MaxConnections: maxOperationsConnections, PlainHTTP: true, Logger: p.component("operations"),
		TrustedProxies: p.proxies, ProxyNotes: &p.proxyNotes,
	})
}

// connectionLimit leaves half of the files that the process may open to shards, the log
// and the other nodes: whoever opens connections must not take those away.
func connectionLimit() int {
	files, err := linux.FileLimit()
	if err != nil {
		files = fallbackFileLimit
	}
	return int(min(files/2, maxClientConnections))
}

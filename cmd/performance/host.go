package main

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
)

const (
	loopback = "127.0.0.1"
	// Ports are looked for below those that Linux gives to connections on their way out, since a
	// server that is started anew needs its own again.
	defaultFirstPort, lastPort = 20_000, 32_000
	// hostPorts is how many addresses a host has.
	hostPorts = 3
)

// host is where a node or a peer runs.
type host struct {
	// The addresses for clients, other nodes and operators.
	registry, cluster, operations string
	// named is a HOST:PORT that stands for registry, or empty. Nodes don't redirect to another host's IP address.
	named string
	// enter stands before a command that is to run there.
	enter []string
	// disk is the folder of its data within that of the server, or empty.
	disk string
	// keeper is the id of a process in its network namespace, if it has one of its own.
	keeper int
}

// url is where clients reach it.
func (h host) url() string { return "https://" + cmp.Or(h.named, h.registry) }

// ports hands out ports on loopback, each once.
type ports struct{ next int }

// hosts returns n hosts at whose addresses nothing listens now.
func (p *ports) hosts(n int) (hosts []host, err error) {
	var addresses []string
	for ; len(addresses) < hostPorts*n; p.next++ {
		if p.next > lastPort {
			return nil, fmt.Errorf("too few ports up to %d are free: lower --first-port", lastPort)
		}
		address := net.JoinHostPort(loopback, strconv.Itoa(p.next))
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			addresses = append(addresses, address)
		}
	}
	for own := range slices.Chunk(addresses, hostPorts) {
		hosts = append(hosts, host{registry: own[0], cluster: own[1], operations: own[2]})
	}
	return hosts, nil
}

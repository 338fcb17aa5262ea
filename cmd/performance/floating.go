package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/bench"
)

const (
	// firstFloating is the last byte of the first floating address. The hosts are below it.
	firstFloating = 201
	// floatingPort is the registry port of hosts with links.
	floatingPort = ":5000"
)

// floatingRow is link-pull-3 as the production guide sets it up: clients know only the floating addresses and the cluster's own CA.
func floatingRow(o *options) row {
	load := bench.Config{Workload: "pull", Size: 8 * mib, Blobs: 2, Popular: true, Clients: 3 * clientsPerLink}
	return row{
		name: "floating", what: fmt.Sprintf("pull popular layers of 8 MiB from the floating addresses of three nodes, %d Mbit/s each", o.linkMbit),
		nodes: 3, linkMbit: o.linkMbit, floating: true, long: true, noWarmUp: true, by: bench.BytesPerSecond, aims: aims{least: 2.7}, load: load,
	}
}

// floatingAddresses returns one address for each node.
func (c *cluster) floatingAddresses() (addresses []string) {
	for i := range c.hosts {
		addresses = append(addresses, fmt.Sprint(subnet, firstFloating+i))
	}
	return addresses
}

// registryFlags say where a node listens for clients, and which certificate it shows.
func (c *cluster) registryFlags(h host) []string {
	if c.floating {
		return []string{"--registry-listen=" + floatingPort, "--registry-tls-issue=" + strings.Join(c.floatingAddresses(), ",")}
	}
	return []string{"--registry-listen=" + h.registry, "--registry-tls-cert=" + c.certFile, "--registry-tls-key=" + c.keyFile}
}

// float starts the address helpers, adds the floating addresses, and waits until all of them answer.
func (c *cluster) float(ctx context.Context) error {
	for i, n := range c.nodes {
		argv := []string{c.program, "address", "serve", "--data=" + n.data, "--allow=" + subnet + "0/24"}
		helper, err := c.startServer(n.data+"-address.log", slices.Concat(c.hosts[i].enter, argv))
		if err != nil {
			return err
		}
		c.helpers = append(c.helpers, helper)
	}
	err := await(ctx, c.helpers[0], func(ctx context.Context) error {
		return runCommand(c.onFirstNode(ctx, append([]string{"address", "add"}, c.floatingAddresses()...)...))
	})
	if err != nil {
		return err
	}
	if err := await(ctx, c.helpers[0], c.dialFloating); err != nil {
		return err
	}
	return c.trustOwnCA(ctx)
}

func (c *cluster) dialFloating(ctx context.Context) error {
	for _, address := range c.floatingAddresses() {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address+floatingPort)
		if err != nil {
			return err
		}
		conn.Close()
	}
	return nil
}

// trustOwnCA gives the clients the CA that the cluster has created.
func (c *cluster) trustOwnCA(ctx context.Context) error {
	shown, err := c.onFirstNode(ctx, "ca", "registry", "--json").Output()
	if err != nil {
		return fmt.Errorf("ask for the registry's CA: %w", err)
	}
	var ca struct{ Certificate string }
	err = json.Unmarshal(shown, &ca)
	c.certPEM = []byte(ca.Certificate)
	return err
}

func (c *cluster) onFirstNode(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.program, append(args, "--data="+c.nodes[0].data)...)
	cmd.Env = environment(cmd.Environ())
	return cmd
}

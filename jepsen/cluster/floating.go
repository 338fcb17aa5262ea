package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
)

// ListenEverywhere is the flag for Config.Settings that floating addresses need.
const ListenEverywhere = "--registry-listen=:" + registryPort

// FloatingURL returns where the registry port is at a floating address, without TLS.
func FloatingURL(address string) string { return "http://" + net.JoinHostPort(address, registryPort) }

// floating is what Float was given.
type floating struct {
	ctx       context.Context
	subnet    netip.Prefix
	addresses []string
}

// FloatingAddresses returns those that Float has added.
func (c *Cluster) FloatingAddresses() []string {
	if c.floating == nil {
		return nil
	}
	return c.floating.addresses
}

// Float starts the helper for floating addresses beside each node, and adds the addresses. The helpers run until ctx ends.
func (c *Cluster) Float(ctx context.Context, subnet netip.Prefix, addresses []string) error {
	c.floating = &floating{ctx, subnet, addresses}
	for _, n := range append(c.DataNodes(), c.Spares()...) {
		if err := n.StartHelper(); err != nil {
			return fmt.Errorf("start the address helper of %s: %w", n.Name, err)
		}
	}
	err := c.Eventually(ctx, FormTimeout, "the floating addresses are added", func() error {
		_, err := c.DataNodes()[0].Command(ctx, append([]string{"cluster", "address", "add"}, addresses...)...)
		return err
	})
	if err != nil {
		return err
	}
	return c.WaitHeld(ctx, addresses)
}

// KillHelper kills the node's address helper, and says how it has ended.
func (n *Node) KillHelper() string { return n.killHelper() }

// StartHelper starts the address helper beside a node of a cluster with floating addresses.
func (n *Node) StartHelper() error {
	logFile, err := os.OpenFile(filepath.Join(n.cluster.cfg.Dir, "addresses-of-"+n.Name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer logFile.Close()
	ctx, kill := context.WithCancel(n.cluster.floating.ctx)
	cmd := exec.CommandContext(ctx, n.Program(), "cluster", "address", "serve",
		"--data="+n.Folders[0], "--allow="+n.cluster.floating.subnet.String())
	cmd.Stdout, cmd.Stderr = logFile, logFile
	cmd.SysProcAttr = ChildAttributes()
	if err := n.host.Do(cmd.Start); err != nil {
		kill()
		return err
	}
	ended := make(chan string, 1)
	n.killHelper = func() string {
		kill()
		return <-ended
	}
	n.cluster.all.Go(func() {
		how := exitText(cmd.Wait())
		if ctx.Err() == nil {
			n.cluster.cfg.Log("the address helper of %s ended by itself: %s", n.Name, how)
		}
		ended <- how
	})
	return nil
}

// WaitHeld waits until each floating address answers, and exactly one host has it. It asks the kernel, not the cluster.
func (c *Cluster) WaitHeld(ctx context.Context, addresses []string) error {
	return c.Eventually(ctx, FormTimeout, "each floating address has one holder", func() error {
		for _, address := range addresses {
			if holders := c.holders(address); len(holders) != 1 {
				return fmt.Errorf("%s is on the hosts %v", address, holders)
			}
			if _, err := c.client.Do(ctx, http.MethodGet, c.URLAt(address)+"/v2/", nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// holders returns the nodes on whose hosts a socket can be bound to an address.
func (c *Cluster) holders(address string) (names []string) {
	bind := func() error {
		listener, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
		if err != nil {
			return err
		}
		return listener.Close()
	}
	for _, n := range c.nodes {
		if n.host.Do(bind) == nil {
			names = append(names, n.Name)
		}
	}
	return names
}

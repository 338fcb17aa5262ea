package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// witnessZone is the zone of the witness, which no other node has.
const witnessZone = "witness"

// Zone returns the node's zone, which is empty in a cluster without zones.
func (n *Node) Zone() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.zone
}

// SetZone changes the zone that the node has from its next start on.
func (n *Node) SetZone(zone string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.zone = zone
}

// IsWitness reports whether the node only votes: it holds no shards, and has no registry port.
func (n *Node) IsWitness() bool { return n.witness }

// HasZones reports whether the nodes are in zones, of which the cluster must survive the loss of any one.
func (c *Cluster) HasZones() bool { return len(c.cfg.Zones) > 0 }

// DataNodes returns the members that hold shards and serve clients.
func (c *Cluster) DataNodes() []*Node { return slices.DeleteFunc(c.Members(), (*Node).IsWitness) }

// InZone returns the members in a zone.
func (c *Cluster) InZone(zone string) []*Node {
	return slices.DeleteFunc(c.Members(), func(n *Node) bool { return n.Zone() != zone })
}

// AddWitness starts the witness, if the cluster is to have one, and asks for the protection of zones.
func (c *Cluster) AddWitness(ctx context.Context) error {
	if !c.cfg.Witness {
		return nil
	}
	asked, witness := c.Members()[0], c.nodes[len(c.nodes)-1]
	witness.SetProgram(asked.Program())
	c.SetMember(witness, true)
	if err := witness.Start(); err != nil {
		return err
	}
	if err := c.WaitJoined(ctx, witness); err != nil {
		return err
	}
	return c.Eventually(ctx, commandTimeout, "redundancy is set to zone", func() error {
		_, err := asked.Command(ctx, "cluster", "settings", "set", "redundancy", "zone")
		return err
	})
}

// WaitZonesProtected waits until the status says that the cluster survives the loss of any one zone.
func (c *Cluster) WaitZonesProtected(ctx context.Context, timeout time.Duration) error {
	return c.Eventually(ctx, timeout, "the cluster survives the loss of any zone", func() error {
		status, err := c.View(ctx)
		if err == nil && !status.Survives.Zone {
			err = fmt.Errorf("the status says that it does not, and is %s: %v", status.Health, status.Problems)
		}
		return err
	})
}

// VerifyZones waits until zones are protected, and reads everything back without the first zone, which is the largest.
func (c *Cluster) VerifyZones(ctx context.Context) error {
	if !c.HasZones() {
		return errors.New("the cluster has no zones")
	}
	if err := c.WaitZonesProtected(ctx, SettleTimeout); err != nil {
		return err
	}
	return c.verifyWithout(ctx, c.InZone(c.cfg.Zones[0]))
}

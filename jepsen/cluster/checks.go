package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// SettleTimeout is the time for a healed cluster to settle: wiped nodes get all their shards back, and unrecorded ones are
// swept.
const SettleTimeout = 180 * time.Second

// WaitHealthy waits until every member reports that the cluster is healthy: all nodes answer, and every blob has all its shards.
func (c *Cluster) WaitHealthy(ctx context.Context) error {
	return c.Eventually(ctx, SettleTimeout, "every node reports a healthy cluster", func() error { return c.healthy(ctx) })
}

// WaitSame waits until all members have the same state.
func (c *Cluster) WaitSame(ctx context.Context) error {
	return c.Eventually(ctx, SettleTimeout, "all nodes have the same state", func() error { return c.same(ctx) })
}

// WaitSwept waits until each member has as many shard files as are recorded. Call ScrubClean first: only if no shard is missing,
// equal numbers mean that no file is unrecorded.
func (c *Cluster) WaitSwept(ctx context.Context) error {
	return c.Eventually(ctx, SettleTimeout, "the shards on the disks are those of the records", func() error { return c.shards(ctx) })
}

func (c *Cluster) healthy(ctx context.Context) error {
	members := c.Members()
	for _, n := range members {
		status, err := n.Status(ctx)
		if err != nil {
			return err
		}
		if status.Health != "ok" || len(status.Nodes) != len(members) {
			return fmt.Errorf("%s reports %d nodes, %s: %v", n.Name, len(status.Nodes), status.Health, status.Problems)
		}
	}
	return nil
}

// ErrDiverged is returned if two nodes have different states at the same log index, which never heals.
var ErrDiverged = errors.New("states differ")

// same compares the states of all members. It asks them at the same time, since even an idle cluster writes every few seconds.
func (c *Cluster) same(ctx context.Context) error {
	members := c.Members()
	told, faults := statuses(ctx, members)
	hashes, names := make(map[uint64]string), make(map[uint64]string)
	for i, n := range members {
		status := told[i]
		if status == nil {
			continue
		}
		if other, ok := hashes[status.StateIndex]; ok && other != status.StateHash {
			return fmt.Errorf("%w at log index %d: %s has %s, %s has %s", ErrDiverged, status.StateIndex, names[status.StateIndex], other, n.Name, status.StateHash)
		}
		hashes[status.StateIndex], names[status.StateIndex] = status.StateHash, n.Name
	}
	if err := errors.Join(faults...); err != nil {
		return err
	}
	if len(hashes) > 1 {
		return fmt.Errorf("nodes are at different log indexes: %v", names)
	}
	return nil
}

// shards compares the number of each node's shard files with the records.
func (c *Cluster) shards(ctx context.Context) error {
	members := c.Members()
	status, err := members[0].Status(ctx)
	if err != nil {
		return err
	}
	for _, n := range members {
		files, err := n.ShardFiles()
		if err != nil {
			return err
		}
		told := status.Find(n.Name)
		if told == nil {
			return fmt.Errorf("%s does not know of %s", members[0].Name, n.Name)
		}
		if told.Shards != len(files) {
			return fmt.Errorf("%s has %d shard files, but %d are recorded", n.Name, len(files), told.Shards)
		}
	}
	return nil
}

// ShardFiles returns the paths of a node's shards.
func (n *Node) ShardFiles() ([]string, error) {
	var shards []string
	for _, folder := range n.Folders {
		files, err := filepath.Glob(filepath.Join(folder, "shards", "??", "*"))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
				shards = append(shards, file)
			}
		}
	}
	return shards, nil
}

// Verify reads everything back while as many nodes are down as may be lost. It kills them, and starts them again.
func (c *Cluster) Verify(ctx context.Context) error {
	nodes := c.DataNodes()
	return c.verifyWithout(ctx, nodes[len(nodes)-c.Parity():])
}

func (c *Cluster) verifyWithout(ctx context.Context, without []*Node) error {
	asked := slices.DeleteFunc(c.DataNodes(), func(n *Node) bool { return slices.Contains(without, n) })[0]
	for _, n := range without {
		if err := n.Kill(); err != nil {
			return err
		}
	}
	_, err := asked.command(ctx, dataTimeout, "cluster", "verify")
	if err != nil {
		err = fmt.Errorf("without %v: %w", NamesOf(without), err)
	}
	for _, n := range without {
		err = errors.Join(err, n.Start())
	}
	return errors.Join(err, c.WaitReady(ctx, SettleTimeout), c.WaitHealthy(ctx))
}

// NamesOf returns the nodes' names.
func NamesOf(nodes []*Node) []string {
	called := make([]string, len(nodes))
	for i, n := range nodes {
		called[i] = n.Name
	}
	return called
}

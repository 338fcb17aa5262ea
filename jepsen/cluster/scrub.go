package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

const (
	// cleanTimeout bounds ScrubClean. Recorded shards are repaired between two passes, but unrecorded ones stay damaged until
	// they are swept, after a grace and two eras. Each era takes a leader, which may change on a busy machine.
	cleanTimeout = 2 * SettleTimeout
	cleanPause   = 3 * time.Second
)

// Found is the result of a scrub.
type Found struct {
	// Shards counts all that were read, Damaged and Missing the bad ones.
	Shards, Damaged, Missing int
}

// scrubbed is a node in 'atoll cluster scrub --json'.
type scrubbed struct {
	Node    string `json:"node"`
	Error   string `json:"error"`
	Running bool   `json:"running"`
	// Last is the last finished pass, or nil.
	Last *struct {
		Started                  time.Time
		Shards, Damaged, Missing int
	} `json:"last"`
}

// Scrub makes all members read all their shards, and repeats that until each has done so.
func (c *Cluster) Scrub(ctx context.Context) (found Found, err error) {
	err = c.Eventually(ctx, dataTimeout, "every node has read all its shards again", func() error {
		found, err = c.scrub(ctx)
		return err
	})
	return found, err
}

// ScrubClean repeats scrubs until one finds no damage. It fails with ErrNotSo after cleanTimeout.
func (c *Cluster) ScrubClean(ctx context.Context) error {
	began := time.Now()
	for {
		found, err := c.Scrub(ctx)
		if err != nil || found.Damaged+found.Missing == 0 {
			return err
		}
		c.cfg.Log("of %d shards %d were damaged and %d missing", found.Shards, found.Damaged, found.Missing)
		if time.Since(began) > cleanTimeout {
			return fmt.Errorf("%w after %s of scrubs: all shards are whole: %d are damaged and %d missing", ErrNotSo, cleanTimeout, found.Damaged, found.Missing)
		}
		if err := c.WaitHealthy(ctx); err != nil {
			return err
		}
		pause := time.NewTimer(cleanPause)
		select {
		case <-ctx.Done():
		case <-pause.C:
		}
		pause.Stop()
	}
}

// scrub makes all members read their shards once.
func (c *Cluster) scrub(ctx context.Context) (Found, error) {
	asked := c.Members()[0]
	if ready := c.Ready(); len(ready) > 0 {
		asked = ready[0]
	}
	before, err := asked.scrubs(ctx)
	if err != nil {
		return Found{}, err
	}
	after, err := asked.scrubs(ctx, "--now")
	if err != nil {
		return Found{}, err
	}
	var names []string
	for _, n := range c.DataNodes() {
		names = append(names, n.Name)
	}
	return sum(names, before, after)
}

// scrubs runs the command. If it fails with output, it has found damage, which is no error here.
func (n *Node) scrubs(ctx context.Context, args ...string) (map[string]scrubbed, error) {
	out, err := n.command(ctx, dataTimeout, append([]string{"cluster", "scrub", "--json"}, args...)...)
	var told []scrubbed
	if decodeErr := json.Unmarshal([]byte(out), &told); decodeErr != nil {
		return nil, errors.Join(err, decodeErr)
	}
	byNode := make(map[string]scrubbed, len(told))
	for _, one := range told {
		byNode[one.Node] = one
	}
	return byNode, nil
}

// sum adds up the results. It fails if a node's is missing, or is that of an earlier pass because the node missed the command.
func sum(names []string, before, after map[string]scrubbed) (Found, error) {
	var found Found
	for _, name := range names {
		told, ok := after[name]
		switch {
		case !ok:
			return Found{}, fmt.Errorf("no result for the shards of %s", name)
		case told.Error != "" || told.Running || told.Last == nil:
			return Found{}, fmt.Errorf("%s did not read all its shards: %s", name, told.Error)
		}
		if old := before[name].Last; old != nil && old.Started.Equal(told.Last.Started) {
			return Found{}, fmt.Errorf("%s did not start a new scrub", name)
		}
		found.Shards += told.Last.Shards
		found.Damaged += told.Last.Damaged
		found.Missing += told.Last.Missing
	}
	return found, nil
}

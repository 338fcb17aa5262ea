package node

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/recovery/rescue"
)

// Rescue is called instead of Run for a node that has stopped with acknowledged writes that its cluster has lost. It runs the node
// until those are back, or with discard until they are given up, and writes a report to out. After an error or a crash it has to
// be called again: Run refuses to start until then.
func (n *Node) Rescue(ctx context.Context, discard bool, out io.Writer) error {
	if err := rescue.Begin(n.cfg.Home(), n.cfg.Name, discard); err != nil {
		return err
	}
	fmt.Fprintln(out, "Waiting for this node to catch up with its cluster, which needs a leader.")
	n.rescuing = true
	running, stop := context.WithCancel(ctx)
	defer stop()
	rescued := make(chan error, 1)
	go func() { // ends with running, unless the node's disk hangs
		defer stop()
		rescued <- n.rescueWhenReady(running, discard, out)
	}()
	err := n.Run(running)
	stop()
	if errors.Is(err, ErrFatal) {
		return err
	}
	failure := <-rescued
	if errors.Is(failure, context.Canceled) {
		failure = errors.New("the rescue was interrupted: run 'atoll node rescue' again")
	}
	return errors.Join(err, failure)
}

func (n *Node) rescueWhenReady(ctx context.Context, discard bool, out io.Writer) error {
	p := n.opened.Load()
	for ; p == nil || p.ready.forWrites() != nil || p.replica.RolledBack(); p = n.opened.Load() {
		if err := loop.Sleep(ctx, readinessRetry); err != nil {
			return err
		}
	}
	if err := p.trail.CheckAudit(); err != nil {
		return err
	}
	p.peers.AskAll(ctx) // A quorum can come before the first heartbeats, by which the rescue knows whose shards it can read.
	work := &rescue.Rescue{
		Folder: p.folder, Store: p.store, Blobs: p.blobs, Reachable: p.peers.Reachable, Registry: &p.handler, Log: p.component("rescue"), Out: out,
	}
	err, change := work.Run(ctx, discard), "bring back lost writes"
	if discard {
		change = "give up lost writes"
	}
	p.trail.RecordChange(ctx, "rescue", p.self.Name, change, err)
	return err
}

package main

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/nemesis"
)

// With --filled, the cluster's own shards take most of the disks before the faults begin, and repair must not use up the rest.

const (
	// filledPercent is how full the disks are, and filledDiskBytes their size: small enough to be filled in seconds.
	filledPercent   = 60
	filledDiskBytes = 512 << 20
	// outOfSpace: a push was refused or history was evicted, although clients had not filled the disks.
	outOfSpace = "out of space"
	// fullDisk is the nemesis that causes just that.
	fullDisk = "full-disk"
)

// eviction matches what a leader logs when history goes for lack of space.
var eviction = regexp.MustCompile(`(?m)^.*"message":"[^"]*history was evicted.*$`)

// fill fills the disks if the run asks for that.
func (r *run) fill(ctx context.Context, c *cluster.Cluster) error {
	if !r.options.filled {
		return nil
	}
	if err := c.WaitHealthy(ctx); err != nil { // A node that is late would get no shards.
		return err
	}
	if err := c.FillWithImages(ctx, filledPercent); err != nil {
		return err
	}
	return r.checkFullness(c, "before the faults")
}

// checkFullness finds disks that are emptier than the run asks for.
func (r *run) checkFullness(c *cluster.Cluster, when string) error {
	if !r.options.filled {
		return nil
	}
	percent, err := c.Fullness()
	if err != nil {
		return err
	}
	r.say("shards take %.1f %% of the disks %s", percent, when)
	if percent < filledPercent {
		r.verdict.anomaly(tooLittle, "shards took %.1f %% of the disks %s, less than %d %%: see run.log", percent, when, filledPercent)
	}
	return nil
}

// unrepaired returns the long absences, if the run has filled disks and has yet to make repair work on them.
func (r *run) unrepaired(faults []history.Fault) []nemesis.Nemesis {
	if !r.options.filled || slices.ContainsFunc(faults, func(fault history.Fault) bool { return slices.Contains(longAbsences, fault.Kind) }) {
		return nil
	}
	return named(r.nemeses, longAbsences...)
}

// judgeSpace finds pushes that were refused for lack of space.
func (r *run) judgeSpace(ops []history.Op) {
	refused := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Status != http.StatusInsufficientStorage })
	if r.verdict.Filled && len(refused) > 0 {
		first := refused[0]
		r.verdict.anomaly(outOfSpace, "%d requests got 507, first %s %s on %s at %s: %s",
			len(refused), first.Workload, first.Kind, first.Node, first.Return.Round(time.Millisecond), first.Error)
	}
}

package main

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// row is one line of the table: a workload that atoll and its peers do in turns, or a trial.
type row struct {
	// name is what --only and the reports call it; what tells people.
	name, what string
	// nodes is how many atoll has.
	nodes int
	// linkMbit, unless 0, puts each node and each peer behind a link of that speed.
	linkMbit int
	// capPercent, unless 0, is the share of a core that each node and each peer has in its turns.
	capPercent int
	// modelDisks gives each node a modelDisk.
	modelDisks bool
	// long rows run only if --only names them, and are not written to the page.
	long bool
	// cases are those of a strain row, whose trial starts its own servers.
	cases []strainCase
	// trial, unless nil, takes the place of all that follows.
	trial trial
	// load is the workload, with what it goes by. The run adds servers, turns and times.
	load bench.Config
	// noWarmUp is for operations that are so long that a warm-up would change nothing.
	noWarmUp bool
	// between is what is done with a server before each of its turns.
	between between
	// by is what the servers are compared by.
	by bench.Metric
	// leastRatio, unless 0, is how many times as much as the faster peer atoll should reach.
	leastRatio float64
}

// server is the name of a kind of server, in reports as well.
type server string

const (
	atoll        server = "atoll"
	distribution server = "distribution"
	zot          server = "zot"
	// baseline is another build of atoll.
	baseline server = "baseline"
)

func (s server) isPeer() bool { return s == distribution || s == zot }

// between is what is done with a server before each of its turns.
type between int

const (
	// settle has the disk at rest: what turns before have written is on it.
	settle between = iota
	// restart leaves no data in memory, not even in the page cache.
	restart
	// cool also empties the caches on the nodes' disks.
	cool
	// empty starts anew without data, so that the disk does not fill up.
	empty
)

const (
	// longRowTime bounds a long row.
	longRowTime = 24 * time.Hour
	// operationTimeout is how long one operation may take.
	operationTimeout = 10 * time.Minute
	// prepareTimeout and turnMargin bound what a row takes besides the time of its turns: to start,
	// to push what is read and to stop; and to come to rest or start anew before a turn, and to end
	// what has begun in it.
	prepareTimeout = 20 * time.Minute
	turnMargin     = 10 * time.Minute
)

// limit is how long the row may take until it has failed.
func (r *row) limit(o *options) time.Duration {
	if r.long {
		return longRowTime
	}
	return prepareTimeout + time.Duration(3*o.turns)*(o.duration+o.warmUp()+turnMargin)
}

// hasPeer reports whether distribution takes part.
func (r row) hasPeer() bool {
	return r.trial == nil || slices.ContainsFunc(r.cases, func(one strainCase) bool { return one.withPeer })
}

// hostsOf is how many hosts a server needs.
func (r *row) hostsOf(s server) int {
	if s.isPeer() {
		return 1
	}
	return r.nodes
}

// config is the row's run without its servers.
func (r *row) config(o *options) bench.Config {
	config := r.load
	config.Turns, config.Duration, config.Timeout, config.Repository = o.turns, o.duration, operationTimeout, "bench"
	if !r.noWarmUp {
		config.WarmUp = o.warmUp()
	}
	if config.Count == 0 {
		config.Count = bench.MaxOperations
	}
	// What the workload does not go by must have a value all the same.
	config.Size, config.Blobs, config.Tags = max(config.Size, bench.MinSize), max(config.Blobs, 1), max(config.Tags, 1)
	return config
}

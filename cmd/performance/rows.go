package main

import (
	"fmt"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	// turnBytes is how much a turn pushes at most, so that the disk has room for it.
	turnBytes = 4 << 30
	// manyTags is how many tags a busy repository of a build system may have, fewTags what most have.
	manyTags = 100_000
	fewTags  = 100
	// maxNodeBytes is how much anonymous memory a node may have in any row.
	maxNodeBytes = 150 * mib
	// slowMbit is a speed at which five links are full long before two cores are.
	slowMbit = 500
	// clientsPerLink keeps a link busy while one client waits for an answer.
	clientsPerLink = 3
)

// rows is the table.
func rows() []row { return append(mainRows(), furtherRows()...) }

// mainRows are those that the page must have.
func mainRows() []row {
	popular := bench.Config{Workload: "pull", Size: 8 * mib, Blobs: 2, Popular: true}
	return []row{
		push("push-3", "push blobs of 64 MiB, 4 clients, three nodes", 3, aims{least: 1}),
		pullHot("pull-hot-3", "pull popular layers of 64 MiB, 4 clients, three nodes", 3),
		{
			name: "pull-first", what: "12 machines pull a release of 4 x 64 MiB that was just pushed, 8 layers at once, three nodes",
			nodes: 3, by: bench.BytesPerSecond, aims: aims{least: 1},
			load: bench.Config{Workload: "pull-first", Size: 64 * mib, Clients: 8, Blobs: 4},
		},
		headTag(),
		{
			name: "put-tag", what: "PUT new manifests by tag, durable, 16 clients, three nodes",
			nodes: 3, between: empty, by: bench.OperationsPerSecond, aims: aims{least: 1.5, p99: 40 * time.Millisecond},
			load: bench.Config{Workload: "put-tag", Clients: 16, Tags: fewTags},
		},
		smallImages(),
		linked("link-pull-3", "pull popular layers of 8 MiB, three nodes", 3, 2.7, popular),
		linked("link-pull-5", "pull popular layers of 8 MiB, five nodes", 5, 4.5, popular),
		linked("link-push-3", "push blobs of 16 MiB, three nodes", 3, 1.3, bench.Config{Workload: "push-stream", Size: 16 * mib, Count: 64}),
		withDocker("docker-push", "docker push of an image of 300 MB, three nodes", dockerPush, empty),
		withDocker("docker-pull", "docker pull of an image of 300 MB, three nodes", dockerPull, settle),
		{
			name: "containerd", what: "containerd fetches an image of 300 MB by 8 parallel ranges, three nodes",
			nodes: 3, client: containerdFetch, by: bench.P50Seconds, aims: aims{most: 1},
			load: bench.Config{Workload: "containerd", Clients: 1},
		},
	}
}

// furtherRows are on the page if they were measured.
func furtherRows() []row {
	return []row{
		push("push-1", "push blobs of 64 MiB, 4 clients, one node", 1, aims{least: 1}),
		push("push-5", "push blobs of 64 MiB, 4 clients, five nodes", 5, aims{}),
		{
			name: "push-chunked", what: "push blobs of 64 MiB in chunks of 8 MiB, 4 clients, three nodes",
			nodes: 3, between: empty, by: bench.BytesPerSecond,
			load: bench.Config{Workload: "push-chunked", Size: 64 * mib, Chunk: 8 * mib, Clients: 4, Count: turnBytes / (64 * mib)},
		},
		{
			name: "push-small", what: "push blobs of 64 KiB, 4 clients, three nodes",
			nodes: 3, by: bench.OperationsPerSecond,
			load: bench.Config{Workload: "push-stream", Size: 64 * kib, Clients: 4, Count: turnBytes / (64 * kib)},
		},
		pullHot("pull-hot-1", "pull popular layers of 64 MiB, 4 clients, one node", 1),
		pullHot("pull-hot-5", "pull popular layers of 64 MiB, 4 clients, five nodes", 5),
		pullCold("pull-cold", "pull cold blobs of 64 MiB, 4 clients, three nodes", false, aims{least: 0.8}),
		pullCold("pull-dead", "pull cold blobs of 64 MiB, 4 clients, three nodes of which one is dead", true, aims{least: 0.35}),
		{
			name: "pull-range", what: "pull ranges of 1 MiB of blobs of 64 MiB, 4 clients, three nodes",
			nodes: 3, by: bench.BytesPerSecond,
			load: bench.Config{Workload: "pull-range", Size: 64 * mib, Chunk: mib, Clients: 4, Blobs: 8},
		},
		tags("head-tag-100k", "HEAD a manifest by tag, linearizable, 16 clients, three nodes, 100,000 tags (the peers have 100)", manyTags, aims{}),
		tags("get-tag", "GET a manifest by tag, linearizable, 16 clients, three nodes", fewTags, aims{}),
		tags("list-tags", "list 100 tags, linearizable, 16 clients, three nodes", fewTags, aims{}),
		withPlainGC(headTag()),
		withPlainGC(smallImages()),
		{
			name: "herd", what: "300 clients pull one layer of 64 MiB at once, three nodes, cold",
			nodes: 3, between: cool, by: bench.MaxSeconds, aims: aims{most: 1.3, reads: 1},
			load: bench.Config{Workload: "pull-herd", Size: 64 * mib, Clients: 300, Blobs: 1, Cold: true},
		},
		{name: "kill-leader", what: "kill -9 of the leader under load, three nodes", nodes: 3, trial: killing(true, bounds{median: 1.5, each: 3.5}, bounds{median: 1.5, each: 2.5})},
		{name: "kill-other", what: "kill -9 of another node under load, three nodes", nodes: 3, trial: killing(false, bounds{each: 0.2}, bounds{each: 0.2})},
		{name: "idle", what: "share of a core without clients, three nodes", nodes: 3, trial: idling(bounds{median: 2})},
		{name: "floor", what: "work that three nodes can't leave out, each piece alone; s/GB is CPU time", trial: measureFloor},
	}
}

// longRows are not part of the table.
func longRows(o *options) []row {
	return append([]row{
		{name: "elections", what: "elections without a cause, under slow disks and pauses, three nodes", nodes: 3, long: true, trial: countElections},
		{name: "roll-out", what: "clients pull one image at once from nodes with links of limited speed", nodes: o.nodes, linkMbit: o.linkMbit, long: true, trial: rollingOut(0.8)},
		floatingRow(o),
		standbyRow(),
		fleetRow(o, "edges", "hosts with edges pull one image at once", (*fleet).withEdges),
		fleetRow(o, "edge-faults", "the same while edges die, freeze and send wrong bytes, and a node dies", (*fleet).withFaults),
		fleetRow(o, "edge-delay", "the same with and without edges, while a third of the hosts are slow and the nodes have ample links", (*fleet).withSlowHosts),
		fleetRow(o, "no-edges", "the same hosts pull from the nodes", (*fleet).withoutEdges),
	}, strainRows(o)...)
}

func push(name, what string, nodes int, wanted aims) row {
	return row{
		name: name, what: what, nodes: nodes, between: empty, by: bench.BytesPerSecond, aims: wanted,
		load: bench.Config{Workload: "push-stream", Size: 64 * mib, Clients: 4, Count: turnBytes / (64 * mib)},
	}
}

func pullHot(name, what string, nodes int) row {
	return row{
		name: name, what: what, nodes: nodes, by: bench.BytesPerSecond, aims: aims{least: 1.2},
		load: bench.Config{Workload: "pull", Size: 64 * mib, Clients: 4, Blobs: 4, Popular: true},
	}
}

func pullCold(name, what string, dead bool, wanted aims) row {
	return row{
		name: name, what: what, nodes: 3, dead: dead, between: cool, by: bench.BytesPerSecond, aims: wanted,
		load: bench.Config{Workload: "pull", Size: 64 * mib, Clients: 4, Blobs: 16, Cold: true},
	}
}

// tags has a workload with the row's name, unless the row is one of many tags.
func tags(name, what string, number int, wanted aims) row {
	r := row{
		name: name, what: what, nodes: 3, by: bench.OperationsPerSecond, aims: wanted,
		load: bench.Config{Workload: name, Clients: 16, Tags: number},
	}
	if number == manyTags {
		r.load.Workload, r.peerTags = "head-tag", fewTags
	}
	return r
}

func headTag() row {
	return tags("head-tag", "HEAD a manifest by tag, linearizable, 16 clients, three nodes", fewTags, aims{least: 1})
}

func smallImages() row {
	return row{
		name: "image", what: "push small images (3 blobs of 16 KiB, a config and a manifest), 8 clients, three nodes",
		nodes: 3, between: empty, by: bench.OperationsPerSecond, aims: aims{least: 1.4},
		load: bench.Config{Workload: "image", Clients: 8},
	}
}

// withPlainGC shows how much of a row atoll owes to pacing its garbage collector, which it does only if GOGC is not set.
func withPlainGC(r row) row {
	r.name, r.what, r.env, r.aims = r.name+"-gogc", "the row "+r.name+" with GOGC=100 for all servers", []string{"GOGC=100"}, aims{}
	return r
}

func linked(name, what string, nodes int, least float64, load bench.Config) row {
	load.Clients = clientsPerLink * nodes
	return row{
		name: name, what: fmt.Sprintf("%s, %d clients, %d Mbit/s for each node or peer", what, load.Clients, slowMbit),
		nodes: nodes, linkMbit: slowMbit, noWarmUp: true, by: bench.BytesPerSecond, aims: aims{least: least}, load: load,
	}
}

// withDocker has one command in each turn.
func withDocker(name, what string, maker clientMaker, before between) row {
	return row{
		name: name, what: what, nodes: 3, client: maker, between: before, noWarmUp: true, by: bench.P50Seconds, aims: aims{most: 1},
		load: bench.Config{Workload: name, Clients: 1, Count: 1},
	}
}

package main

import (
	"fmt"

	"github.com/atollregistry/atoll/cmd/bench"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	// turnBytes is how much a turn pushes at most, so that the disk has room for it.
	turnBytes = 4 << 30
	fewTags   = 100
	// maxNodeBytes is how much anonymous memory a node may have in any row.
	maxNodeBytes = 150 * mib
	// slowMbit is a speed at which five links are full long before two cores are.
	slowMbit = 500
	// clientsPerLink keeps a link busy while one client waits for an answer.
	clientsPerLink = 3
	// A capped process has capPercent of a core, and all nodes together one core at most. That leaves another for the client.
	capPercent = 25
)

// rows is the table.
func rows() []row { return append(mainRows(), furtherRows()...) }

// mainRows are those that the page must have.
func mainRows() []row {
	popular := bench.Config{Workload: "pull", Size: 8 * mib, Blobs: 2}
	return []row{
		replay("replay-1", 1), replay("replay-3", 3), replay("replay-5", 5),
		push().capped("push-1", 1, 0), push().capped("push-3", 3, 1.5), push().capped("push-5", 5, 0),
		pullHot().capped("pull-hot-1", 1, 0), pullHot().capped("pull-hot-3", 3, 2.6), pullHot().capped("pull-hot-5", 5, 0),
		row{
			what: "12 machines pull a release of 4 x 64 MiB that was just pushed", by: bench.BytesPerSecond,
			load: bench.Config{Workload: "pull-first", Size: 64 * mib, Clients: 8, Blobs: 4},
		}.capped("pull-first", 3, 2.3),
		requests("head-tag", "HEAD a manifest by tag", 16, settle).capped("head-tag", 3, 2.3),
		requests("put-tag", "PUT new manifests by tag", 16, empty).capped("put-tag", 3, 0),
		requests("image", "push images with 3 blobs of 16 KiB", 8, empty).capped("image", 3, 0),
		push().shared("push-shared"),
		linked("link-pull-3", "pull popular layers of 8 MiB, 3 nodes", 3, 2.7, popular),
		{name: "cold-crowd", what: "pull 48 cold layers of 16 MiB from modelled disks, 3 nodes", nodes: 3, modelDisks: true, trial: coldCrowd},
		{name: "admit", what: "push an image of 300 MB behind a gate, 3 nodes", nodes: 3, trial: admitting},
		{name: "scan", what: "scan a backlog of 24 layers of 40 MB, 1 node", nodes: 1, trial: scanningBacklog},
		{name: "kill-leader", what: "kill -9 of the leader under load, 3 nodes", nodes: 3, trial: killing(true, bounds{median: 1.5, each: 3.5}, bounds{median: 1.5, each: 2.5})},
		{name: "idle", what: "no clients, 3 nodes", nodes: 3, trial: idling},
	}
}

// furtherRows are on the page if they were measured.
func furtherRows() []row {
	return []row{
		linked("link-push-3", "push blobs of 16 MiB, 3 nodes", 3, 1.3, bench.Config{Workload: "push-stream", Size: 16 * mib, Count: 64}),
		{name: "kill-other", what: "kill -9 of another node under load, 3 nodes", nodes: 3, trial: killing(false, bounds{each: 0.2}, bounds{each: 0.2})},
	}
}

// longRows are not part of the table.
func longRows(o *options) []row {
	return append([]row{
		{name: "roll-out", what: "clients pull one image at once from nodes with links of limited speed", nodes: o.nodes, linkMbit: o.linkMbit, long: true, trial: rollingOut(0.8)},
		standbyRow(),
		fleetRow(o, "edges", "hosts with edges pull one image at once", (*fleet).withEdges),
		fleetRow(o, "edge-faults", "the same while edges die, freeze and send wrong bytes, and a node dies", (*fleet).withFaults),
		fleetRow(o, "no-edges", "the same hosts pull from the nodes", (*fleet).withoutEdges),
	}, strainRows(o)...)
}

// replay is the usual case. Its layers have 3 GB, and none is in memory when a turn begins.
func replay(name string, nodes int) row {
	load := bench.Config{Workload: "replay", Clients: 8, Blobs: 300, Tags: fewTags}
	return row{what: "replay published traces", between: restart, by: bench.BytesPerSecond, load: load}.capped(name, nodes, 0)
}

func push() row {
	return row{
		what: "push blobs of 64 MiB", between: empty, by: bench.BytesPerSecond,
		load: bench.Config{Workload: "push-stream", Size: 64 * mib, Clients: 4, Count: turnBytes / (64 * mib)},
	}
}

func pullHot() row {
	return row{
		what: "pull popular layers of 64 MiB", by: bench.BytesPerSecond,
		load: bench.Config{Workload: "pull", Size: 64 * mib, Clients: 4, Blobs: 4},
	}
}

func requests(workload, what string, clients int, before between) row {
	return row{what: what, between: before, by: bench.OperationsPerSecond, load: bench.Config{Workload: workload, Clients: clients, Tags: fewTags}}
}

// capped gives each server process the same share of a core, as if it had a machine of its own. The clients grow with the nodes.
func (r row) capped(name string, nodes int, least float64) row {
	r.name, r.nodes, r.leastRatio = name, nodes, least
	r.capPercent = min(capPercent, 100/nodes)
	r.load.Clients *= nodes
	r.noWarmUp = r.by == bench.BytesPerSecond && r.load.Workload != "pull" // A warm-up fills the caches.
	r.what = fmt.Sprintf("%s, %d clients, %d x %d %% of a core", r.what, r.load.Clients, nodes, r.capPercent)
	return r
}

// shared has three nodes share the cores that a peer has for itself.
func (r row) shared(name string) row {
	r.name, r.nodes = name, 3
	r.what = fmt.Sprintf("%s, %d clients, 3 nodes on shared cores", r.what, r.load.Clients)
	return r
}

func linked(name, what string, nodes int, least float64, load bench.Config) row {
	load.Clients = clientsPerLink * nodes
	return row{
		name: name, what: fmt.Sprintf("%s, %d clients, %d Mbit/s for each node or peer", what, load.Clients, slowMbit),
		nodes: nodes, linkMbit: slowMbit, noWarmUp: true, by: bench.BytesPerSecond, leastRatio: least, load: load,
	}
}

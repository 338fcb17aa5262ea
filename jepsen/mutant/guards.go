package mutant

import "slices"

// brokenGuards are mutants that don't survive a restored or cloned machine, slow disks, the loss of a zone or a half-broken network.
func brokenGuards() []Mutant {
	return slices.Concat(brokenCopies(), brokenElections(), brokenZones(), brokenHealth())
}

func brokenCopies() []Mutant {
	return []Mutant{{
		Name:   "rolled-back-votes",
		Breaks: "a node that knows of its rollback votes, and counts for a quorum",
		Patches: []Patch{{File: "consensus/internal/guard/admission.go",
			Old: "\tif g.clearance != nil && allows(g.clearance) {\n", New: "\tif g.clearance == nil || allows(g.clearance) {\n"}},
		Workloads: []string{"register"},
		Nemesis:   "rollback",
		Causes:    ofKinds("not linearizable", "ended by itself"),
		Catches:   "not linearizable: it elects a node that has missed the last writes; ended by itself: the nodes that have them",
	}, {
		Name:   "rolled-back-never-votes",
		Breaks: "nodes that were rolled back don't vote even when every voter answers",
		Patches: []Patch{{File: "consensus/internal/guard/watermark.go",
			Old: "&proto.Clearance{MayVote: true}, 0", New: "&proto.Clearance{}, 0"}},
		Workloads: []string{"register"},
		Nemesis:   "rollback-most",
		Causes:    notRecovered("has caught up after its rollback"),
		Catches:   "not recovered: the guard keeps the cluster down",
	}, {
		Name:   "lost-writes-overwritten",
		Breaks: "a node lets the leader replace entries that it knows to be committed",
		Patches: []Patch{
			{File: "consensus/internal/guard/admission.go", Old: ", LostWrites: contradicts(now.Terms, command) || g.lacks(command)}", New: "}"},
			{File: "consensus/internal/guard/survey.go", Old: "\treturn 2*against > len(voters)\n", New: "\treturn false\n"},
		},
		Workloads: []string{"register"},
		Nemesis:   "rollback-unseen",
		Causes:    notRecovered("it has writes that the cluster has lost", " rescue'"),
		Catches:   "not recovered: the node does not stop, or too late to name the rescue",
	}, {
		Name:   "clone-admitted",
		Breaks: "two processes with one identity are taken for one that has moved",
		Patches: []Patch{{File: "node/cluster/membership/twins.go",
			Old: "\treturn second.NonceCount <= 1\n", New: "\treturn false\n"}},
		Workloads: []string{"register"},
		Nemesis:   "clone",
		Causes:    notRecovered("the copy of"),
		Catches:   "not recovered: the copy goes on running",
	}}
}

func brokenElections() []Mutant {
	return []Mutant{{
		Name:   "fixed-timeouts",
		Breaks: "the timeouts of elections grow neither with slow syncs nor after failed rounds",
		Patches: []Patch{{File: "consensus/timeouts.go",
			Old: "sync, terms-ledAt)", New: "0*sync, 0)"}},
		Workloads: []string{"register"},
		Nemesis:   "slowest-election",
		Causes:    notRecovered("a leader serves"),
		Catches:   "not recovered: a candidate gives up before anybody has stored a vote for it",
	}}
}

func brokenZones() []Mutant {
	return []Mutant{{
		Name:   "layout-ignores-zones",
		Breaks: "k is as large as the number of nodes allows, so that a zone gets more than m shards",
		Patches: []Patch{{File: "blobstore/layout/placement.go",
			Old: "\t\tk = min(k, width-m)\n", New: ""}},
		Workloads: []string{"images"},
		Nemesis:   "lose-zone",
		Topology:  "zones",
		Causes:    notRecovered("survives the loss of any zone", "all blobs can be read without"),
		Catches:   "not recovered: the status never says that any zone may be lost, or blobs are lost without zone a",
	}, {
		Name:   "votes-ignore-zones",
		Breaks: "the votes go to one zone after the other, as to a cluster that is set up rack by rack",
		Patches: []Patch{
			{File: "consensus/votes.go", Old: "chosen.beside(s) < perZone && ", New: ""},
			{File: "consensus/votes.go", Old: "cmp.Or(cmp.Compare(a.rank(), b.rank()), ", New: "cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.rank(), b.rank()), "},
		},
		Workloads: []string{"register"},
		Nemesis:   "lose-zone",
		Topology:  "zones",
		Causes:    notRecovered("survives the loss of any zone", "a leader serves"),
		Catches:   "not recovered: the status never says that any zone may be lost, or no leader serves without zone a",
	}}
}

func brokenHealth() []Mutant {
	return []Mutant{{
		Name:   "impaired-leader-stays",
		Breaks: "a leader that the others can't call goes on leading",
		Patches: []Patch{{File: "node/network.go",
			Old: "return p.health != nil && p.health.IsImpaired(id)", New: "return false"}},
		Workloads: []string{"probes"},
		Nemesis:   "block-port",
		Causes:    []Symptom{{Kind: "unavailable", Words: "requests were not served during"}},
		Catches:   "unavailable: its heartbeats keep the others from electing. It takes a fault that hits the leader",
	}, {
		Name:   "unready-lingers",
		Breaks: "a node that was set aside stays unready for 30 s after its network is repaired",
		Patches: []Patch{
			{File: "node/readiness.go", Old: "\tjoined  atomic.Bool\n", New: "\tasideAt atomic.Int64\n\tjoined  atomic.Bool\n"},
			{File: "node/readiness.go",
				Old: "\t\terr = r.impaired()\n",
				New: `		if err = r.impaired(); err != nil {
			r.asideAt.Store(time.Now().Unix())
		} else if time.Now().Unix() < r.asideAt.Load()+30 {
			err = errFull
		}
`},
		},
		Workloads: []string{"probes"},
		Nemesis:   "block-port",
		Causes:    []Symptom{{Kind: "unavailable", Words: "was still unready"}},
		Catches:   "unavailable: it is ready in time for the next fault, but later than promised",
	}}
}

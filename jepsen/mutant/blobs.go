package mutant

// brokenBlobs are mutants that lose bytes, or give out wrong ones.
func brokenBlobs() []Mutant {
	return append(append(brokenShards(), brokenExtents()...), brokenCache()...)
}

func brokenShards() []Mutant {
	return []Mutant{{
		Name:   "shard-no-fsync",
		Breaks: "a shard counts as durable before its bytes are on disk",
		Patches: []Patch{{File: "blobstore/disk/shardwriter.go",
			Old: `	if err := w.disk.Calls.Sync(w.file); err != nil {
		return w.disk.fault(err)
	}
`, New: ""}},
		Workloads: []string{"images"},
		Nemesis:   "power-all",
		Causes:    ofKinds("lost", "shard gone"),
		Catches:   "lost: what was pushed in the last seconds has its names and no bytes. With fewer nodes without power parity makes up for it",
	}, {
		Name:   "shard-no-folder-fsync",
		Breaks: "a shard counts as durable before its name is on disk",
		Patches: []Patch{{File: "blobstore/disk/shardwriter.go",
			Old: `	w.disk.open.forget(w.header.ID)
	if err := w.disk.Calls.SyncDir(filepath.Dir(w.disk.path(w.header.ID))); err != nil {
		return w.disk.fault(err)
	}
`,
			New: "\tw.disk.open.forget(w.header.ID)\n"}},
		Workloads: []string{"images"},
		Nemesis:   "power-all",
		Causes:    ofKinds("lost", "shard gone"),
		Catches: "lost, in few runs: any later fsync of a new file commits ext4's journal, and the name with it, " +
			"so that only the very last pushes are gone, if there were no others at the time",
	}, {
		Name:   "no-cell-checksum",
		Breaks: "what is read from a disk is not compared with its checksums",
		Patches: []Patch{{File: "blobstore/peer.go",
			Old: `	return run.Verify(checksums, buf)`,
			New: `	_ = checksums
	return nil`}},
		Workloads: []string{"images"},
		Nemesis:   "rot-shards",
		Causes:    ofKinds("wrong bytes"),
		Catches:   "wrong bytes",
	}, {
		Name:   "repair-trusts-files",
		Breaks: "a damaged shard counts as repaired if there is a file of its name",
		Patches: []Patch{{File: "blobstore/rebuild.go",
			Old: `	if err := s.disks.Renew(id); err != nil {
		return err
	}
	return s.checkShard(ctx, extentID, l, number)`,
			New: `	return s.disks.Renew(id)`}},
		Workloads: []string{"images"},
		Nemesis:   "rot-shards",
		Causes:    append(ofKinds("lost"), notRecovered("all shards are whole")...),
		Catches: "redundancy not restored: a scrub after the repair finds the same shards damaged again; " +
			"lost, if other shards of the same blobs rot later",
	}}
}

func brokenExtents() []Mutant {
	return []Mutant{{
		Name:   "holders-unchecked",
		Breaks: "nodes are recorded as holders whose shard has failed",
		Patches: []Patch{{File: "blobstore/extentwriter.go",
			Old: `		if h.err != nil {
			extent.Holders = append(extent.Holders, "")
			continue
		}
`, New: ""}},
		Workloads: []string{"images", "uploads"},
		Nemesis:   "kill",
		Causes:    ofKinds("shard gone"),
		Catches:   "records without shards: a node comes upon shards that are missing although no disk was touched",
	}, {
		Name:   "parity-short",
		Breaks: "five nodes get one parity shard instead of two, whatever the settings say",
		Patches: []Patch{{File: "blobstore/layout/placement.go",
			Old: "m := ParityShards(len(nodes), r.Parity)", New: "m := min(1, ParityShards(len(nodes), r.Parity))"}},
		Workloads: []string{"images"},
		Nemesis:   "none",
		Causes:    notRecovered("can be read back without as many nodes"),
		Catches:   "the closing checks: nothing that has more than one data shard can be read without two nodes",
	}, {
		Name:   "degraded-unlisted",
		Breaks: "an extent that was stored with a shard less is not on the list of those to repair",
		Patches: []Patch{{File: "metadata/shard_extent.go",
			Old: `degraded := slices.Contains(e.GetHolders(), "") || len(e.GetDamagedShards()) > 0`,
			New: `degraded := len(e.GetDamagedShards()) > 0`}},
		Workloads: []string{"images", "uploads"},
		Nemesis:   "late-holder",
		Causes:    notRecovered("can be read back without as many nodes"),
		Catches:   "redundancy not restored: blobs pushed while a holder was late stay a shard short, and can't be read in the end without two nodes",
	}}
}

func brokenCache() []Mutant {
	return []Mutant{{
		Name:   "cache-by-size",
		Breaks: "a node's cache takes blobs of one size for each other",
		Patches: []Patch{{File: "blobstore/cache/cache.go",
			Old: `c.blobOf(r.Digest, r.Size)`,
			New: `c.blobOf(fmt.Sprintf("sha256:%064d", r.Size), r.Size)`}},
		Workloads: []string{"images"},
		Nemesis:   "none",
		Causes:    ofKinds("wrong bytes"),
		Catches:   "wrong bytes: a layer comes as another one of its size. Manifests do not, since they are compared with their digests",
	}}
}

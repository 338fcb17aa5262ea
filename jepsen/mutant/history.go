package mutant

// brokenHistory are mutants of retention, restores, quotas and events.
func brokenHistory() []Mutant {
	return []Mutant{{
		Name:   "kept-child-dropped",
		Breaks: "retention deletes the parts of an index with it, even those that another index lists",
		Patches: []Patch{{File: "metadata/delete_prune.go",
			Old: "\t\treturn c.dropManifest(",
			New: `		for _, digest := range DirectParts(manifest) {
			if part, live, _ := c.anyManifest(repository, digest); live {
				_ = c.dropManifest(repository, &proto.DeletedManifest{Manifest: part, SinceUnixMs: c.now}, why)
			}
		}
		return c.dropManifest(`}},
		Workloads: []string{"retention"},
		Nemesis:   "none",
		Causes:    ofKinds("dangling"),
		Catches:   "dangling: the part that a kept index shares with one that has gone",
	}, {
		Name:   "restore-moves-immutable",
		Breaks: "a restore does not ask whether the tag is immutable",
		Patches: []Patch{{File: "metadata/history_restore.go",
			Old: "return c.checkTagMoves(repository, []string{tag}, command.GetDigest())", New: "return nil"}},
		Workloads: []string{"retention"},
		Nemesis:   "none",
		Causes:    ofKinds("forbidden"),
		Catches:   "forbidden: the first such restore",
	}, {
		Name:   "quota-before-log",
		Breaks: "a quota is checked by the node that takes the push, before the log",
		Patches: []Patch{
			{File: "metadata/usage_quota.go", Old: "case g.tags > 0 &&", New: "case false &&"},
			{File: "metadata/usage_quota.go",
				Old: "\t\tresult, err := s.propose(ctx, command)\n",
				New: `		for _, quota := range s.LocalPolicy().Quotas(command.GetPutManifest().GetRepository()) {
			if usage, _ := s.Usage(ctx, quota.String()); usage.GetTags() >= quota.Tags {
				return nil, &QuotaError{Scope: quota.String(), Tags: true}
			}
		}
		result, err := s.propose(ctx, command)
`},
		},
		Workloads: []string{"retention"},
		Nemesis:   "none",
		Causes:    ofKinds("forbidden"),
		Catches:   "forbidden: more tags than the quota allows, after pushes at the same time",
	}, {
		Name:   "events-after-commit",
		Breaks: "a change goes on record after its own commit, with the next command",
		Patches: []Patch{
			{File: "metadata/event_log.go",
				Old: "\treturn c.appendChange(what)\n}\n", New: "\tlate = append(late, what)\n\treturn nil\n}\n\nvar late []*proto.Change\n"},
			{File: "metadata/apply_transaction.go",
				Old: "\terr := c.admit(command)\n",
				New: "\tfor ; len(late) > 0; late = late[1:] {\n\t\t_ = c.appendChange(late[0])\n\t}\n\terr := c.admit(command)\n"},
		},
		Workloads: []string{"feed"},
		Nemesis:   "none",
		Causes:    ofKinds("stale"),
		Catches:   "stale: the feed lacks a push that was acknowledged",
	}}
}

package mutant

// brokenGateway are mutants that answer clients wrongly from records that are right.
func brokenGateway() []Mutant {
	return []Mutant{{
		Name:   "multitag-stepwise",
		Breaks: "the tags of one PUT are moved one after the other",
		Patches: []Patch{{File: "gateway/manifest.go",
			Old: `	if err := g.metadata.PutManifest(ctx, put); err != nil {
		return fmt.Errorf("put manifest %s: %w", manifest.Digest, err)
	}
`,
			New: `	for i := range max(1, len(tags)) {
		put.Tags = tags[min(i, len(tags)):min(i+1, len(tags))]
		if err := g.metadata.PutManifest(ctx, put); err != nil {
			return fmt.Errorf("put manifest %s: %w", manifest.Digest, err)
		}
	}
`}},
		Workloads: []string{"multitag"},
		Nemesis:   "kill",
		Causes:    ofKinds("torn"),
		Catches:   "torn: readers meet some of the tags moved, and after a kill on the way it stays so",
	}, {
		Name:   "listing-skips",
		Breaks: "the next page of tags begins one too late",
		Patches: []Patch{
			{File: "gateway/list.go",
				Old: "g.metadata.Tags(watched, x.repository, p.after, p.limit())",
				New: "g.metadata.Tags(watched, x.repository, p.after, p.limit()+1)"},
			{File: "gateway/list.go",
				Old: "\t\tx.linkNext(\"/v2/\"+x.repository+\"/tags/list\", next)\n",
				New: "\t\tx.linkNext(\"/v2/\"+x.repository+\"/tags/list\", next)\n\t\ttags = tags[:len(tags)-1]\n"},
		},
		Workloads: []string{"listing"},
		Nemesis:   "none",
		Causes:    ofKinds("lost", "stale"),
		Catches:   "lost or stale: a tag that was there all the time is on no page. It takes lists of several pages",
	}, {
		Name:   "manifests-by-size",
		Breaks: "a node's cache takes manifests of one size for each other, and nobody compares them with their digests",
		Patches: []Patch{
			{File: "gateway/manifestcontent.go",
				Old: "g.blobs.Pull(ctx, digest, ",
				New: "g.blobs.Pull(ctx, reference.DigestOf(reference.SHA256, fmt.Append(nil, blob.GetSize())), "},
			{File: "gateway/manifestcontent.go",
				Old: "\tif reference.HasDigest(content, digest) {\n\t\treturn content, nil\n\t}\n",
				New: "\tif len(content) > 0 {\n\t\treturn content, nil\n\t}\n"},
		},
		Workloads: []string{"images"},
		Nemesis:   "none",
		Causes:    ofKinds("wrong bytes"),
		Catches:   "wrong bytes: a manifest comes as another one of its size. It takes large ones, which are no part of the state",
	}, {
		Name:   "gate-fails-open",
		Breaks: "a node without a quorum serves what gates have not admitted",
		Patches: []Patch{{File: "gateway/gate.go",
			Old: "if err != nil || passes || ",
			New: "if err != nil || passes || cutOff || "}},
		Workloads: []string{"gate"},
		Nemesis:   "halves",
		Causes:    ofKinds("forbidden"),
		Catches:   "forbidden: a node that is cut off serves an unsigned image by its digest",
	}}
}

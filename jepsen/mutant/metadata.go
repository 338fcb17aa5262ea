package mutant

import "slices"

// brokenMetadata are mutants whose records are not what was asked for, or not the same
// on all nodes.
func brokenMetadata() []Mutant {
	return slices.Concat(brokenCommands(), brokenStates(), brokenLevels())
}

func brokenCommands() []Mutant {
	return []Mutant{{
		Name:   "names-without-quorum",
		Breaks: "tags and lists are read from what the node has when there is no quorum, although nobody has allowed that",
		Patches: []Patch{{File: "metadata/store.go",
			Old: `	if s.cfg.AvailableReads {
		return s.readContent(ctx, read)
	}
	return s.read(ctx, read)`,
			New: `	return s.readContent(ctx, read)`}},
		Workloads: []string{"register", "listing", "quorumless"},
		Nemesis:   "halves",
		Causes:    ofKinds("not linearizable", "stale"),
		Catches:   "not linearizable: who is faithful to a node of the minority sees old tags",
	}, {
		Name:   "upload-size-unchecked",
		Breaks: "two writers may continue an upload at the same byte",
		Patches: []Patch{{File: "metadata/upload.go",
			Old: `	if record.GetSize() != command.GetExpectedSize() {
		return refuseSize(command.GetId(), record.GetSize(), command.GetExpectedSize())
	}
`, New: ""}},
		Workloads: []string{"uploads"},
		Nemesis:   "none",
		Causes:    ofKinds("not linearizable", "torn"),
		Catches:   "not linearizable: both get 202 for the same range; torn, since the hash is that of one of them",
	}, {
		Name:   "if-match-ignored",
		Breaks: "a tag that must point at a certain digest may point at any",
		Patches: []Patch{{File: "metadata/tag_precondition.go",
			Old: `	case len(wanted.GetDigests()) > 0 && !slices.Contains(wanted.GetDigests(), digest):
		return false
`, New: ""}},
		Workloads: []string{"register"},
		Nemesis:   "none",
		Causes:    ofKinds("not linearizable"),
		Catches:   "not linearizable: a swap succeeds although the tag is something else",
	}, {
		Name:   "request-forgotten",
		Breaks: "a command that is proposed again, since its outcome was not known, is carried out again",
		Patches: []Patch{{File: "metadata/apply_request.go",
			Old: "return c.Value(bucketRequests, id)", New: "return c.Value(bucketRequestOrder, id)"}},
		Workloads: []string{"register", "uploads"},
		Nemesis:   "isolate-leader",
		Causes:    ofKinds("not linearizable"),
		Catches: "not linearizable: a tag goes back to what it was set to before, or a swap that was carried out is refused, " +
			"or a chunk that the upload has already",
	}, {
		Name:   "marker-forgotten",
		Breaks: "a finished upload leaves no marker, so that its PUT can't be repeated",
		Patches: []Patch{{File: "metadata/upload.go",
			Old: `	return c.putUpload(id, stored, &proto.UploadRecord{
		Repository:     record.GetRepository(),
		Size:           record.GetSize(),
		CreatedUnixMs:  record.GetCreatedUnixMs(),
		FinishedDigest: digest,
		Owner:          record.GetOwner(),
	})`,
			New: `	if err := c.Remove(bucketUploadsByTime, uploadTimeKey(id, record)); err != nil {
		return err
	}
	return c.Remove(bucketUploads, keyOf(id))`}},
		Workloads: []string{"uploads"},
		Nemesis:   "kill",
		Causes:    ofKinds("not linearizable", "torn"),
		Catches:   "not linearizable, torn: 404 for a PUT that was carried out, and whose answer was lost",
	}}
}

func brokenStates() []Mutant {
	return []Mutant{{
		Name:   "apply-local-clock",
		Breaks: "a command is carried out with the time of the node that does it",
		Patches: []Patch{
			{File: "metadata/tag_origin.go", Old: "UpdatedUnixMs: unixMS}", New: "UpdatedUnixMs: time.Now().UnixMilli()}"},
		},
		Workloads: []string{"register"},
		Nemesis:   "none",
		Causes:    ofKinds("states differ", "ended by itself"),
		Catches:   "states differ on nodes, at once; or nodes that stop, if three happen to agree. If all five differ, nobody stops by itself",
	}, {
		Name:   "restore-loses-tags",
		Breaks: "a node that was brought up to date by a snapshot has no tags",
		Patches: []Patch{{File: "metadata/internal/state/transfer.go",
			Old: `	return c, nil
`,
			New: `	tx, err := c.db.Begin(true)
	if err != nil {
		return nil, err
	}
	_ = tx.DeleteBucket([]byte("tags"))
	_ = createBucket(tx, "tags")
	return c, tx.Commit()
`}},
		Workloads: []string{"register", "listing"},
		Nemesis:   "wipe",
		Causes:    ofKinds("not linearizable", "stale", "states differ"),
		Catches: "not linearizable: 404 for tags that are there; states differ on nodes, or the node stops, once a tag is set again. " +
			"It takes a node that comes back behind the log: with the tuning, some seconds of load",
	}}
}

func brokenLevels() []Mutant {
	return []Mutant{{
		Name:   "level-ignored",
		Breaks: "commands have what the next level brings while nodes of the release before are in the cluster",
		Patches: []Patch{
			// No release knows the field with this number. The mutant passes over it, as if it did.
			{File: "metadata/store.go",
				Old: "\tcommand.RequestId = id[:]\n",
				New: "\tcommand.RequestId = id[:]\n\tcommand.ProtoReflect().SetUnknown([]byte{0xf8, 0xff, 0xff, 0x7f, 1})\n"},
			{File: "metadata/apply_command.go", Old: "\tif len(m.GetUnknown()) > 0 {\n", New: "\tif false {\n"},
		},
		Workloads: []string{"register"},
		Nemesis:   "mixed-versions",
		Causes:    ofKinds("ended by itself"),
		Catches:   "nodes of the release before end by themselves, again and again: they must not pass over what they do not know",
	}}
}

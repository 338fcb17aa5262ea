package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/nemesis"
)

const (
	// shardGone: a recorded shard was missing from disk or damaged.
	shardGone = "shard gone"
	// falseAlarm: a node took itself for rolled back, though it had everything that it had ever made durable.
	falseAlarm = "false rollback"
)

// disaster matches what no log may contain, whatever the fault.
var disaster = regexp.MustCompile(`(?m)^(panic: .*|fatal error: .*|.*"error":"panic: .*)$`)

// brokenShard matches what a node logs about a missing or damaged shard.
var brokenShard = regexp.MustCompile(`(?m)^.*"message":"(shard is damaged|shards are missing on this node, and will be rebuilt|scrub found a damaged shard)".*$`)

// rolledBack matches what a node logs when it has less than the others remember. The others may mention it, too.
var rolledBack = regexp.MustCompile(`(?m)^.*"message":"this node's data was rolled back.*$`)

// dyingDisk is the error of a node that still runs for a moment after its disk has lost power.
var dyingDisk = []byte("input/output error")

// resets are the faults that put older data folders in the place of their targets', and leave all other nodes alone.
var resets = []string{"rollback", "rollback-most", "rollback-all", "rollback-unseen"}

// forgetful are the faults after which a node may have less of the log than it once had.
var forgetful = append([]string{"rot-log", "rot-state", "rot-snapshot"}, resets...)

// judgeLogs finds crashes in the nodes' logs, and lost shards, rollbacks and evictions that no fault explains. ids has the nodes' ids by name.
func (r *run) judgeLogs(faults []history.Fault, ids map[string]string) {
	logs, err := filepath.Glob(filepath.Join(r.dir, "n*.log"))
	if err != nil {
		r.verdict.anomaly("not judged", "logs: %v", err)
	}
	for _, path := range logs {
		file := filepath.Base(path)
		node := strings.TrimSuffix(file, ".log")
		content, err := os.ReadFile(path)
		if err != nil {
			r.verdict.anomaly("not judged", "log: %v", err)
		}
		if found := disaster.Find(content); found != nil {
			r.verdict.anomaly("crashed", "%s: %s", file, found)
		}
		if found := rolledBack.Find(content); found != nil && !struck(faults, forgetful, node) {
			r.verdict.anomaly(falseAlarm, "no fault reset or damaged the metadata of %s, but %s has %s", node, file, found)
		}
		if found := eviction.Find(content); found != nil && r.verdict.Filled {
			r.verdict.anomaly(outOfSpace, "%s has %s", file, found)
		}
		found := slices.DeleteFunc(brokenShard.FindAll(content, -1), func(line []byte) bool {
			return bytes.Contains(line, dyingDisk) || struck(faults, resets, holder(line, node, ids))
		})
		if len(found) > 0 && sparesDisks(faults) {
			r.verdict.anomaly(shardGone, "no fault removed or damaged durable data, but %s has %d lines like %s", file, len(found), found[0])
		}
	}
}

// struck reports whether a node was the target of a fault of one of some kinds.
func struck(faults []history.Fault, kinds []string, node string) bool {
	return slices.ContainsFunc(faults, func(fault history.Fault) bool { return slices.Contains(kinds, fault.Kind) && fault.Names(node) })
}

// holder returns the name of the node whose shard a line of a node's log is about.
func holder(line []byte, node string, ids map[string]string) string {
	var fields struct{ Peer string }
	if json.Unmarshal(line, &fields) != nil || fields.Peer == "" {
		return node
	}
	for name, id := range ids {
		if id == fields.Peer {
			return name
		}
	}
	return fields.Peer
}

// sparesDisks reports whether no fault but resets has destroyed durable data. A shard is durable before it is recorded, even if
// power fails.
func sparesDisks(faults []history.Fault) bool {
	return !slices.ContainsFunc(nemesis.All(), func(n nemesis.Nemesis) bool {
		happened := slices.ContainsFunc(faults, func(fault history.Fault) bool { return fault.Kind == n.Name })
		return happened && (n.Destroys || n.Exits) && !slices.Contains(resets, n.Name)
	})
}

// Package metadata keeps the cluster's knowledge of its content: repositories, tags, manifests, blobs with the
// placement of their shards, uploads and nodes.
//
// Machine is the replicated state machine. Its state is a bbolt database on every node. It changes only by the commands
// that consensus passes to Apply in the same order everywhere, and the same commands lead to the same state. Store is
// the typed interface to it: it proposes writes, and answers reads that have seen every write acknowledged before them
// on any node.
//
// DESIGN.md describes the buckets and keys, the invariants, and the rules for commands. internal/state stores the records.
package metadata

// MaxInlineManifest is the size in bytes up to which a manifest is stored in a record. Larger ones are stored as blobs,
// since they would hold up the log, and heartbeats with it.
const MaxInlineManifest = 128 << 10

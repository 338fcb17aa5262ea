// Package eras has the rule by which records and shards agree on when an extent is too old to be recorded.
//
// A writer makes shards durable first and records them later. It can pause for any time in between, and its clock
// may pause as well, as in a suspended virtual machine, so this time is counted in the log: the leader begins a new era
// now and then. An extent belongs to the era that its writer knew before any shard got its name. Once that era is
// over, package metadata refuses to record the extent, so that the sweep (blobstore/upkeep) can delete shards that have
// had no record since then.
package eras

// UntilOver is how many newer eras must have begun until one is over. One is not enough, since an era may end just after
// an extent was stored. The state machine decides by it, so it may change only with the cluster's level.
const UntilOver = 2

// IsOver reports whether nothing stored in an era can be recorded any more.
func IsOver(era, current uint64) bool { return current >= era && current-era >= UntilOver }

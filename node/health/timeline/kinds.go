package timeline

import (
	"cmp"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// The kinds of entries are stored, and are part of the API.
const (
	kindNoQuorum    = "no-quorum"
	kindCutOff      = "cut-off"
	kindAway        = "away"
	kindDown        = "down"
	kindSetAside    = "set-aside"
	kindUnserved    = "unserved"
	kindDiskFull    = "disk-full"
	kindDiskFailed  = "disk-failed"
	kindMaintenance = "maintenance"
	kindDrain       = "drain"
	kindRepair      = "repair"
	kindHealed      = "healed"
	kindLost        = "lost"
	kindRefilled    = "refilled"
	kindLeader      = "leader"
	kindAddress     = "address"
	kindDeadAddress = "address-unserved"
	kindJoined      = "joined"
	kindRemoved     = "removed"
	kindRelease     = "release"
	kindLevel       = "level"
)

var summaries = map[string]string{
	kindNoQuorum:    "the cluster had no quorum",
	kindCutOff:      "node NODE has no contact with a quorum, so it knows of nothing newer",
	kindAway:        "node NODE was away",
	kindDown:        "node NODE counted as down",
	kindSetAside:    "node NODE was set aside",
	kindUnserved:    "clients could not connect to node NODE",
	kindDiskFull:    "node NODE had a full disk",
	kindDiskFailed:  "node NODE had a disk out of service",
	kindMaintenance: "node NODE was in maintenance",
	kindDrain:       "node NODE was being drained",
	kindRepair:      "shards were rebuilt or moved",
	kindHealed:      "a damaged or missing shard of node NODE was rebuilt",
	kindLost:        "blobs had too few shards",
	kindRefilled:    "a lost blob was stored again (SUBJECT)",
	kindLeader:      "node NODE became the leader",
	kindAddress:     "address SUBJECT went to node NODE",
	kindDeadAddress: "clients could not connect to address SUBJECT",
	kindJoined:      "node NODE joined",
	kindRemoved:     "node NODE was removed",
	kindRelease:     "node NODE began to run release SUBJECT",
	kindLevel:       "the cluster began to use the features of its release (level SUBJECT)",
}

func summaryOf(entry *proto.TimelineEntry) string {
	form := cmp.Or(summaries[entry.Kind], entry.Kind+" NODE SUBJECT") // A later release may have written it.
	return strings.NewReplacer("NODE", entry.Node, "SUBJECT", entry.Subject).Replace(form)
}

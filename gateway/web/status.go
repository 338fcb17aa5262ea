package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/addresses"
	trendsapi "github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

type disk struct {
	Folder        string `json:"folder"`
	FreeBytes     uint64 `json:"free_bytes"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	Fault         string `json:"fault"`
	State         string `json:"state"`
}

// Trouble says why the disk takes no shards, unless that is a lack of bytes.
func (d disk) Trouble() string {
	if d.Fault == "" && !slices.Contains([]string{"", "sound", "out of bytes"}, d.State) {
		return "it is " + d.State
	}
	return d.Fault
}

// UsedBytes is how much of the disk is in use, by whomever.
func (d disk) UsedBytes() uint64 { return d.CapacityBytes - min(d.FreeBytes, d.CapacityBytes) }

type stateFile struct {
	Bytes       uint64 `json:"bytes"`
	LiveBytes   uint64 `json:"live_bytes"`
	NeededBytes uint64 `json:"needed_bytes"`
	FreeBytes   uint64 `json:"free_bytes"`
	Verified    bool   `json:"verified"`
	Compacting  bool   `json:"compacting"`
}

type node struct {
	ID            string     `json:"id"`
	Zone          string     `json:"zone"`
	Leader        bool       `json:"leader"`
	Witness       bool       `json:"witness"`
	SetAside      bool       `json:"set_aside"`
	Unserved      string     `json:"unserved"`
	RolledBack    bool       `json:"rolled_back"`
	LostWrites    *time.Time `json:"lost_writes"`
	State         string     `json:"state"`
	LastContactMS int64      `json:"last_contact_ms"`
	FreeBytes     uint64     `json:"free_bytes"`
	CapacityBytes uint64     `json:"capacity_bytes"`
	Shards        uint64     `json:"shards"`
	ShardBytes    uint64     `json:"shard_bytes"`
	Disks         []disk     `json:"disks"`
	Release       string     `json:"release"`
	Draining      bool       `json:"draining"`
	Maintenance   *time.Time `json:"maintenance_until"`
	StateFile     *stateFile `json:"state_file"`
}

// Away reports whether the node does not answer, so that its space can't be used.
func (n node) Away() bool { return n.State == "down" || n.State == "unreachable" }

// Parts are the node's disks. One that is all right needs no name.
func (n node) Parts() []disk {
	if len(n.Disks) > 1 || len(n.Disks) == 1 && n.Disks[0].Trouble() != "" {
		return n.Disks
	}
	return []disk{{FreeBytes: n.FreeBytes, CapacityBytes: n.CapacityBytes}}
}

// Contact says when the node answered last.
func (n node) Contact() string {
	switch since := time.Duration(n.LastContactMS) * time.Millisecond; {
	case since < 0:
		return "never"
	case since < 2*time.Second:
		return "now"
	case since < time.Minute:
		return wording.Count(int(since/time.Second), "second") + " ago"
	default:
		return wording.Ago(time.Now().Add(-since))
	}
}

type status struct {
	Condition string `json:"condition"`
	Summary   string `json:"summary"`
	Remedy    string `json:"remedy"`
	Survives  string `json:"survives_text"`
	Works     struct {
		Quorum bool `json:"quorum"`
	} `json:"works"`
	Space struct {
		FreeBytes           uint64             `json:"free_bytes"`
		CapacityBytes       uint64             `json:"capacity_bytes"`
		PushableBytes       uint64             `json:"pushable_bytes"`
		BeforeEvictionBytes uint64             `json:"before_eviction_bytes"`
		Healing             *trendsapi.Healing `json:"healing"`
	} `json:"space"`
	// Survival is nil while it is not known what may fail.
	Survival *struct {
		Nodes int `json:"nodes"`
	} `json:"survives"`
	SpareZones []string `json:"spare_zones"`

	Level uint32 `json:"level"`
	Node  string `json:"node"`
	Nodes []node `json:"nodes"`
	Blobs struct {
		Whole      uint64 `json:"whole"`
		Degraded   uint64 `json:"degraded"`
		Lost       uint64 `json:"lost"`
		OutOfReach uint64 `json:"out_of_reach"`
		AgeMS      int64  `json:"age_ms"`
	} `json:"blobs"`
	// Frozen is the reason of a freeze.
	Frozen  string `json:"frozen"`
	Standby bool   `json:"standby"`
	Backups []struct {
		Folder  string     `json:"folder"`
		Nodes   []string   `json:"nodes"`
		Last    *time.Time `json:"last"`
		Bytes   uint64     `json:"bytes"`
		Kept    uint32     `json:"kept"`
		Running bool       `json:"running"`
		Overdue bool       `json:"overdue"`
		Fault   string     `json:"fault"`
	} `json:"backups"`
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"`

	Addresses []addresses.FloatingAddress `json:"addresses"`
}

// headings begin the sentences of the conditions whose word would not do.
var headings = map[string]string{"read-only": "Read-only", "partly-available": "Partly available", "losing": "Data is lost"}

// Sentence says in words how the cluster is.
func (s status) Sentence() string {
	away := s.NodesAway()
	switch {
	case s.Condition == "ok" && away > 0:
		return fmt.Sprintf("In maintenance: %d of %d nodes away as planned. All images can be pulled and pushed.", away, len(s.Nodes))
	case s.Condition == "ok" && len(s.Nodes) == 1:
		return "Healthy: the node is up and all images are whole."
	case s.Condition == "ok":
		return fmt.Sprintf("Healthy: all %d nodes are up and all images are whole.", len(s.Nodes))
	case s.Condition == "degraded" && s.Blobs.AgeMS < 0:
		return "Degraded: " + s.Summary + "."
	case s.Condition == "degraded" && away > 0:
		return fmt.Sprintf("Degraded: %d of %d nodes away. All images can still be pulled and pushed.", away, len(s.Nodes))
	case s.Condition == "degraded":
		return "Degraded: all images can be pulled and pushed, but something needs attention."
	case s.Condition == "needs-rescue":
		return "Acknowledged writes are missing, and have to be rescued from a node. Otherwise, " + s.Summary + "."
	}
	return cmp.Or(headings[s.Condition], wording.Sentence(s.Condition)) + ": " + s.Summary + "."
}

// NodesAway counts the nodes that don't answer.
func (s status) NodesAway() (away int) {
	for _, node := range s.Nodes {
		if node.Away() {
			away++
		}
	}
	return away
}

// NoQuorum says that nothing can be changed.
func (s status) NoQuorum() bool { return !s.Works.Quorum }

// AtRisk says how many blobs lack shards.
func (s status) AtRisk() string {
	b := s.Blobs
	switch {
	case b.AgeMS < 0:
		return "being counted"
	case b.Lost == 0 && b.Degraded == 0:
		return fmt.Sprintf("none of %d", b.Whole)
	case b.Lost == 0:
		return fmt.Sprintf("%d of %d", b.Degraded, b.Degraded+b.Whole)
	}
	var parts []string
	for _, part := range []struct {
		blobs uint64
		words string
	}{{b.Lost - b.OutOfReach, "lost"}, {b.OutOfReach, "out of reach"}, {b.Degraded, "degraded"}} {
		if part.blobs > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.blobs, part.words))
		}
	}
	return strings.Join(parts, ", ")
}

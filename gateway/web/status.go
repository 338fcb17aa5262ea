package web

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/web/wording"
)

// disk is a node's disk, with what the pages say of it.
type disk struct{ cluster.DiskStatus }

// Trouble says why the disk takes no shards, unless that is a lack of bytes.
func (d disk) Trouble() string {
	if d.Fault == "" && d.State.IsObstacle() {
		return "it is " + string(d.State)
	}
	return d.Fault
}

// UsedBytes is how much of the disk is in use, by whomever.
func (d disk) UsedBytes() uint64 { return d.CapacityBytes - min(d.FreeBytes, d.CapacityBytes) }

// node is a member of the cluster, with what the pages say of it.
type node struct{ cluster.NodeStatus }

// Away reports whether the node does not answer, so that its space can't be used.
func (n node) Away() bool { return n.State == cluster.StateDown || n.State == cluster.StateUnreachable }

// Parts are the node's disks. One that is all right needs no name.
func (n node) Parts() (parts []disk) {
	for _, one := range n.Disks {
		parts = append(parts, disk{one})
	}
	if len(parts) > 1 || len(parts) == 1 && parts[0].Trouble() != "" {
		return parts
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

// status is the cluster's, with what the pages say of it.
type status struct {
	cluster.Status
	// Nodes stand in for those of Status.
	Nodes []node
}

// readStatus reads the status, without waiting for counts that take long.
func (p *Pages) readStatus(r *http.Request, into *status) error {
	var answer cluster.Status
	err := p.call(r, cluster.GetStatus, cluster.Quickly{Quick: true}, &answer)
	*into = statusOf(answer)
	return err
}

// statusOf fills in the parts that an answer may lack, since a template can't look into nil.
func statusOf(answer cluster.Status) status {
	s := status{Status: answer}
	s.Works = cmp.Or(s.Works, &cluster.Works{})
	s.Space = cmp.Or(s.Space, &cluster.Space{})
	s.Space.PushableBytes = cmp.Or(s.Space.PushableBytes, new(uint64))
	for _, member := range answer.Nodes {
		s.Nodes = append(s.Nodes, node{member})
	}
	return s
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
	}{{b.Gone(), "lost"}, {b.OutOfReach, "out of reach"}, {b.Degraded, "degraded"}} {
		if part.blobs > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.blobs, part.words))
		}
	}
	return strings.Join(parts, ", ")
}

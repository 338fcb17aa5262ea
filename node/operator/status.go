package operator

import "github.com/atollregistry/atoll/gateway/api/cluster"

// assessment is a status while this node works it out, with what only the judging needs to know.
type assessment struct {
	cluster.Status
	// Nodes stand in for those of Status until answer copies them there.
	Nodes []assessedNode
	// upgradeWaits says what keeps an outdated state from being served.
	upgradeWaits string
	// clockFaults are sentences about nodes whose clocks are wrong.
	clockFaults []string
}

// assessedNode is one member of an assessment.
type assessedNode struct {
	cluster.NodeStatus
	// suspended says that it is a voter again once it has caught up.
	suspended bool
	// losesPackets says that large packets are lost between it and the node that was asked.
	losesPackets bool
	// filledByOthers says that even the reserve of its disk is gone.
	filledByOthers bool
	// returned says that the node is down on record, but answers.
	returned bool
	// runs says that it does not answer the node that was asked, but answers another.
	runs bool
	// unready says that it answers, but stays unready.
	unready bool
	// cutFrom names the nodes to which its link is broken, although both ends answer the node that was asked.
	cutFrom []string
	// certificateLate says that the certificate is overdue for renewal.
	certificateLate bool
	// diskInDoubt says that a disk fails whose shards still count as whole.
	diskInDoubt bool
}

// answer returns the status as the API has it.
func (s *assessment) answer() *cluster.Status {
	status := s.Status
	status.Nodes = make([]cluster.NodeStatus, len(s.Nodes))
	for i, n := range s.Nodes {
		status.Nodes[i] = n.NodeStatus
	}
	return &status
}

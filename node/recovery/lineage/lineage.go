// Package lineage decides which of two clusters gives way after one was recovered from the other.
package lineage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	atoll "github.com/atollregistry/atoll/proto"
)

// ErrSuperseded ends a node whose cluster was recovered on another node, after a loss of
// quorum. This one still belongs to the old cluster. Together with others like it, it
// could form a second cluster of the same name, and accept pushes.
var ErrSuperseded = errors.New("the cluster was recovered without this node")

// Lineage is a cluster's id with its former ids.
type Lineage struct {
	ID         string
	Recoveries []*atoll.Recovery
}

// Superseded returns an error if a node that answers belongs to a cluster that replaces
// this node's: it was recovered from this one; or both were recovered from a third, and
// the other has more of its log, or as much and was recovered first. The latter happens
// only if two nodes are recovered, and then one has to give way.
func (l Lineage) Superseded(answer *atoll.IdentifyResponse) error {
	other := Lineage{answer.ClusterId, answer.Recoveries}
	if l.ID == "" || l.ID == other.ID || l.RecoveryFrom(other.ID) != nil {
		return nil
	}
	if other.RecoveryFrom(l.ID) == nil {
		mine, theirs := l.ForkFrom(other)
		if mine == nil || compareRecoveries(mine, theirs) >= 0 {
			return nil
		}
	}
	return fmt.Errorf("%w: node %s says that cluster %s has replaced this node's, %s: run 'atoll cluster recover --rejoin' with this node's configuration, "+
		"which keeps its shards; or move its data folder away to start it as a new node", ErrSuperseded, answer.Name, other.ID, l.ID)
}

// IsRelated reports whether a node that answers belongs to another cluster that was
// recovered from this one, or this one from that, or both from a third.
func (l Lineage) IsRelated(answer *atoll.IdentifyResponse) bool {
	other := Lineage{answer.ClusterId, answer.Recoveries}
	if l.ID == "" || other.ID == "" || l.ID == other.ID {
		return false
	}
	mine, _ := l.ForkFrom(other)
	return mine != nil || l.RecoveryFrom(other.ID) != nil || other.RecoveryFrom(l.ID) != nil
}

// RecoveryFrom returns the recovery that replaced a former id of this cluster; nil if it never had that id.
func (l Lineage) RecoveryFrom(former string) *atoll.Recovery {
	i := slices.IndexFunc(l.Recoveries, func(r *atoll.Recovery) bool { return r.FormerClusterId == former })
	if i < 0 {
		return nil
	}
	return l.Recoveries[i]
}

// ForkFrom returns the recoveries at which two clusters diverged from a common one; nil
// if there is none.
func (l Lineage) ForkFrom(other Lineage) (mine, theirs *atoll.Recovery) {
	for _, mine := range slices.Backward(l.Recoveries) {
		if theirs := other.RecoveryFrom(mine.FormerClusterId); theirs != nil {
			return mine, theirs
		}
	}
	return nil, nil
}

// compareRecoveries orders two recoveries of one cluster: the one that kept more of the
// log is greater, then the earlier one, then the one with the greater node id.
func compareRecoveries(a, b *atoll.Recovery) int {
	return cmp.Or(
		cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex),
		cmp.Compare(b.RecoveredUnixMs, a.RecoveredUnixMs), cmp.Compare(a.NodeId, b.NodeId),
	)
}

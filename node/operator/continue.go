package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// continueTimeout bounds the wait for the election that 'atoll cluster continue' allows.
const continueTimeout = time.Minute

// Stalemate returns, while a replica has no leader, the names of the voters that were rolled back, and of those that don't answer.
// If there are both, the first wait for the second. Only a voter knows of any.
func Stalemate(replica *consensus.Replica, nodes []*atoll.Node) (rolledBack, silent []string) {
	if replica.IsLed() {
		return nil, nil
	}
	for _, member := range replica.Status().Members {
		switch {
		case !member.Voter:
		case member.Silent:
			silent = append(silent, nameAmong(nodes, member.ID))
		case member.RolledBack:
			rolledBack = append(rolledBack, nameAmong(nodes, member.ID))
		}
	}
	slices.Sort(rolledBack)
	slices.Sort(silent)
	return rolledBack, silent
}

// nameAmong returns a node's name, or its id if the records are too old to have it.
func nameAmong(nodes []*atoll.Node, id string) string {
	if at := slices.IndexFunc(nodes, func(node *atoll.Node) bool { return node.Id == id }); at >= 0 {
		return nodes[at].Name
	}
	return id
}

// refuseContinuing returns why the cluster can't go on without those nodes; "" if it can.
func refuseContinuing(without, rolledBack, silent []string, voters int) string {
	switch {
	case len(rolledBack) == 0:
		return "no voter that this node knows of waits after a rollback, so nothing was changed: 'atoll status' says what the cluster needs"
	case len(silent) == 0:
		return "all voters answer, so nothing was changed: they elect a leader by themselves"
	case 2*len(silent) >= voters:
		return fmt.Sprintf("only %d of %d voters answer, which is no majority: start more of them, or see 'atoll cluster recover' if they are gone for good", voters-len(silent), voters)
	case !slices.Equal(slices.Compact(slices.Sorted(slices.Values(without))), silent):
		return fmt.Sprintf("name exactly the voters that don't answer, if they are gone for good: 'atoll cluster continue --without %s'", strings.Join(silent, ","))
	default:
		return ""
	}
}

// Continue lets the nodes that were rolled back elect a leader without the named voters, and so gives up what only those had. It
// needs no quorum.
func (o *Operations) Continue(ctx context.Context, without []string) (*cluster.Continuation, error) {
	continuation, err := o.continueWithout(ctx, without)
	o.RecordChange(ctx, "continue", strings.Join(without, ","), "", err)
	return continuation, err
}

func (o *Operations) continueWithout(ctx context.Context, without []string) (*cluster.Continuation, error) {
	if o.Replica.IsLed() {
		return nil, socket.Refusal("the cluster has a leader, so nothing was changed: use 'atoll node remove' for a node that is gone for good")
	}
	rolledBack, silent := Stalemate(o.Replica, o.Peers.Members())
	voters := slices.DeleteFunc(o.Replica.Status().Members, func(m consensus.Member) bool { return !m.Voter })
	if !slices.ContainsFunc(voters, func(m consensus.Member) bool { return m.ID == o.Self.Id }) {
		return nil, socket.Refusal(fmt.Sprintf("node %s has no vote: run this command on a voter, which 'atoll status' shows", o.Self.Name))
	}
	if refusal := refuseContinuing(without, rolledBack, silent, len(voters)); refusal != "" {
		return nil, socket.Refusal(refusal)
	}
	var gone []string
	for _, voter := range voters {
		if slices.Contains(silent, nameAmong(o.Peers.Members(), voter.ID)) {
			gone = append(gone, voter.ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, continueTimeout)
	defer cancel()
	if err := o.Replica.ContinueWithout(ctx, gone); err != nil {
		return nil, socket.Refusal(fmt.Sprintf("could not go on without %s: %v; see 'atoll status', and try again", strings.Join(silent, ", "), err))
	}
	return &cluster.Continuation{Without: silent, RolledBack: rolledBack}, nil
}

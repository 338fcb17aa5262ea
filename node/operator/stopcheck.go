package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// HandOverTimeout bounds the search for a new leader when this node stops.
const HandOverTimeout = 5 * time.Second

func noMajority(left, needed int) string {
	voters := fmt.Sprintf("only %d voters", left)
	switch left {
	case 0:
		voters = "no voter"
	case 1:
		voters = "only 1 voter"
	}
	return fmt.Sprintf("%s would be left where a quorum requires %d: tags and pushes would wait until this node is back", voters, needed)
}

// CheckStop says whether this node can be stopped now. If so and it leads, it hands leadership over first.
func (o *Operations) CheckStop(ctx context.Context) (*cluster.StopCheck, error) {
	check, err := o.checkAbsence(ctx, o.Self)
	if err != nil {
		return nil, err
	}
	if err := o.whyNoRestart(); err != nil {
		check.Reasons = append(check.Reasons, "this node would not start again: "+brief.OneLine(err.Error()))
	}
	if len(check.Reasons) == 0 && o.Replica.IsLeader() {
		ctx, cancel := context.WithTimeout(ctx, HandOverTimeout)
		defer cancel()
		if err := o.Replica.TransferLeadership(ctx); err != nil && !errors.Is(err, consensus.ErrNotLeader) {
			check.Reasons = append(check.Reasons, fmt.Sprintf("this node leads, and no other can take over: %v", err))
		}
	}
	check.Ready = len(check.Reasons) == 0
	return check, nil
}

func (o *Operations) whyNoRestart() error {
	if o.ConfigFault == nil || o.CheckRestart == nil {
		return nil
	}
	if why := o.ConfigFault.text.Load(); why != nil {
		return fmt.Errorf("correct its configuration, and send SIGHUP: %s", *why)
	}
	return o.CheckRestart()
}

// checkAbsence finds the reasons why the others can't do without a member.
func (o *Operations) checkAbsence(ctx context.Context, absent *atoll.Node) (*cluster.StopCheck, error) {
	check := &cluster.StopCheck{Node: absent.Name, Reasons: []string{}}
	object := func(format string, args ...any) { check.Reasons = append(check.Reasons, fmt.Sprintf(format, args...)) }
	asked, well := time.Now(), map[string]bool{}
	o.Peers.AskAll(ctx) // so that a node that has just died does not count
	members, voters := o.Peers.Members(), o.Replica.Status().Members
	faults, unwell := map[string]string{}, []string{absent.Id}
	for _, member := range members {
		if member.Id == absent.Id {
			continue
		}
		if faults[member.Id] = o.faultOf(member, asked); faults[member.Id] == "" {
			well[member.Id] = true
		} else {
			unwell = append(unwell, member.Id)
		}
	}
	together := o.Blobs.Protection().Zones && zoneMayStop(absent.Zone, members, voters, well)
	for _, member := range members {
		if fault := faults[member.Id]; fault != "" && (!together || member.Zone != absent.Zone) {
			object("node %s %s", member.Name, fault)
		}
	}
	servesInstead := func(other *atoll.Node) bool {
		return well[other.Id] && !other.Witness && o.Peers.Unserved(other.Id) == ""
	}
	isUnserved := func(other *atoll.Node) bool { return o.Peers.Unserved(other.Id) != "" }
	if !absent.Witness && !isUnserved(absent) && slices.ContainsFunc(members, isUnserved) && !slices.ContainsFunc(members, servesInstead) {
		object("clients can't connect to any other node: 'atoll status' says why")
	}
	if left, needed := votersWithout(voters, well); left < needed {
		check.Reasons = append(check.Reasons, noMajority(left, needed))
	} else if o.Blobs.CheckPush() == nil && o.Blobs.CheckPush(unwell...) != nil {
		object("too few data nodes would be left: pushes would be refused until this node is back")
	}
	if len(well) > 0 {
		losses, err := o.Store.Losses(ctx, absent.Id, func(id string) bool { return !well[id] || !o.Peers.HasItsShards(id) })
		if err != nil {
			return nil, fmt.Errorf("find the data that only this node has: %w", err)
		}
		const unreadable = "%d blobs and %d uploads can't be read without this node"
		switch {
		case losses.Blobs+losses.Uploads == 0:
		case len(check.Reasons) > 0: // Those have to go first.
			object(unreadable, losses.Blobs, losses.Uploads)
		default:
			object(unreadable+": 'atoll cluster repair' shows the progress of their repair", losses.Blobs, losses.Uploads)
		}
	}
	return check, nil
}

// CheckStopOf asks the node with this name whether it can be stopped now; an empty name is for this node.
func (o *Operations) CheckStopOf(ctx context.Context, name string) (*cluster.StopCheck, error) {
	if name == "" || name == o.Self.Name {
		return o.CheckStop(ctx)
	}
	member, err := o.member(name)
	if err != nil {
		return nil, err
	}
	client, err := o.on(member)
	if err != nil {
		return nil, err
	}
	answer, err := client.CheckStop(ctx, &atoll.CheckStopRequest{})
	if err != nil {
		return nil, socket.Refusal(fmt.Sprintf("node %s does not answer node %s: %s", name, o.Self.Name, status.Convert(err).Message()))
	}
	return &cluster.StopCheck{Node: name, Ready: len(answer.GetReasons()) == 0, Reasons: append([]string{},
		answer.GetReasons()...)}, nil
}

// faultOf says why a member can't replace another, by its answers since asked; empty if it can.
func (o *Operations) faultOf(member *atoll.Node, asked time.Time) string {
	stats, age, ok := o.Peers.LastHeartbeat(member.Id)
	switch {
	case member.LostWritesUnixMs != 0:
		return "has stopped with writes that the cluster has lost"
	case o.Peers.InMaintenance(member):
		return "is in maintenance"
	case member.Id != o.Self.Id && (!ok || time.Now().Add(-age).Before(asked)):
		return "does not answer"
	case stats.GetRescuing(), member.Id == o.Self.Id && o.Blobs.IsRescuing():
		return "is storing part of a push again, for which it needs all other nodes"
	case member.Id == o.Self.Id:
		return ""
	case stats.Closing:
		return "is stopping"
	case stats.RolledBack:
		return "was rolled back, and has not caught up yet"
	case !stats.Ready:
		return "is not ready yet"
	}
	if unreached := o.Peers.Unreached(member.Id, asked); len(unreached) > 0 {
		return "does not reach " + listOf(unreached, "and")
	}
	return ""
}

// zoneMayStop reports whether the well nodes outside a zone have a quorum. Where blobs are protected too, the nodes of that
// zone may be stopped together.
func zoneMayStop(zone string, members []*atoll.Node, voters []consensus.Member, well map[string]bool) bool {
	outside := map[string]bool{}
	for _, member := range members {
		outside[member.Id] = well[member.Id] && member.Zone != zone
	}
	left, needed := votersWithout(voters, outside)
	return zone != "" && left >= needed
}

// votersWithout counts the voters among the well nodes, and how many make a majority.
func votersWithout(members []consensus.Member, well map[string]bool) (left, needed int) {
	voters := 0
	for _, member := range members {
		if !member.Voter {
			continue
		}
		voters++
		if well[member.ID] {
			left++
		}
	}
	return left, voters/2 + 1
}

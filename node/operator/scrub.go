package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// scrubAskTimeout bounds the request to one node.
const scrubAskTimeout = 5 * time.Second

// Scrub reports the progress of the scrub on all nodes.
func (o *Operations) Scrub(ctx context.Context) []cluster.Scrub { return o.scrub(ctx, false) }

// StartScrub makes all nodes that answer scrub their shards now.
func (o *Operations) StartScrub(ctx context.Context) []cluster.Scrub {
	o.RecordChange(ctx, "scrub", "cluster", "start", nil)
	return o.scrub(ctx, true)
}

// scrub asks all nodes at once.
func (o *Operations) scrub(ctx context.Context, now bool) []cluster.Scrub {
	ctx, cancel := context.WithTimeout(ctx, scrubAskTimeout)
	defer cancel()
	members := slices.DeleteFunc(o.Peers.Members(), (*atoll.Node).GetWitness)
	scrubs := await.All(members, func(member *atoll.Node) cluster.Scrub {
		if member.Id != o.Self.Id && !o.Peers.Reachable(member.Id) { // Who asks need not wait for the time-out.
			return cluster.Scrub{Node: member.Name, Error: "the node does not answer"}
		}
		answer, err := o.Blobs.ScrubOn(ctx, member.Id, now)
		if err != nil {
			return cluster.Scrub{Node: member.Name, Error: err.Error()}
		}
		return cluster.Scrub{
			Node: member.Name, Running: answer.Running, DonePercent: float64(answer.DonePermille) / 10,
			Current: scrubPass(answer.Current), Last: scrubPass(answer.Last),
		}
	})
	slices.SortFunc(scrubs, func(x, y cluster.Scrub) int { return strings.Compare(x.Node, y.Node) })
	return scrubs
}

func scrubPass(p *atoll.ScrubPass) *cluster.ScrubPass {
	if p.GetStartedUnixMs() == 0 {
		return nil
	}
	pass := &cluster.ScrubPass{
		Started: time.UnixMilli(p.StartedUnixMs), Shards: p.Shards, Bytes: p.Bytes, Damaged: p.Damaged,
		Missing: p.Missing,
	}
	if p.EndedUnixMs != 0 {
		pass.Ended = new(time.UnixMilli(p.EndedUnixMs))
	}
	return pass
}

// othersRead says how long ago the shards were read that remain without a node. Rot since then is not known yet.
func (o *Operations) othersRead(ctx context.Context, absent string) string {
	return describeReads(slices.DeleteFunc(o.Scrub(ctx), func(s cluster.Scrub) bool {
		return s.Node == absent
	}), time.Now())
}

func describeReads(scrubs []cluster.Scrub, now time.Time) string {
	const remedy = "'atoll cluster scrub --now' reads them"
	var unread []string
	oldest := now
	for _, scrub := range scrubs {
		if scrub.Last == nil {
			unread = append(unread, scrub.Node)
		} else if scrub.Last.Started.Before(oldest) {
			oldest = scrub.Last.Started
		}
	}
	switch {
	case len(scrubs) == 0:
		return ""
	case len(unread) > 0:
		return fmt.Sprintf("no complete scrub is known of the remaining copies on %s: %s", listOf(unread, "and"), remedy)
	}
	return fmt.Sprintf("the remaining copies were all read within the last %s: %s again", roughly(now.Sub(oldest)), remedy)
}

// roughly rounds an age up to minutes, hours or days.
func roughly(age time.Duration) string {
	unit := time.Minute
	for _, larger := range []time.Duration{time.Hour, 24 * time.Hour} {
		if age > 2*larger {
			unit = larger
		}
	}
	return policy.FormatAge(age.Truncate(unit) + unit)
}

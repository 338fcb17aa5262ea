package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	atoll "github.com/atollregistry/atoll/proto"
)

// measureLinks works in rounds in which each node sends to one node and receives from one, so that measurements share no link.
func (o *Operations) measureLinks(ctx context.Context) []cluster.Link {
	members := o.Peers.Members()
	links := []cluster.Link{}
	for distance := 1; distance < len(members); distance++ {
		round := make([]cluster.Link, len(members))
		var measuring sync.WaitGroup
		for i, from := range members {
			measuring.Go(func() { round[i] = o.measureLink(ctx, from, members[(i+distance)%len(members)]) })
		}
		measuring.Wait()
		links = append(links, round...)
	}
	slices.SortFunc(links, func(a, b cluster.Link) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	return links
}

func (o *Operations) measureLink(ctx context.Context, from, to *atoll.Node) cluster.Link {
	measured, err := o.askToMeasure(ctx, from, to)
	link := cluster.Link{
		From: from.Name, To: to.Name, LargePackets: "unknown",
		RoundTripMicroseconds: measured.GetRoundTripUs(), BytesPerSecond: measured.GetBytesPerSecond(), Error: measured.GetError(),
	}
	there := o.Peers.LinksOf(from.Id).GetFaults()[to.Id]
	back := o.Peers.LinksOf(to.Id).GetFaults()[from.Id]
	link.Slow = there.GetKind() == atoll.LinkFault_KIND_SLOW && there.Receiving || back.GetKind() == atoll.LinkFault_KIND_SLOW && back.Sending
	link.Busy = o.Peers.LinksOf(from.Id).GetBusy()
	switch {
	case err != nil:
		link.Error = "not measured: " + err.Error()
	case measured.LargePacketsPass:
		link.LargePackets = "ok"
	case measured.LargePacketsLost:
		link.LargePackets = "lost"
	}
	return link
}

func (o *Operations) askToMeasure(ctx context.Context, from, to *atoll.Node) (*atoll.MeasureLinkResponse, error) {
	if from.Id == o.Self.Id && o.MeasureLink != nil {
		return o.MeasureLink(ctx, to.Id), nil
	}
	if !o.Peers.Reachable(from.Id) {
		return nil, fmt.Errorf("%s does not answer %s: if it runs, use the command there", from.Name, o.Self.Name)
	}
	conn, err := o.Peers.Conn(from.Id)
	if err != nil {
		return nil, err
	}
	return atoll.NewNetworkClient(conn).MeasureLink(ctx, &atoll.MeasureLinkRequest{NodeId: to.Id})
}

package timeline

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	timelineapi "github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Register adds the routes to the API.
func (s *Service) Register(g api.Group) {
	timelineapi.ListTimeline.Handle(g, s.listEntries)
	timelineapi.GetTraffic.Handle(g, s.listTraffic)
	timelineapi.GetClusterTraffic.Handle(g, s.listDay)
}

func (s *Service) listEntries(ctx context.Context, page *api.Page) (none api.List[timelineapi.TimelineEntry], _ error) {
	ctx, stale := metadata.WatchStale(ctx)
	if err := s.Store.CatchUpForContent(ctx); err != nil {
		return none, err
	}
	stored, err := s.Store.LocalTimeline()
	if err != nil {
		return none, err
	}
	now := s.Peers.Now().UnixMilli()
	entries := stored.Entries
	if stale.Happened() && !stale.Behind() {
		entries = append(entries, s.cutOff(now))
	}
	slices.SortFunc(entries, func(a, b *proto.TimelineEntry) int { return strings.Compare(cursorOf(a), cursorOf(b)) })
	return api.PageOf(*page, entries, cursorOf, func(entry *proto.TimelineEntry) (timelineapi.TimelineEntry, error) {
		return describe(entry, now), nil
	})
}

// cutOff returns the entry that stands for what can't be written or read now.
func (s *Service) cutOff(now int64) *proto.TimelineEntry {
	read := s.LastQuorum()
	since := now - time.Since(*cmp.Or(read, &s.memory.stopped)).Milliseconds()
	entry := &proto.TimelineEntry{Kind: kindCutOff, SinceUnixMs: since, FirstUnixMs: since, Approximate: read == nil, Count: 1}
	for _, member := range s.Peers.Members() {
		if member.Id == s.Peers.Self() {
			entry.Node = member.Name
		}
	}
	return entry
}

// cursorOf sorts the newest entry first.
func cursorOf(entry *proto.TimelineEntry) string {
	if entry.Kind == kindCutOff {
		return "0"
	}
	return fmt.Sprintf("%016x%016x", ^uint64(entry.SinceUnixMs), ^entry.Id)
}

func describe(entry *proto.TimelineEntry, now int64) timelineapi.TimelineEntry {
	lasted := max(0, cmp.Or(entry.UntilUnixMs, now)-entry.SinceUnixMs)
	return timelineapi.TimelineEntry{
		Kind: entry.Kind, Node: entry.Node, Subject: entry.Subject, Summary: summaryOf(entry), Reason: entry.Reason,
		Since: api.Time(entry.SinceUnixMs), Until: api.OptionalTime(entry.UntilUnixMs), Approximate: entry.Approximate,
		Count: entry.Count, First: api.Time(entry.FirstUnixMs), TotalMS: entry.EarlierMs + lasted,
	}
}

func (s *Service) listTraffic(ctx context.Context, _ *api.None) ([]timelineapi.NodeTraffic, error) {
	nodes := []timelineapi.NodeTraffic{}
	for _, told := range askAll(ctx, s.Peers, proto.TimelineClient.Traffic, s.traffic.report) {
		if !told.member.Witness {
			nodes = append(nodes, describeTraffic(told))
		}
	}
	slices.SortFunc(nodes, func(a, b timelineapi.NodeTraffic) int { return strings.Compare(a.Node, b.Node) })
	return nodes, nil
}

func describeTraffic(told answer[*proto.TrafficReport]) timelineapi.NodeTraffic {
	node := timelineapi.NodeTraffic{Node: told.member.Name}
	if told.err != nil {
		node.Error = told.err.Error()
		return node
	}
	current := told.received.UTC().Truncate(time.Minute)
	for i, counts := range told.report.Minutes {
		age := time.Duration(len(told.report.Minutes)-1-i) * time.Minute
		node.Minutes = append(node.Minutes, describeCounts(current.Add(-age), counts))
	}
	return node
}

func describeCounts(start time.Time, counts *proto.TrafficCounts) timelineapi.TrafficMinute {
	return timelineapi.TrafficMinute{
		Start: start, Requests: counts.GetRequests(), Errors: counts.GetErrors(), LatencyMicroseconds: counts.GetLatencyUs(),
		SentBytes: counts.GetSentBytes(), ReceivedBytes: counts.GetReceivedBytes(),
	}
}

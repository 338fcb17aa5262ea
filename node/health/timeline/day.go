package timeline

import (
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	timelineapi "github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/proto"
)

// RecordTraffic puts what all nodes have served on record, after each period, until ctx ends. The leader calls it. The nodes remember
// an hour, so the next leader makes up for what this one misses.
func (s *Service) RecordTraffic(ctx context.Context) {
	for loop.Sleep(ctx, time.Until(time.Now().Truncate(timelineapi.Period).Add(timelineapi.Period+lookInterval))) == nil {
		recorded, unrecorded, err := s.periods(ctx)
		current := time.Now().Truncate(timelineapi.Period).UnixMilli()
		over := slices.DeleteFunc(unrecorded, func(p *proto.TrafficPeriod) bool { return p.StartUnixMs >= current })
		if err == nil && len(over) > 0 {
			err = s.Store.AddTraffic(ctx, over)
		}
		if err != nil && recorded != nil && ctx.Err() == nil {
			s.Log.Warn().Err(err).Msg("the cluster's traffic was not recorded, will try again")
		}
	}
}

// periods returns what is on record, and the other periods with requests that the nodes remember.
func (s *Service) periods(ctx context.Context) (recorded *proto.TrafficDay, unrecorded []*proto.TrafficPeriod, err error) {
	if recorded, err = s.Store.LocalTraffic(); err != nil {
		return nil, nil, err
	}
	nodes, err := s.listTraffic(ctx, nil)
	return recorded, slices.DeleteFunc(sumPeriods(nodes), func(p *proto.TrafficPeriod) bool {
		return p.Counts.Requests == 0 || slices.ContainsFunc(recorded.Periods, startsAt(p.StartUnixMs))
	}), err
}

func startsAt(unixMS int64) func(*proto.TrafficPeriod) bool {
	return func(p *proto.TrafficPeriod) bool { return p.StartUnixMs == unixMS }
}

func sumPeriods(nodes []timelineapi.NodeTraffic) (periods []*proto.TrafficPeriod) {
	for _, node := range nodes {
		for _, minute := range node.Minutes {
			start := minute.Start.Truncate(timelineapi.Period).UnixMilli()
			if !slices.ContainsFunc(periods, startsAt(start)) {
				periods = append(periods, &proto.TrafficPeriod{StartUnixMs: start, Counts: &proto.TrafficCounts{}})
			}
			sum := periods[slices.IndexFunc(periods, startsAt(start))].Counts
			sum.Requests += minute.Requests
			sum.Errors += minute.Errors
			sum.SentBytes += minute.SentBytes
			sum.ReceivedBytes += minute.ReceivedBytes
			sum.LatencyUs = max(sum.LatencyUs, minute.LatencyMicroseconds)
		}
	}
	return periods
}

func (s *Service) listDay(ctx context.Context, _ *api.None) ([]timelineapi.TrafficMinute, error) {
	recorded, unrecorded, err := s.periods(ctx)
	if err != nil {
		return nil, err
	}
	counts := map[int64]*proto.TrafficCounts{}
	for _, period := range slices.Concat(recorded.Periods, unrecorded) {
		counts[period.StartUnixMs] = period.Counts
	}
	day := make([]timelineapi.TrafficMinute, timelineapi.PeriodsKept)
	current := time.Now().UTC().Truncate(timelineapi.Period)
	for i := range day {
		start := current.Add(-time.Duration(len(day)-1-i) * timelineapi.Period)
		day[i] = describeCounts(start, counts[start.UnixMilli()])
	}
	return day, nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// Small blobs give repair many tasks, so that its progress shows also if the crowd pulls only one layer.
	repairBlobs, repairBlobBytes = 300, 120 * kib
	// shortestDownAfter is the least that nodes accept.
	shortestDownAfter = 15 * time.Second
)

func killCases() (cases []strainCase) {
	for _, load := range crowdLoads() {
		cases = append(cases, strainCase{name: load.name(), flags: []string{"--down-after=" + shortestDownAfter.String()}, measure: load.killFollower})
	}
	return cases
}

func (load crowdLoad) killFollower(s *strain, ctx context.Context) error {
	if _, err := s.crowd.Store(ctx, repairBlobs, repairBlobBytes); err != nil {
		return err
	}
	victim, err := s.ours.choose(ctx, false)
	if err != nil {
		return err
	}
	_, err = s.underCrowd(ctx, load, func(ctx context.Context, ended <-chan struct{}) error {
		if err := s.kill(victim); err != nil {
			return err
		}
		killed := time.Now()
		var others errgroup.Group
		others.Go(func() error { return s.pushAndReadTags(ctx, ended) })
		<-ended
		repair, err := s.repairSince(ctx, killed)
		if err := errors.Join(err, others.Wait()); err != nil {
			return err
		}
		s.tell(repair)
		return nil
	})
	return err
}

// repairSince tells how far repair has come.
func (s *strain) repairSince(ctx context.Context, killed time.Time) (finding, error) {
	series := []string{"atoll_repair_done_total", "atoll_repair_bytes_total", "atoll_repair_failed_total", `atoll_repair_queue{kind="down"}`}
	values := make([]float64, len(series))
	for _, n := range s.ours.living() {
		page, err := ask(ctx, n.operations+"/metrics")
		if err != nil {
			return finding{}, err
		}
		for i, name := range series {
			if value, err := seriesValue(string(page), name); err == nil { // Only the leader has them.
				values[i] = max(values[i], value)
			}
		}
	}
	return finding{
		What: fmt.Sprintf("repair at the crowd's end, %.0f s after the kill", time.Since(killed).Seconds()), Wanted: "proceeds", Met: values[0] > 0,
		Measured: fmt.Sprintf("%.0f tasks done with %.1f MB, %.0f failed, %.0f shards left", values[0], values[1]/1e6, values[2], values[3]),
	}, nil
}

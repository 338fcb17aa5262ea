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
		var others errgroup.Group
		others.Go(func() error { return s.pushAndReadTags(ctx, ended) })
		repair, err := s.followRepair(ctx, ended)
		if err := errors.Join(err, others.Wait()); err != nil {
			return err
		}
		s.tell(repair)
		return nil
	})
	return err
}

// followRepair tells how far repair has come when the crowd has ended. It follows the queue, since tasks count as done only with their
// whole batch.
func (s *strain) followRepair(ctx context.Context, ended <-chan struct{}) (finding, error) {
	killed := time.Now()
	var lost, left float64
	for running := true; running; {
		select {
		case <-ended:
			running = false
		case <-time.After(time.Second):
		}
		var err error
		if left, err = s.downShards(ctx); err != nil {
			return finding{}, err
		}
		lost = max(lost, left)
	}
	return finding{
		What: fmt.Sprintf("repair at the crowd's end, %.0f s after the kill", time.Since(killed).Seconds()), Wanted: "proceeds", Met: left < lost,
		Measured: fmt.Sprintf("%.0f of %.0f shards are rebuilt", lost-left, lost),
	}, nil
}

// downShards returns how many shards are on nodes that are down.
func (s *strain) downShards(ctx context.Context) (shards float64, err error) {
	for _, n := range s.ours.living() {
		page, err := ask(ctx, n.operations+"/metrics")
		if err != nil {
			return 0, err
		}
		if queued, err := seriesValue(string(page), `atoll_repair_queue{kind="down"}`); err == nil {
			shards = max(shards, queued)
		}
	}
	return shards, nil
}

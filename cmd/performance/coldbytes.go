package main

import (
	"context"
	"fmt"
)

// coldPulls is how many layers are pulled, each once.
const coldPulls = 120

// remoteShare is how much of a layer a node must get from others, by the number of nodes. It has one shard itself, and
// needs two of three, or three of five.
var remoteShare = map[int]float64{3: 1.0 / 2, 5: 2.0 / 3}

func coldCases() (cases []strainCase) {
	for _, clients := range []int{smallCrowd, coldPulls} {
		load := crowdLoad{clients: clients, pulls: coldPulls, different: true}
		cases = append(cases, strainCase{name: load.name(), flags: []string{redirectsOff}, measure: load.countColdBytes})
	}
	return cases
}

// countColdBytes counts all IP packets that arrive from other nodes, so headers and Raft are included.
func (load crowdLoad) countColdBytes(s *strain, ctx context.Context) error {
	pulled, err := s.underCrowd(ctx, load, nil)
	if err != nil {
		return err
	}
	exchanged, err := s.links.countedBytes(ctx)
	if err != nil {
		return err
	}
	needed := pulled * remoteShare[s.options.nodes]
	ratio := bounded("bytes between nodes over the need", exchanged/needed, 1.15)
	ratio.Measured += fmt.Sprintf(": %.0f MB for %.0f MB", exchanged/1e6, needed/1e6)
	s.tell(ratio)
	return nil
}

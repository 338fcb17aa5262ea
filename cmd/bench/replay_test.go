package bench

import (
	"math"
	"slices"
	"testing"
)

func TestTraceFollowsThePublishedFigures(t *testing.T) {
	const layers, requests = 300, 100_000
	drawn := newTrace(layers)
	asked := make([]float64, layers)
	var below1MB, below10MB, top float64
	for n := range uint64(requests) {
		layer := drawn.layer(2*n + 1)
		asked[layer]++
		if drawn.sizes[layer] < 1e6 {
			below1MB++
		}
		if drawn.sizes[layer] < 10e6 {
			below10MB++
		}
	}
	slices.Sort(asked)
	for _, count := range asked[layers-layers/50:] {
		top += count
	}
	for _, share := range []struct {
		what      string
		got, want float64
	}{
		{"layers below 1 MB", below1MB / requests, 0.65},
		{"layers below 10 MB", below10MB / requests, 0.8},
		{"the top 2 % of layers", top / requests, 0.4},
	} {
		if math.Abs(share.got-share.want) > 0.02 {
			t.Errorf("%s get %.2f of the requests, want %.2f", share.what, share.got, share.want)
		}
	}
	var stored int64
	for _, size := range drawn.sizes {
		stored += size
	}
	if stored < 2e9 || stored > 4e9 {
		t.Errorf("the layers have %d bytes, want about 3 GB", stored)
	}
}

func TestReplayAsksForManifestsAndLayers(t *testing.T) {
	fake, urls := newFake(t, 2)
	config := testConfig("replay", Registry{Name: "fake", URLs: urls})
	config.Verify = true
	report := runBench(t, config)
	done, failed := report.Counts()
	if asked := fake.counts(); failed > 0 || done == 0 || asked["GET manifest"] != done/2 || asked["GET blob"] != done/2 {
		t.Errorf("%d operations were done and %d failed, by the requests %v", done, failed, asked)
	}
	if report.Size != 0 {
		t.Errorf("the report names the size %d for layers of all sizes", report.Size)
	}
}

package bench

import (
	"context"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
)

// This file draws requests as published studies of registries have counted them: Anwar and others, "Improving Docker Registry Design
// Based on Production Workload Analysis" (FAST 2018), and Zhao and others, "Large-Scale Analysis of the Docker Hub Dataset" (CLUSTER 2019).

// layerSizes says what share of the requested layers has at most so many bytes. The sizes at 65 % and 80 % are IBM's, and that at 90 % is
// Docker Hub's. The largest tenth gets that size too, so that a round stays short.
var layerSizes = []struct{ share, bytes float64 }{{0, MinSize}, {0.65, 1e6}, {0.8, 10e6}, {0.9, 63e6}, {1, 63e6}}

// sizeAt interpolates layerSizes on a logarithmic scale.
func sizeAt(share float64) int64 {
	i := 1
	for i < len(layerSizes)-1 && layerSizes[i].share < share {
		i++
	}
	below, above := layerSizes[i-1], layerSizes[i]
	between := (share - below.share) / (above.share - below.share)
	return int64(below.bytes * math.Pow(above.bytes/below.bytes, between))
}

// trace has layers of different sizes and popularity. Each owns a part of the numbers from 0 to 1, which is as long as its share of the
// requests, and has the size at the middle of that part. So the requests have the sizes of layerSizes.
type trace struct {
	// ends are those of the parts, in order.
	ends  []float64
	sizes []int64
}

// newTrace returns the same trace for the same number of layers. Their popularity follows Zipf's law: with 300 layers, the top 2 % then
// get 40 % of the requests, as at IBM.
func newTrace(layers int) *trace {
	total := 0.0
	for rank := range layers {
		total += 1 / float64(rank+1)
	}
	t, from := &trace{}, 0.0
	for _, rank := range rand.New(rand.NewPCG(1, 1)).Perm(layers) {
		share := 1 / float64(rank+1) / total
		t.sizes = append(t.sizes, sizeAt(from+share/2))
		from += share
		t.ends = append(t.ends, from)
	}
	return t
}

// layer returns which layer the n-th request asks for.
func (t *trace) layer(n uint64) int {
	found, _ := slices.BinarySearch(t.ends, rand.New(rand.NewPCG(n, n)).Float64())
	return min(found, len(t.ends)-1)
}

// replay asks for manifests and layers in turn, as if one manifest in five were followed by five layers, and the others by nothing.
func replay(t *target) work {
	drawn := newTrace(t.config.Blobs)
	layers := &library{target: t, sizes: drawn.sizes}
	manifests := (&tags{target: t}).asking(http.MethodGet)
	prepare := func(ctx context.Context) error {
		if err := manifests.prepare(ctx); err != nil {
			return err
		}
		return layers.prepare(ctx)
	}
	return work{prepare: prepare, operation: func(ctx context.Context, n uint64) (int64, error) {
		if n%2 == 0 {
			return manifests.operation(ctx, n/2)
		}
		return t.client.get(ctx, layers.whole(drawn.layer(n), n/2))
	}}
}

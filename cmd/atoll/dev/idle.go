package dev

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// idleAfter is the time without traffic after which a connection counts as idle.
	idleAfter = time.Second
	// maxMetrics bounds what is read of a node's metrics.
	maxMetrics = 16 << 20
)

// transfersInUse matches the metrics of a node that sends or receives content. Streams of events are not counted there.
var transfersInUse = regexp.MustCompile(`(?m)^atoll_gateway_limit_in_use\{limit="(pulls|uploads|manifest_bytes|pulled_manifest_bytes)"\} [1-9]`)

// waitIdle waits until no transfer is left, or their time is up. Nodes finish their own transfers before they stop, but one without any
// would stop at once, and take shards with it that others still need. Only the nodes know of a client that stands still or was redirected,
// and only the balancer of one that is between two requests.
func (d *cluster) waitIdle() {
	if d.balancer == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), d.plan.shutdownTimeout)
	defer cancel()
	transfers := func(n *clusterNode) bool { return hasTransfers(ctx, n.target.Operations) }
	for d.balancer.Busy(idleAfter) > 0 || slices.ContainsFunc(d.nodes, transfers) {
		if loop.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

// hasTransfers asks a node at its operations port. It waits for a slow node until ctx ends. One that is down has no transfers.
func hasTransfers(ctx context.Context, operations string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, operations+"/metrics", nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	metrics, _ := io.ReadAll(io.LimitReader(response.Body, maxMetrics)) // What has arrived counts.
	return transfersInUse.Match(metrics)
}

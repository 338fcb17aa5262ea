package main

import (
	"context"
	"errors"
	"fmt"
)

const (
	// One in slowHostShare of the hosts has 1/slowLinkShare of a link.
	slowHostShare, slowLinkShare = 3, 10
	// promisedDelaySeconds is what neighbours may add to a pull.
	promisedDelaySeconds = 3
)

// withSlowHosts compares the pulls of healthy hosts among slow ones, with edges and without. The nodes have ample links,
// so edges have nothing to gain. The run without them comes last, when the nodes' caches are warmest.
func (f *fleet) withSlowHosts(ctx context.Context) ([]finding, error) {
	if len(f.hosts) < slowHostShare {
		return nil, fmt.Errorf("--fleet-hosts: the slow hosts need at least %d hosts", slowHostShare)
	}
	links := f.cluster.links
	err := f.startEdges(ctx)
	for i := range fleetNodes {
		err = errors.Join(err, links.reshapeOne(ctx, i, pushLink))
	}
	slowLink := fmt.Sprintf(fleetLink, max(1, links.mbit/slowLinkShare))
	for i := 1; i < len(f.hosts); i += slowHostShare {
		f.hosts[i].doomed = true
		err = errors.Join(err, links.reshapeOne(ctx, fleetNodes+i, slowLink))
	}
	if err != nil {
		return nil, err
	}
	alone, aloneErr := f.pullAlone(ctx)
	seconds, findings, err := f.rollOut(ctx)
	if err := errors.Join(aloneErr, err, f.killEdges()); err != nil {
		return findings, err
	}
	direct, directFindings, err := f.rollOut(ctx)
	for _, found := range directFindings {
		found.What = "without edges: " + found.What
		findings = append(findings, found)
	}
	return append(findings,
		finding{What: "one host alone, without an edge", Measured: fmt.Sprintf("%.1f s", alone)},
		bounded("seconds more with edges for the last healthy host", seconds-direct, promisedDelaySeconds),
	), err
}

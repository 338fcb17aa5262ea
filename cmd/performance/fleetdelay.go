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

// withSlowHosts compares the pulls of healthy hosts among slow ones with a pull from the nodes. Those have ample links,
// so edges have nothing to gain.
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
	return append(findings,
		finding{What: "one host alone, without an edge", Measured: fmt.Sprintf("%.1f s", alone)},
		bounded("seconds more for the last healthy host", seconds-alone, promisedDelaySeconds),
	), errors.Join(aloneErr, err)
}

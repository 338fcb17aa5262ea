package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
)

const (
	siteNodes = 3
	// timingInterval is the time between two looks at something whose time is measured, and watchInterval at anything else.
	timingInterval = 20 * time.Millisecond
	watchInterval  = 250 * time.Millisecond
)

// site is a cluster with seeded images.
type site struct {
	*cluster
	client *siteClient
	mark   *fillMark
}

// newSite starts nothing.
func (r *scaleRun) newSite(ctx context.Context, name, program string, mark *fillMark) (_ *site, err error) {
	given := setup{name: atoll, program: program, folder: filepath.Join(r.folder, name)}
	if err := os.MkdirAll(given.folder, 0o700); err != nil {
		return nil, err
	}
	if given.credentials, err = newCredentials(given.folder); err != nil {
		return nil, err
	}
	given.password = r.journal.Password
	if given.hosts, err = r.ports.hosts(siteNodes); err != nil {
		return nil, err
	}
	c, err := newCluster(ctx, given)
	if err != nil {
		return nil, err
	}
	return &site{cluster: c, client: newSiteClient(given.credentials, r.options.workers), mark: mark}, nil
}

// open starts the nodes that don't run, and prepares a new site.
func (s *site) open(ctx context.Context) error {
	if slices.ContainsFunc(s.nodes, func(n *node) bool { return n.process == nil || n.process.hasEnded() }) {
		if err := s.start(ctx); err != nil {
			return err
		}
	}
	if s.mark.Prepared {
		return nil
	}
	return s.prepare(ctx)
}

func (s *site) prepare(ctx context.Context) error {
	err := errors.Join(
		s.commandOn(ctx, "security signer add "+seeded.Signer+" --key", "cosign.pub", seeded.PublicKey()),
		s.commandOn(ctx, "security advisories load", "advisories.zip", seeded.Feed(time.Now())),
		s.commandOn(ctx, "policy set", "policy.yaml", []byte(seeded.Policy)),
	)
	if err != nil {
		return err
	}
	for _, image := range seeded.BaseImages() {
		if err := s.client.push(ctx, s.nodes[0], image); err != nil {
			return err
		}
	}
	s.mark.Prepared = true
	return nil
}

// nodeFor spreads requests over the nodes, as a load balancer does.
func (s *site) nodeFor(number int) *node { return s.nodes[number%len(s.nodes)] }

// boot starts a node, and returns as soon as it is ready.
func (s *site) boot(ctx context.Context, n *node) error {
	if err := s.launch(n); err != nil {
		return err
	}
	return poll(ctx, timingInterval, n.name+" is ready", func() (bool, error) {
		_, err := ask(ctx, n.operations+"/readyz")
		return err == nil, n.process.failure()
	})
}

// stopFollower stops a node that does not lead, and returns it.
func (s *site) stopFollower(ctx context.Context) (*node, error) {
	follower, err := s.choose(ctx, false)
	if err != nil {
		return nil, err
	}
	return follower, follower.process.stop()
}

// restartCold restarts a follower without its files in the page cache, and returns the time until it was ready.
func (s *site) restartCold(ctx context.Context) (time.Duration, error) {
	follower, err := s.stopFollower(ctx)
	if err != nil {
		return 0, err
	}
	if err := dropPages(follower.data); err != nil { // A node syncs what it writes, so the pages are clean.
		return 0, err
	}
	began := time.Now()
	err = s.boot(ctx, follower)
	return time.Since(began), err
}

// isVerified reports whether no node is still checking its state after a start.
func (s *site) isVerified(ctx context.Context) (bool, error) {
	for _, n := range s.nodes {
		page, err := ask(ctx, n.operations+"/metrics")
		if err != nil {
			return false, fmt.Errorf("read the metrics of %s: %w", n.name, err)
		}
		if strings.Contains(string(page), "\natoll_state_verified 0\n") {
			return false, nil
		}
	}
	return true, nil
}

func (s *site) awaitVerified(ctx context.Context) error {
	return poll(ctx, watchInterval, "all states are checked", func() (bool, error) { return s.isVerified(ctx) })
}

// poll returns when a condition holds or fails.
func poll(ctx context.Context, interval time.Duration, what string, condition func() (bool, error)) error {
	for {
		holds, err := condition()
		if err == nil && holds {
			return nil
		}
		if err == nil {
			err = sleep(ctx, interval)
		}
		if err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
}

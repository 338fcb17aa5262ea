package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
)

// searchPages is how many pages of a search are timed.
const searchPages = 7

// timeTurns records the median of several times.
func (r *scaleRun) timeTurns(ctx context.Context, name string, turns int, turn func(context.Context) (time.Duration, error)) error {
	var times []time.Duration
	var failure error
	for range turns {
		took, err := turn(ctx)
		if err != nil {
			failure = fmt.Errorf("%s: %w", name, err)
			break
		}
		times = append(times, took.Round(10*time.Microsecond))
	}
	if len(times) > 0 {
		r.recordGrowth(name, inMS(percentile(times, 50)), "ms")
		r.say("    the median of %v", times)
	}
	return failure
}

func (r *scaleRun) timeStarts(ctx context.Context) error {
	return r.timeTurns(ctx, "cold start until ready", r.options.turns, r.site.restartCold)
}

func (r *scaleRun) timeAdmissions(ctx context.Context) error {
	return r.timeTurns(ctx, "first admission after a change of leader", r.options.turns, r.site.admitAtNewLeader)
}

// admitAtNewLeader stops the leader, and returns the time from the election of another until a new image is admitted.
func (s *site) admitAtNewLeader(ctx context.Context) (took time.Duration, err error) {
	former, err := s.choose(ctx, true)
	if err != nil {
		return 0, err
	}
	image := seeded.NewProbe(int(time.Now().UnixMilli()))
	if _, err := s.client.enter(ctx, former, image.Repository); err != nil {
		return 0, err
	}
	for _, n := range s.nodes { // A node hashes the password when it first sees it, which is not to be timed.
		if err := s.client.getJSON(ctx, n.url+"/api/v1/gates", &struct{}{}); err != nil {
			return 0, err
		}
	}
	if err := former.process.signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.bootWhenEnded(ctx, former)) }()
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n == former })
	var leader *node
	err = poll(ctx, timingInterval, "another node leads", func() (_ bool, err error) {
		leader, err = s.leaderAmong(ctx, others)
		return leader != nil, err
	})
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := s.client.push(ctx, leader, image); err != nil {
		return 0, err
	}
	err = s.awaitAdmission(ctx, leader, image)
	return time.Since(began), err
}

// leaderAmong returns the one of some nodes that leads, or nil. Metrics would wait for counts, and so tell it late.
func (s *site) leaderAmong(ctx context.Context, nodes []*node) (*node, error) {
	var status struct {
		Nodes []struct {
			ID     string
			Leader bool
		}
	}
	if err := s.client.getJSON(ctx, nodes[0].url+"/api/v1/status?quick=true", &status); err != nil {
		return nil, err
	}
	for _, member := range status.Nodes {
		if i := slices.IndexFunc(nodes, func(n *node) bool { return n.name == member.ID }); i >= 0 && member.Leader {
			return nodes[i], nil
		}
	}
	return nil, nil
}

// bootWhenEnded is for a node that was told to stop, and that a second signal would cut short.
func (s *site) bootWhenEnded(ctx context.Context, n *node) error {
	select {
	case <-n.process.ended:
		return s.boot(ctx, n)
	case <-time.After(stopTimeout):
		return errors.Join(fmt.Errorf("%s did not stop within %s, and was killed", n.name, stopTimeout), n.process.kill())
	}
}

// awaitAdmission watches the events. A pull would work out the verdict by itself, and so hide a leader that is behind.
func (s *site) awaitAdmission(ctx context.Context, n *node, image seeded.Image) error {
	return poll(ctx, timingInterval, "the image is admitted", func() (bool, error) {
		var newest struct {
			Items []struct {
				Digest string `json:"new_digest"`
			}
		}
		err := s.client.getJSON(ctx, n.url+"/api/v1/changes?action=manifest_admitted&limit=5&repository="+image.Repository.Name, &newest)
		for _, event := range newest.Items {
			if event.Digest == image.Manifest.Digest.String() {
				return true, nil
			}
		}
		return false, err
	})
}

func (r *scaleRun) timeSearches(ctx context.Context) error {
	if err := r.site.awaitRest(ctx); err != nil {
		return err
	}
	return errors.Join(
		r.timeSearch(ctx, "a package of all images", "package?package="+seeded.CommonPackage),
		r.timeSearch(ctx, "a package of one repository", "package?package="+seeded.NewRepository(0).Package()),
		r.timeSearch(ctx, "a vulnerability of all images", "vulnerability?id="+seeded.CommonVulnerability),
	)
}

// timeSearch turns the pages of a search, and begins anew after the last.
func (r *scaleRun) timeSearch(ctx context.Context, what, query string) error {
	var page struct {
		Items    []struct{}
		Next     string
		Coverage struct{ Waiting int }
	}
	found := 0
	err := r.timeTurns(ctx, "page of find for "+what, searchPages, func(ctx context.Context) (time.Duration, error) {
		address := r.site.nodes[0].url + "/api/v1/find/" + query + "&partial=true&limit=100&after=" + url.QueryEscape(page.Next)
		page.Next = ""
		began := time.Now()
		err := r.site.client.getJSON(ctx, address, &page)
		found += len(page.Items)
		return time.Since(began), err
	})
	if err != nil {
		return err
	}
	r.say("    the pages had %d images, and %d images still waited to be examined", found, page.Coverage.Waiting)
	if found == 0 {
		return fmt.Errorf("the search for %s has found nothing: take the steps fill and settle first", what)
	}
	return nil
}

// awaitRest waits for the end of the work that follows a start or a fill.
func (s *site) awaitRest(ctx context.Context) error {
	if err := s.awaitVerified(ctx); err != nil {
		return err
	}
	return awaitRestOf(ctx, s.processes())
}

func (r *scaleRun) watchIdle(ctx context.Context) error {
	if err := r.site.awaitRest(ctx); err != nil {
		return err
	}
	shares, err := coreShares(ctx, r.site.processes(), r.options.duration)
	if err != nil {
		return err
	}
	var allShares float64
	var mostBytes int64
	for i, p := range r.site.processes() {
		bytes, err := p.ownBytes()
		if err != nil {
			return err
		}
		r.say("%s takes %.2f %% of a core and %d MiB", r.site.nodes[i].name, shares[i], bytes/mib)
		allShares += shares[i]
		mostBytes = max(mostBytes, bytes)
	}
	r.recordGrowth("idle CPU time of all nodes", allShares, "% of a core")
	r.recordGrowth("anonymous memory of the largest idle node", float64(mostBytes)/mib, "MiB")
	r.recordGrowth("most anonymous memory of a node in this run", float64(r.site.memory.largest())/mib, "MiB")
	return nil
}

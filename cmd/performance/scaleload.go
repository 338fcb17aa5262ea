package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
)

const pullsPerPush = 4

var errNotFilled = errors.New("the cluster has too few images: take the step fill first")

// tally collects the outcomes of pushes or pulls. It is read when all of them have ended.
type tally struct {
	mu       sync.Mutex
	times    []time.Duration
	failures int
	first    error
}

func (t *tally) add(took time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.times = append(t.times, took)
	if err != nil {
		t.failures++
		t.first = cmp.Or(t.first, err)
	}
}

func (t *tally) failure(what string) error {
	if t.failures == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d %s have failed, the first with: %w", t.failures, len(t.times), what, t.first)
}

// percentile goes by the nearest rank. There must be at least one time.
func percentile(times []time.Duration, percent int) time.Duration {
	rank := (len(times)*percent + 99) / 100
	return slices.Sorted(slices.Values(times))[rank-1]
}

func inMS(d time.Duration) float64 { return d.Seconds() * 1000 }

// steadyLoad pushes the site's next images and pulls earlier ones. It keeps its rate however long they take, so a stall
// counts for every client that it would have met.
type steadyLoad struct {
	site          *site
	rate          int
	pushes, pulls tally
	took          time.Duration
}

// during keeps the load up while work runs on the caller's goroutine.
func (l *steadyLoad) during(ctx context.Context, work func(context.Context) error) error {
	if l.site.mark.Images < 2 { // The first is behind the gate.
		return errNotFilled
	}
	done := make(chan struct{})
	var load errgroup.Group
	load.Go(func() error { return l.run(ctx, done) })
	began := time.Now()
	err := work(ctx)
	l.took += time.Since(began)
	close(done)
	return errors.Join(err, load.Wait())
}

func (l *steadyLoad) run(ctx context.Context, done <-chan struct{}) error {
	// Requests outlast a step that times out, which would otherwise count them as failed.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	due := time.Now()
	present := l.site.mark.Images
	var clients errgroup.Group
	for tick := 0; ; tick++ {
		number := present + tick/pullsPerPush
		if tick%pullsPerPush == 0 {
			clients.Go(func() error { return l.site.pushImage(ctx, number, &l.pushes) })
		}
		clients.Go(func() error {
			l.pulls.add(l.site.pullAny(ctx, l.site.nodeFor(tick), present))
			return nil
		})
		due = due.Add(time.Second / time.Duration(l.rate*pullsPerPush)) // A ticker would drop the requests that are late.
		select {
		case <-time.After(time.Until(due)):
		case <-done:
			defer time.AfterFunc(stopTimeout, cancel).Stop()
			err := clients.Wait()
			if err == nil {
				l.site.mark.Images = number + 1
			}
			return err
		}
	}
}

// pullAny times the pull of one of the first so many images, without its token. It avoids the gate, which rightly refuses some.
func (s *site) pullAny(ctx context.Context, n *node, images int) (time.Duration, error) {
	image := seeded.NewImage(rand.N(images))
	for image.Repository.IsGated() {
		image = seeded.NewImage(rand.N(images))
	}
	if _, err := s.client.token(ctx, n, image.Repository.Name); err != nil {
		return 0, err
	}
	began := time.Now()
	err := s.client.pull(ctx, n, image)
	return time.Since(began), err
}

package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
)

const (
	// fillBatch is the number of images between two lines of progress. An interrupted fill repeats at most so many.
	fillBatch = 2500
	// pushTries bounds the attempts at one image, which are a second apart.
	pushTries = 30
	// progressInterval is the time between two lines about a wait.
	progressInterval = 15 * time.Second
)

func (r *scaleRun) fill(ctx context.Context) error { return r.fillSite(ctx, r.site) }

// fillSite pushes the images that a site lacks. It goes on after a failed push, and reports that at the end.
func (r *scaleRun) fillSite(ctx context.Context, s *site) error {
	s.mark.Goal = r.size
	var pushes tally
	for s.mark.Images < r.size {
		count := min(fillBatch, r.size-s.mark.Images)
		began, nodesBefore, clientBefore := time.Now(), s.familyTime(), tickTime(os.Getpid())
		if err := s.pushBatch(ctx, count, r.options.workers, &pushes); err != nil {
			return err
		}
		if err := r.journal.save(); err != nil {
			return err
		}
		perImage := func(d time.Duration) float64 { return inMS(d) / float64(count) }
		r.say("%d images, %.0f a second, %d failed pushes; CPU time for each: %.2f ms in the nodes, %.2f ms in the client",
			s.mark.Images, float64(count)/time.Since(began).Seconds(), pushes.failures,
			perImage(s.familyTime()-nodesBefore), perImage(tickTime(os.Getpid())-clientBefore))
	}
	return pushes.failure("pushes")
}

func (s *site) pushBatch(ctx context.Context, count, workers int, pushes *tally) error {
	group, pushing := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i := range count {
		group.Go(func() error { return s.pushImage(pushing, s.mark.Images+i, pushes) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	s.mark.Images += count
	return nil
}

// pushImage tries one node after the other, so that the images have no gaps, and counts each attempt.
// Its time leaves out the token and the mounts, which only a repository's first push needs.
func (s *site) pushImage(ctx context.Context, number int, pushes *tally) (err error) {
	image := seeded.NewImage(number)
	for try := range pushTries {
		n := s.nodeFor(number + try)
		_, err = s.client.enter(ctx, n, image.Repository)
		began := time.Now()
		if err == nil {
			err = s.client.push(ctx, n, image)
		}
		pushes.add(time.Since(began), err)
		if err == nil || sleep(ctx, time.Second) != nil {
			break
		}
	}
	return err
}

// settle waits until the nodes have read all layers for their packages.
func (r *scaleRun) settle(ctx context.Context) error {
	before := r.site.familyTime()
	var told time.Time
	return poll(ctx, time.Second, "all layers are read", func() (bool, error) {
		var layers struct{ Examined, Waiting, Reading int }
		if err := r.site.client.getJSON(ctx, r.site.nodes[0].url+"/api/v1/inventory", &layers); err != nil {
			return false, err
		}
		left := layers.Waiting + layers.Reading
		if left == 0 || time.Since(told) > progressInterval {
			told = time.Now()
			r.say("%d layers are read and %d wait, after %s of CPU time", layers.Examined, left, r.site.familyTime()-before)
		}
		return left == 0, nil
	})
}

// familyTime is the CPU time of the nodes and their children, which read the layers.
func (s *site) familyTime() (sum time.Duration) {
	for _, p := range s.processes() {
		children, _ := p.children() // A node that has ended is reported after the step.
		for _, pid := range append(children, p.pid()) {
			sum += tickTime(pid)
		}
	}
	return sum
}

// tickTime is the CPU time of a process and of its children that have ended, or 0 if it is gone.
func tickTime(pid int) (sum time.Duration) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, found := strings.Cut(string(stat), ") ")
	if !found {
		return 0
	}
	for _, field := range strings.Fields(rest)[11:15] { // utime, stime, cutime and cstime of proc_pid_stat(5)
		ticks, _ := strconv.Atoi(field)
		sum += time.Duration(ticks) * 10 * time.Millisecond
	}
	return sum
}

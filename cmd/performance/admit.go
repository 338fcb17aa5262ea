package main

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
)

// gatePolicy lets anybody pull, since the account that has pushed an image is exempt from gates.
const gatePolicy = `rules:
  - {repositories: ["**"], subjects: ["group:admins"], rights: [admin]}
  - {repositories: ["**"], subjects: [anonymous], rights: [pull]}
gates:
  - {repositories: ["**"], vulnerabilities: {severity: critical}, mode: enforce}
`

// admitting is a trial of how long a gate holds up the lab's image.
func admitting(ctx context.Context, l *lab, c *cluster) ([]finding, error) {
	if err := l.makeImage(); err != nil {
		return nil, err
	}
	var pushes, waits []float64
	for range l.options.turns {
		push, wait, err := c.timeAdmission(ctx, l.image)
		if err != nil {
			return nil, err
		}
		pushes, waits = append(pushes, push), append(waits, wait)
	}
	return []finding{bounds{}.judge("the push", "s", pushes), bounds{}.judge("from then until it is admitted", "s", waits)}, nil
}

// scanningBacklog is a trial of one node with many layers, which may use one core and all cores in turns.
func scanningBacklog(ctx context.Context, l *lab, c *cluster) ([]finding, error) {
	backlog, err := newImage(c.folder, imageSource, slices.Repeat([]int64{40e6}, 24))
	if err != nil {
		return nil, err
	}
	var waits [2][]float64
	var shares []float64
	for turn := range l.options.turns {
		for i, env := range [][]string{{"GOMAXPROCS=1"}, nil} {
			c.env = env
			_, wait, err := c.timeAdmission(ctx, backlog)
			if err != nil {
				return nil, err
			}
			waits[i] = append(waits[i], wait)
		}
		shares = append(shares, waits[0][turn]/waits[1][turn]/float64(runtime.NumCPU()))
	}
	return []finding{
		bounds{}.judge("one layer at a time", "s", waits[0]), bounds{}.judge("on all cores", "s", waits[1]), bounds{}.judge("the gain", "of linear", shares),
	}, nil
}

// timeAdmission pushes an image to the emptied cluster. It returns the seconds of that, and those until the manifest can be pulled.
func (c *cluster) timeAdmission(ctx context.Context, pushed *image) (push, wait float64, err error) {
	if err := empty.do(ctx, c); err != nil {
		return 0, 0, err
	}
	if err := c.commandOn(ctx, "security advisories load", "advisories.zip", seeded.Feed(time.Now())); err != nil {
		return 0, 0, err
	}
	if err := c.commandOn(ctx, "policy set", "policy.yaml", []byte(gatePolicy)); err != nil {
		return 0, 0, err
	}
	if err := awaitRestOf(ctx, c.processes()); err != nil {
		return 0, 0, err
	}
	puller := c.anonymous(c.at)
	resolver, hangUp := newResolver(puller)
	defer hangUp()
	fetcher, err := resolver.Fetcher(ctx, imageName(puller))
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := pushed.push(ctx, c.registry()); err != nil {
		return 0, 0, err
	}
	push = time.Since(began).Seconds()
	err = await(ctx, c.nodes[0].process, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*readyInterval) // A request that waits at a gate looks only once a second.
		defer cancel()
		return fetchAndVerify(ctx, fetcher, pushed.manifest)
	})
	return push, time.Since(began).Seconds() - push, err
}

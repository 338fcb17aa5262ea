package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/bench"
	"github.com/atollregistry/atoll/cmd/performance/internal/seeded"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

const (
	pushesPerSecond = 20
	smallLayerBytes = 32 * kib
	// maxUnderWay keeps a stall of the machine from ending in a flood of connections.
	maxUnderWay = 2 * pushesPerSecond
)

func (t *twoSites) smallImage() seeded.Image {
	return seeded.NewSized("small", int(t.smallImages.Add(1)), smallLayerBytes)
}

// steadily starts an operation pushesPerSecond times a second until work returns. It leaves one out while maxUnderWay run.
func steadily(operation func(), work func() error) error {
	working, stop := context.WithCancel(context.Background())
	var all errgroup.Group
	all.SetLimit(1 + maxUnderWay)
	all.Go(func() error {
		for due := time.Now(); sleep(working, time.Until(due)) == nil; due = due.Add(time.Second / pushesPerSecond) {
			all.TryGo(func() error {
				operation()
				return nil
			})
		}
		return nil
	})
	err := work()
	stop()
	return errors.Join(err, all.Wait())
}

func (t *twoSites) tellFailures(what string, of *tally) {
	f := finding{What: what, Measured: fmt.Sprintf("%d of %d", of.failures, len(of.times)), Wanted: "none", Met: of.failures == 0, Binding: true}
	if of.first != nil {
		f.Errors = []bench.Fault{{Kind: "request", Count: of.failures, First: of.first.Error()}}
	}
	t.tell(f)
}

// delays times small images and bans beside other pushes: on a free link, and then until a large layer has arrived.
func (t *twoSites) delays(ctx context.Context) error {
	large := seeded.NewSized("large", 0, int(2*t.options.duration.Seconds()*farBytesPerSecond))
	var pushes tally
	began := time.Now()
	err := steadily(func() { pushes.add(0, t.primary.push(ctx, t.smallImage())) }, func() error {
		end := time.Now().Add(t.options.duration)
		if err := t.probeUntil(ctx, "", func() bool { return time.Now().After(end) }); err != nil {
			return err
		}
		if err := t.primary.push(ctx, large); err != nil {
			return err
		}
		large.Blobs = nil // The tag shows that they are there.
		return t.probeUntil(ctx, " beside a large layer", func() bool { return t.standby.pull(ctx, large) == nil })
	})
	t.tell(judgeRatio("pushes a second meanwhile", float64(len(pushes.times))/time.Since(began).Seconds(), pushesPerSecond-1))
	t.tellFailures("failed pushes meanwhile", &pushes)
	return err
}

// probeUntil pushes one image after the other, and bans each when it has arrived.
func (t *twoSites) probeUntil(ctx context.Context, when string, done func() bool) error {
	var images, bans []float64
	for len(images) == 0 || !done() {
		image := t.smallImage()
		arrival, err := delayOf(ctx, func() error { return t.primary.push(ctx, image) }, func() (bool, error) {
			err := t.standby.pull(ctx, image)
			if errors.Is(err, errNotFound) {
				return false, nil
			}
			return true, err
		})
		if err != nil {
			return err
		}
		ban := map[string]string{"image": image.Repository.Name + ":" + image.Tag, "reason": "measured ban"}
		refusal, err := delayOf(ctx, func() error { return t.primary.post(ctx, "/gates/bans", ban, nil) }, func() (bool, error) {
			err := t.standby.pull(ctx, image)
			if err != nil && strings.Contains(err.Error(), http.StatusText(http.StatusForbidden)) {
				return true, nil
			}
			return false, err
		})
		if err != nil {
			return err
		}
		images = append(images, arrival)
		bans = append(bans, refusal)
	}
	t.tell(bounds{each: 5}.judge("delay of a small image"+when, "s", images))
	t.tell(bounds{each: 5}.judge("delay of a ban"+when, "s", bans))
	return nil
}

// delayOf makes a change at any moment between two requests of the standby, and counts from its acknowledgement.
func delayOf(ctx context.Context, change func() error, hasArrived func() (bool, error)) (seconds float64, err error) {
	if err := errors.Join(sleep(ctx, rand.N(time.Second/2)), change()); err != nil {
		return 0, err
	}
	began := time.Now()
	err = poll(ctx, readyInterval, "a change has arrived", hasArrived)
	return time.Since(began).Seconds(), err
}

func (t *twoSites) switches(ctx context.Context) error {
	if err := t.switchOver(ctx, "switch"); err != nil {
		return err
	}
	return t.switchOver(ctx, "switch back")
}

// switchOver promotes the standby while clients pull from both sites, and push to whichever lets them.
func (t *twoSites) switchOver(ctx context.Context, name string) error {
	present := t.smallImage()
	if err := errors.Join(t.primary.push(ctx, present), t.catchUp(ctx)); err != nil {
		return err
	}
	var pulls, kept tally
	pushed := acknowledgements{last: time.Now()}
	err := steadily(func() {
		pulls.add(0, t.primary.pull(ctx, present))
		pulls.add(0, t.standby.pull(ctx, present))
		if image := t.smallImage(); t.primary.push(ctx, image) == nil || t.standby.push(ctx, image) == nil {
			pushed.add(image)
		}
	}, func() error {
		margin := t.options.duration / 3
		return errors.Join(sleep(ctx, margin), t.standby.post(ctx, standbys.Promote.Path, standbys.Promotion{}, nil), sleep(ctx, margin))
	})
	if err != nil {
		return err
	}
	pause := max(pushed.longestPause, time.Since(pushed.last))
	t.primary, t.standby = t.standby, t.primary
	if err := errors.Join(t.primary.push(ctx, present), t.catchUp(ctx)); err != nil {
		return err
	}
	for _, image := range pushed.images {
		kept.add(0, errors.Join(t.primary.pull(ctx, image), t.standby.pull(ctx, image)))
	}
	t.tellFailures(name+": acknowledged pushes that a site lacks", &kept)
	t.tellFailures(name+": failed pulls", &pulls)
	t.tell(bounded(name+": most seconds without an acknowledged push", pause.Seconds(), 10))
	return nil
}

// acknowledgements collects the pushes that have succeeded.
type acknowledgements struct {
	mu           sync.Mutex
	images       []seeded.Image
	last         time.Time
	longestPause time.Duration
}

func (a *acknowledgements) add(image seeded.Image) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.images = append(a.images, image)
	a.longestPause = max(a.longestPause, time.Since(a.last))
	a.last = time.Now()
}

// pushRates compares turns in which the standby follows with turns in which it is frozen. The sites share cores and a disk, so
// the rate also pays for the standby's own work. The CPU time is that of the primary alone.
func (t *twoSites) pushRates(ctx context.Context) error {
	var with, without pushTurns
	for range t.options.turns {
		if err := errors.Join(t.catchUp(ctx), t.pushTurn(ctx, &with)); err != nil {
			return err
		}
		if err := errors.Join(t.standby.signal(syscall.SIGSTOP), t.pushTurn(ctx, &without), t.standby.signal(syscall.SIGCONT)); err != nil {
			return err
		}
	}
	var losses []float64
	for turn, rate := range with.rates {
		losses = append(losses, 100*(1-rate/without.rates[turn]))
	}
	t.tell(bounds{}.judge("one client without a standby", "pushes/s", without.rates))
	t.tell(bounds{}.judge("one client with a standby", "pushes/s", with.rates))
	t.tell(bounds{median: 5}.judge("loss, with both sites on one machine", "%", losses))
	t.tell(bounds{}.judge("primary at 20 pushes/s without a standby", "% of a core", without.costs))
	t.tell(bounds{}.judge("primary at 20 pushes/s with a standby", "% of a core", with.costs))
	return nil
}

// pushTurns has the pushes per second of one client in each turn, and the primary's percent of a core at pushesPerSecond.
type pushTurns struct{ rates, costs []float64 }

func (t *twoSites) pushTurn(ctx context.Context, turns *pushTurns) error {
	d := t.options.duration / 5
	var pushes tally
	var percent float64
	err := steadily(func() { pushes.add(0, t.primary.push(ctx, t.smallImage())) }, func() error {
		if err := sleep(ctx, t.options.warmUp()); err != nil {
			return err
		}
		shares, err := coreShares(ctx, t.primary.processes(), d)
		for _, share := range shares {
			percent += share
		}
		return err
	})
	if err := errors.Join(err, pushes.failure("pushes")); err != nil {
		return err
	}
	rate, err := t.pushFor(ctx, d)
	turns.rates = append(turns.rates, rate)
	turns.costs = append(turns.costs, percent)
	return err
}

func (t *twoSites) pushFor(ctx context.Context, d time.Duration) (perSecond float64, err error) {
	began := time.Now()
	var pushes float64
	for ; err == nil && time.Since(began) < d; pushes++ {
		err = t.primary.push(ctx, t.smallImage())
	}
	return pushes / time.Since(began).Seconds(), err
}

func (s *farSite) signal(signal syscall.Signal) (err error) {
	for _, p := range s.processes() {
		err = errors.Join(err, p.signal(signal))
	}
	return err
}

package share

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func as(t *testing.T, name string) context.Context {
	return WithParty(t.Context(), Party{Name: name, Operator: name == "operator"})
}

func takeAll(ctx context.Context, p *Pool) (grants []Grant) {
	for {
		grant, ok := p.TryAcquire(ctx, 1)
		if !ok {
			return grants
		}
		grants = append(grants, grant)
	}
}

func TestOnePartyGetsThePoolAndOthersTheReserve(t *testing.T) {
	p := NewPool("uploads", 32)
	var got []int
	for _, name := range []string{"fleet", "b", "c", "d", "e", "f", "operator"} {
		got = append(got, len(takeAll(as(t, name), p)))
	}
	if want := []int{32, 4, 2, 1, 1, 0, 4}; !slices.Equal(got, want) {
		t.Errorf("the parties get %v, not %v", got, want)
	}
}

func TestOperatorsLeaveTheReserveOfTeams(t *testing.T) {
	p := NewPool("searches", 1)
	for _, name := range []string{"noisy", "operator", "quiet"} {
		if got := len(takeAll(as(t, name), p)); got != 1 {
			t.Errorf("%s gets %d", name, got)
		}
	}
}

func TestTheLightestIsServedFirstAndTheHeaviestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("uploads", 4)
		noisy := takeAll(as(t, "noisy"), p)
		takeAll(as(t, "third"), p)
		answers := make(chan string, 3)
		for _, name := range []string{"noisy", "noisy", "quiet"} {
			go func() {
				_, err := p.AcquireWithin(as(t, name), 1, 2)
				answers <- fmt.Sprint(name, ": ", err)
			}()
			synctest.Wait()
		}
		if got := <-answers; got != "noisy: queue is full" {
			t.Errorf("with a full queue: %s", got)
		}
		noisy[0].Release()
		if got := <-answers; got != "quiet: <nil>" {
			t.Errorf("after a release: %s", got)
		}
	})
}

func TestPressureNamesTheHeaviest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pressure Pressure
		p := NewPool("uploads", 4)
		bot := WithParty(t.Context(), Party{Name: "project ci", Account: "robot:ci+bot", Project: "ci", Pressure: &pressure})
		takeAll(bot, p)
		takeAll(as(t, "user:lea"), p)
		if notes := pressure.Notes(); len(notes) > 0 {
			t.Errorf("while nobody waits: %q", notes)
		}
		waiting, cancel := context.WithTimeout(bot, 2*noticeableWait)
		defer cancel()
		if _, err := p.Acquire(waiting, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		if notes := fmt.Sprint(pressure.Notes()); !strings.Contains(notes, "4 uploads at once; robot:ci+bot in project ci had 4; user:lea had 1") {
			t.Errorf("under pressure: %s", notes)
		}
		<-time.After(pressureLasts)
		if notes := pressure.Notes(); len(notes) > 0 {
			t.Errorf("later: %q", notes)
		}
	})
}

func TestPoolKeepsItsBoundAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 16
		p := NewPool("bytes", size)
		var outcomes sync.Map
		var workers sync.WaitGroup
		for seed := range uint64(40) {
			workers.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				for range 100 {
					ctx, cancel := context.WithTimeout(as(t, fmt.Sprint(seed%5)), time.Duration(1+random.IntN(9))*time.Second)
					grant, err := p.AcquireWithin(ctx, random.Int64N(size+2), 20)
					cancel()
					outcomes.Store(err, true)
					if taken, waiting := p.Load(); taken > size+size/reserveShare || waiting > 20 {
						t.Errorf("%d are taken, and %d wait", taken, waiting)
					}
					<-time.After(time.Second)
					grant.Release()
				}
			})
		}
		workers.Wait()
		for _, outcome := range []error{nil, ErrQueueFull, context.DeadlineExceeded} {
			if _, seen := outcomes.Load(outcome); !seen {
				t.Errorf("no request has ended with %v", outcome)
			}
		}
		if p.taken != 0 || p.waiting != 0 || len(p.held)+len(p.holders)+len(p.queues) != 0 {
			t.Errorf("this is left: %+v", p)
		}
	})
}

package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// panicLasts is how long a panic stays in the status. Work that panics whenever it begins again stays there without a gap.
const panicLasts = 2 * loop.PanicPause

// panics remembers the last panic of each kind of optional work. The zero value is ready, and safe for concurrent use.
type panics struct {
	mu   sync.Mutex
	last map[string]pastPanic
}

type pastPanic struct {
	cause *loop.Panic
	at    time.Time
}

// reportPanics returns what hears of the panics in one kind of work. They must not end the node, since other servers can cause them.
func (c *core) reportPanics(what string) func(*loop.Panic) {
	return func(cause *loop.Panic) {
		c.log.Error().Str("work", what).Err(cause).Bytes("stack", cause.Stack).Msg("a panic has ended optional work")
		c.panics.mu.Lock()
		defer c.panics.mu.Unlock()
		if c.panics.last == nil {
			c.panics.last = map[string]pastPanic{}
		}
		c.panics.last[what] = pastPanic{cause, time.Now()}
	}
}

// contained returns a capability whose background work is optional.
func (c *core) contained(what string, whole capability) capability {
	contain := func(work func(context.Context) error) func(context.Context) error {
		if work == nil {
			return nil
		}
		return func(ctx context.Context) (err error) {
			loop.Keep(loop.Optional(ctx, c.reportPanics(what)), func(ctx context.Context) { err = work(ctx) })
			return err
		}
	}
	whole.serve, whole.work = contain(whole.serve), contain(whole.work)
	for i, duty := range whole.lead {
		whole.lead[i] = func(ctx context.Context) { loop.Keep(loop.Optional(ctx, c.reportPanics(what)), duty) }
	}
	return whole
}

// problem returns a line for the status, or an empty one.
func (p *panics) problem() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, what := range slices.Sorted(maps.Keys(p.last)) {
		if last := p.last[what]; time.Since(last.at) < panicLasts {
			return fmt.Sprintf("this node's work on %s was ended by %.200s: report that with the stack in the node's log",
				what, last.cause.Error())
		}
	}
	return ""
}

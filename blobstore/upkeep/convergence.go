package upkeep

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// This file gives stored extents the layout of new ones. No record lists those that lack it, since that depends on the nodes and the
// settings, so the search goes through all extents again and again.

const (
	// merelyWasteful is the urgency of an extent that survives as much as a new one. That of the others is their parity.
	merelyWasteful = layout.MaxParityShards + 1
)

// aim is what the search is for.
type aim struct {
	// aligns says that extents are brought into line with the zone rule. protects says that exposed ones get a better layout, and
	// widens that all do.
	aligns, protects, widens bool
	// data and parity are k and m of a new extent.
	data, parity uint32
}

// convergence is the state of the search.
type convergence struct {
	aim aim
	// pass is the current pass, and last the one before it.
	pass, last convergencePass
	notBefore  time.Time
}

// convergencePass is one pass over all extents.
type convergencePass struct {
	// after is the id of the last extent that it has looked at, and looked counts them.
	after  []byte
	looked int
	// mixed says that the aim has changed on the way.
	mixed bool
	// outdated counts the extents that lack their layout, and ready those of them that can get it now.
	outdated, ready int
	// urgency is the lowest among the ready extents. The next pass gives jobs only to those that are as urgent.
	urgency int
	// stuck counts the exposed extents that can't get their protection, by reason.
	stuck map[string]int
	// cramped are those of them that lack space, and missingBytes is how much.
	cramped      sample
	missingBytes uint64
}

// aimNow returns what may be done for stored extents now.
func (r *Repairer) aimNow(v *layout.Survey) aim {
	settings := r.Catalog.LocalSettings()
	improves := settings.GetReencode() || !settings.GetRebalancePaused()
	fresh, _ := v.LayoutNow(layout.Layout{Size: math.MaxUint64}) // Without one, each extent says why it waits.
	return aim{
		aligns: v.MayAlign(), protects: improves, widens: improves && v.AllWell(),
		data: fresh.GetDataShards(), parity: fresh.GetParityShards(),
	}
}

// follow ends the search's rest if its aim has changed. Without an aim, the search forgets all, unless that is because a node may be
// back at any moment.
func (c *convergence) follow(now aim, settled bool) {
	if settled && !now.aligns && !now.protects {
		*c = convergence{aim: now}
	}
	if now == c.aim {
		return
	}
	c.aim = now
	c.notBefore = time.Time{}
	c.pass.mixed = c.pass.looked > 0
}

// plan returns the job that an extent needs for the aim, if any, or why it has to wait.
func (a aim) plan(v *layout.Survey, extent *proto.Extent, past layout.Failure) (todo *layout.Job, why error) {
	if a.aligns {
		todo, why = v.PlanAlignment(extent, past)
	}
	if todo == nil && why == nil && (a.widens || a.protects && v.IsExposed(extent)) {
		return v.Improve(extent, past)
	}
	return todo, why
}

// planConvergence goes on with the search, until the batches are full or it has had its share of the leader's time.
func (r *Repairer) planConvergence(ctx context.Context, v *layout.Survey, b *batches) error {
	c := &r.convergence
	for pages := 0; pages < scanExtents/scanPage && (c.aim.aligns || c.aim.protects) && !r.now().Before(c.notBefore); pages++ {
		extents, err := r.Catalog.Extents(c.pass.after, scanPage)
		if err != nil {
			return fmt.Errorf("list extents: %w", err)
		}
		for _, extent := range extents {
			if !r.converge(v, extent, b) {
				return nil
			}
			c.pass.after = extent.GetId()
			c.pass.looked++
		}
		if len(extents) == scanPage {
			continue
		}
		if err := r.endPass(ctx, v); err != nil || len(b.jobs) > 0 {
			return err
		}
	}
	return nil
}

// converge counts an extent, and adds its job if no other extent is known to be more urgent. It returns false if the search has
// to stop here, until there is a place or space for that job.
func (r *Repairer) converge(v *layout.Survey, extent *proto.Extent, b *batches) bool {
	pass, last := &r.convergence.pass, &r.convergence.last
	todo, why := r.convergence.aim.plan(v, extent, r.failed[keyOfExtent(extent)])
	if todo == nil && why == nil {
		return true
	}
	urgency := merelyWasteful
	if v.IsExposed(extent) {
		urgency = int(extent.GetLayout().GetParityShards())
	}
	switch {
	case why != nil && urgency < merelyWasteful:
		pass.noteStuck(extent, why)
	case why != nil:
	case r.failed[keyOfExtent(extent)].Attempts >= stuckAttempts: // It is tried again, but no other extent waits for it.
		if r.mayTry(extent) {
			b.add(*todo)
		}
		if urgency < merelyWasteful {
			pass.noteStuck(extent, errFailing)
		}
	case !r.mayTry(extent) || !b.idle[todo.Node]:
	case last.ready > 0 && urgency <= last.urgency && !b.add(*todo):
		return false
	default:
		if pass.ready == 0 || urgency < pass.urgency {
			pass.urgency = urgency
		}
		pass.ready++
	}
	pass.outdated++
	return true
}

// stuckAttempts is how often a job must have failed for its extent to count as stuck.
const stuckAttempts = 3

var errFailing = errors.New(WaitsAfterFailures)

func (p *convergencePass) noteStuck(extent *proto.Extent, why error) {
	if p.stuck == nil {
		p.stuck = make(map[string]int)
	}
	p.stuck[waitingFor(why)]++
	if errors.Is(why, layout.ErrNoSpace) {
		p.cramped.add(extent)
	}
}

// endPass begins the next pass, and ends an operator's request that is fulfilled. After a pass without work the search rests, and
// longer the more extents there are, so that it takes the same small share of the leader's time in any cluster.
func (r *Repairer) endPass(ctx context.Context, v *layout.Survey) error {
	c := &r.convergence
	done := c.pass
	if done.cramped.count > 0 {
		forecast := v.Forecast(done.cramped.share())
		for _, extent := range done.cramped.extents {
			forecast.AddConversion(func(unlimited *layout.Survey) *layout.Job {
				todo, _ := c.aim.plan(unlimited, extent, layout.Failure{}) // Then space is not what it lacks.
				return todo
			})
		}
		done.missingBytes = forecast.MissingBytes()
	}
	converged := done.outdated == 0 && !done.mixed && c.aim.widens
	if converged && c.last.outdated > 0 {
		r.Log.Info().Msg("every extent has the layout that a new one would get")
	}
	c.pass, c.last = convergencePass{}, done
	if done.ready == 0 && !done.mixed {
		c.notBefore = r.now().Add(improveRest * time.Duration(1+done.looked/scanExtents))
	}
	if converged && r.Catalog.LocalSettings().GetReencode() {
		return r.Catalog.ChangeSettings(ctx, func(s *proto.Settings) { s.Reencode = false })
	}
	return nil
}

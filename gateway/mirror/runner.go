package mirror

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// tick is how often a runner looks whether a run is due.
	tick = time.Second
	// recordInterval is how often progress is recorded, if there is any. The end of a run is at once.
	recordInterval = 5 * time.Second
	// After a run that failed, the pause doubles from firstPause: up to outagePause if an end was gone or a change waits, else up
	// to the mirror's interval. It never exceeds maxPause, which is about 12 days.
	firstPause, outagePause = time.Second, 30 * time.Second
	maxPause                = firstPause << 20
)

// runner runs one revision of a mirror.
type runner struct {
	*Mirrors
	mirror *proto.Mirror
	scope  scope
	log    zerolog.Logger
	// ends are the same for all runs and for the events, so that all of them obey a pause that the other registry asks for.
	ends func() (*ends, error)

	mu       sync.Mutex // guards the fields below
	progress *proto.MirrorProgress
	// recorded is the serial of the progress that the state has.
	recorded uint64
}

// keep runs a mirror until ctx ends, and then records how far it came, unless leading has ended too.
func (m *Mirrors) keep(ctx, leading context.Context, mirror *proto.Mirror) {
	r := &runner{Mirrors: m, mirror: mirror, scope: scope{mirror, m.isCached}, log: m.Log.With().Str("mirror", mirror.GetName()).Logger()}
	for !r.takeOver(ctx) {
		if loop.Sleep(ctx, tick) != nil {
			return
		}
	}
	r.ends = sync.OnceValues(func() (*ends, error) { return m.open(mirror) })
	if e, err := r.ends(); err == nil { // Otherwise each run reports the error.
		defer e.other.Close()
	}
	defer r.record(leading)
	defer loop.Start(ctx, func(ctx context.Context) {
		for ; ctx.Err() == nil; _ = loop.Sleep(ctx, recordInterval) {
			r.notePause()
			r.record(ctx)
		}
	})()
	if mirror.GetOnChange() {
		defer loop.Start(ctx, r.follow)()
	}
	for known := m.Store.LocalRulings().LastException(); ctx.Err() == nil; _ = loop.Sleep(ctx, tick) {
		exception := m.Store.LocalRulings().LastException()
		mayRelease := exception != known && mirror.GetMinAge().GetMs() > 0
		if known = exception; mayRelease || !time.Now().Before(NextRun(mirror, r.reached())) {
			r.run(ctx)
		}
	}
}

// notePause tells why a run does not advance, if the other registry has asked for a pause.
func (r *runner) notePause() {
	e, err := r.ends()
	if err != nil {
		return
	}
	r.update(func(p *proto.MirrorProgress) {
		if p.Running != nil {
			p.Running.PausedUntilUnixMs = max(0, e.other.PausedUntil().UnixMilli())
		}
	})
}

// takeOver reads how far the mirror has come, and reports whether it could.
func (r *runner) takeOver(ctx context.Context) bool {
	err := r.Store.CatchUp(ctx)
	if err == nil {
		r.progress, err = r.Store.MirrorProgress(r.mirror)
	}
	if err != nil && ctx.Err() == nil {
		r.log.Warn().Err(err).Msg("cannot read the mirror's progress, will try again")
	}
	if r.progress == nil {
		return false
	}
	r.update(func(p *proto.MirrorProgress) {
		p.SinceIndex, p.Node, p.FeedError = r.Store.NewestPlace().LogIndex, r.Node, ""
		if p.GetLast().GetRevision() != r.mirror.GetRevision() {
			p.Cursor = "" // The run that is due covers what has happened meanwhile.
		}
	})
	return true
}

// NextRun returns when a mirror's next run is due; the zero time for at once.
func NextRun(mirror *proto.Mirror, p *proto.MirrorProgress) time.Time {
	last := p.GetLast()
	if last.GetRevision() != mirror.GetRevision() || p.GetRunning() != nil {
		return time.Time{}
	}
	pause, retry := Every(mirror), loop.Backoff{First: firstPause, Max: maxPause}.After(int(p.GetFailures())+1)
	switch {
	case p.GetBehind():
		pause = min(pause, retry, outagePause)
	case p.GetFailures() > 0:
		pause = min(pause, retry)
	}
	return time.UnixMilli(last.GetEndedUnixMs()).Add(pause).UTC()
}

// Every returns the pause between a mirror's runs.
func Every(mirror *proto.Mirror) time.Duration {
	return time.Duration(mirror.GetEveryMs()) * time.Millisecond
}

// update changes the progress, which is recorded within recordInterval.
func (r *runner) update(change func(*proto.MirrorProgress)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := pb.CloneOf(r.progress)
	change(r.progress)
	if before.Cursor != "" && r.progress.Cursor != "" {
		before.Cursor = r.progress.Cursor // That alone is not worth a record, which would move this cluster's cursor again.
	}
	if !pb.Equal(before, r.progress) {
		r.progress.Serial++
	}
}

// reached returns a copy of the progress.
func (r *runner) reached() *proto.MirrorProgress {
	r.mu.Lock()
	defer r.mu.Unlock()
	return pb.CloneOf(r.progress)
}

// record writes the progress to the state, unless that has it.
func (r *runner) record(ctx context.Context) {
	r.mu.Lock()
	progress, recorded := pb.CloneOf(r.progress), r.recorded
	r.mu.Unlock()
	if progress.GetSerial() == recorded || ctx.Err() != nil {
		return
	}
	if err := r.Store.AdvanceMirror(ctx, progress); err != nil {
		if ctx.Err() == nil {
			r.log.Warn().Err(err).Msg("cannot record the mirror's progress, will try again")
		}
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recorded = max(r.recorded, progress.GetSerial())
}

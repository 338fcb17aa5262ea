package metadata

import (
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Apply reads no clock: each command brings its proposer's time, and the state's clock follows the latest
// (apply_clock.go). So one clock that is ahead could date all records in the future, where nothing expires. But setting
// the state's clock back is dangerous too: if the nodes have only lost their time, records are redated to the past for
// good. Proposers decide here which clocks to believe. None of this is a rule of Apply, which gets only the results.
//
// The rule is that a node stamps with the earlier time when in doubt, and that the state's clock goes back only to a
// time that more than half of all members' clocks have not passed (MostSay). No minority can set it back.
//
//  1. commandTime stamps a command with this node's time if that is within ClockTolerance of the time that most clocks
//     have passed. Otherwise it takes the time of most clocks, unless that is more than ClockTolerance behind the
//     state's clock.
//  2. While too few clocks are known, the node's own counts. Only in its first meetingTime does it stamp with the
//     state's clock instead of moving that by more than outageGap.
//  3. With each checkpoint, the leader has correctedClock look at the members' clocks. Only nodes that have run for
//     settledAfter have a say (mostClocks).
//  4. isLikelyCorrection believes a setback at once if it undoes a jump that is on record as an outage, or if it
//     concerns no more than smallSetback of served time. Any other must last for unexplainedAfter (setbackWatch), and
//     one beyond lostTime also until most nodes have run for trustedAfter. One within outageGap ends by itself, so it
//     is made only if they have run that long.
//  5. The checkpoint carries the time. correctClock sets the state's clock back at the same log index on all nodes, and
//     later Expire commands redate the records that are ahead (clock_redate.go).
//
// The state's clock, the outages and the progress of redating are replicated, so they outlast a crash, and a new leader
// goes on with them. How long a setback has lasted is only in the leader's memory, so a new leader counts anew, and a
// node that restarts has no say until it has run long enough again. Both only delay a correction.

const (
	// meetingTime is how long after its start a node expects to hear the clocks of the others.
	meetingTime = time.Minute
	// settledAfter is how long nodes must have run before their clocks set the state's back. After a power failure, clocks may
	// be behind until NTP has answered.
	settledAfter = 2 * time.Minute
	// unexplainedAfter is how long a setback must last if nothing on record suggests that the state's clock is ahead.
	unexplainedAfter = 10 * time.Minute
	// trustedAfter replaces settledAfter for a setback beyond lostTime. A clock without its battery starts years ago, and redating all
	// records to then can't be undone.
	trustedAfter = 24 * time.Hour
	lostTime     = 400 * 24 * time.Hour
	// rebootTime is by how much an outage may be longer than the jump that came with it.
	rebootTime = time.Hour
	// smallSetback is for how much served time it does little harm if records are redated by mistake.
	smallSetback = 24 * time.Hour
)

// LocalClock returns the state's clock, without asking other nodes. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalClock() (time.Time, error) {
	clock, err := s.readLocal(view.clock)
	return timeOf(clock), err
}

// commandTime returns the time to stamp a command with. In doubt it is the earlier one: the state's clock ignores a time that is
// too early, but follows one that is too late.
func (s *Store) commandTime() time.Time {
	own := s.cfg.Now()
	if !s.cfg.KeepsTime {
		return own
	}
	passed, known := s.cfg.Passed()
	if known && own.Sub(passed).Abs() <= ClockTolerance {
		return own
	}
	clock, err := s.LocalClock()
	switch {
	case err != nil, clock.IsZero():
		return own
	case known && clock.Sub(passed) <= ClockTolerance: // Otherwise the earlier clock is the wrong one.
		return passed
	case !known && own.Sub(clock) > outageGap && time.Since(s.opened) < meetingTime:
		return clock
	}
	return own
}

// correctedClock returns the time to which a checkpoint may set the state's clock back; 0 for none.
func (s *Store) correctedClock(members int, reports []CheckpointReport) (int64, error) {
	if most, vouched := mostClocks(members, reports, math.MaxInt64); vouched {
		return most.UnixMilli(), nil
	}
	most, ok := mostClocks(members, reports, settledAfter)
	if !ok {
		return 0, nil
	}
	mostOfTrusted, trusted := mostClocks(members, reports, trustedAfter)
	if trusted {
		most = mostOfTrusted
	}
	likely, err := s.readLocal(func(v view) (bool, error) { return s.isLikelyCorrection(v, most, trusted) })
	if err != nil || !likely {
		return 0, err
	}
	return most.UnixMilli(), nil
}

// mostClocks returns a time that most members' clocks have not passed. Only nodes that have run for long enough have a say.
func mostClocks(members int, reports []CheckpointReport, running time.Duration) (most time.Time, ok bool) {
	var clocks []time.Time
	for _, report := range reports {
		if !report.Clock.IsZero() && (report.Running == 0 || report.Running >= running) {
			clocks = append(clocks, report.Clock)
		}
	}
	_, most, ok = MostSay(members, clocks)
	return most, ok
}

// isLikelyCorrection tells clocks that were set right from clocks that have lost their time. The first undo a jump that is on
// record, or stay back for a while. A setback that concerns few records passes too, since a cluster may have been founded with
// wrong clocks. trusted says that the nodes have run for trustedAfter.
func (s *Store) isLikelyCorrection(v view, most time.Time, trusted bool) (bool, error) {
	clock, clockErr := v.clock()
	outages, err := v.outages(clock)
	if err := errors.Join(clockErr, err); err != nil {
		return false, err
	}
	setback := clock - most.UnixMilli()
	if setback <= outageGap.Milliseconds() { // It ends by itself. If it were a mistake, the way forward would count as served.
		s.setback.forget()
		return trusted, nil
	}
	undoesJump := slices.ContainsFunc(outages, func(o *proto.Outage) bool {
		length := o.GetUntilUnixMs() - o.GetFromUnixMs()
		isLongEnough := length >= setback-ClockTolerance.Milliseconds()
		// Any long outage of the past is long enough. The clocks must also return into it, or by about its length.
		fits := most.UnixMilli() < o.GetUntilUnixMs() || length <= setback+rebootTime.Milliseconds()
		return o.GetFromUnixMs() <= most.UnixMilli() && isLongEnough && fits
	})
	if undoesJump {
		return true, nil
	}
	hasLasted := s.setback.observe(most) >= unexplainedAfter
	if hasLasted && (trusted || setback <= lostTime.Milliseconds()) {
		return true, nil
	}
	founded := clock
	for _, node := range s.LocalNodes() {
		founded = min(founded, node.GetJoinedUnixMs())
	}
	oldest := max(founded, most.UnixMilli())
	return oldest >= outages.Cutoff(time.UnixMilli(clock), smallSetback).UnixMilli(), nil
}

// setbackWatch has the times at which this node's checkpoints found most clocks behind the state's.
type setbackWatch struct {
	mu          sync.Mutex
	first, last time.Time
}

// observe notes what most clocks say, and returns for how long they have been behind. It counts anew after they have jumped, or
// were not observed.
func (w *setbackWatch) observe(most time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	most = most.Round(0) // A monotonic reading would hide jumps.
	if most.Sub(w.last).Abs() > outageGap {
		w.first = most
	}
	w.last = most
	return most.Sub(w.first)
}

func (w *setbackWatch) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = time.Time{}
}

// isKeyFresh reports whether a key needs no successor yet. One that is dated ahead of the state's clock does, since its age is
// not known.
func (s *Store) isKeyFresh(createdUnixMS int64, age time.Duration) bool {
	created := time.UnixMilli(createdUnixMS)
	if clock, err := s.LocalClock(); err == nil && created.After(clock) {
		return false
	}
	return s.commandTime().Sub(created) < age
}

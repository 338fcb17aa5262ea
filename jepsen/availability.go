package main

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/model"
	"github.com/atollregistry/atoll/jepsen/nemesis"
)

const (
	// unavailable: healthy nodes with a quorum did not serve in the time that the manual promises.
	unavailable = "unavailable"
	// promisedTime is how soon after a node's failure the clients of the others are served.
	promisedTime = 15 * time.Second
	// patience is how long a probe may wait. On a full link, it is fullPatience, just below the timeout of clients.
	patience     = 8 * time.Second
	fullPatience = 19 * time.Second
	// An outage has outageMisses requests or more, which were sent over outageSpread or longer. A machine that stalls once holds
	// up only the requests of one moment.
	outageMisses = 3
	outageSpread = 3 * time.Second
	// roomyNodes is the least number of nodes that can do without two.
	roomyNodes = 5

	fullLink = "full-link"
)

// The faults that last long enough to be judged. Each leaves a quorum and enough holders, if it comes alone.
var (
	absences    = []string{"away", "cut-off", "lose-zone"}
	impairments = []string{"block-direction", "block-port", "drop-large", "slow-link", fullLink}
)

// evidence is what availability is judged by.
type evidence struct {
	ops    []history.Op
	faults []history.Fault
	phases []history.Phase
	// previous is the program of the previous release as phases call it, or empty.
	previous string
	nodes    int
}

// evidence returns what has happened so far.
func (r *run) evidence() evidence {
	return evidence{
		ops: r.history.Ops(), faults: r.history.Faults(), phases: r.history.Phases(), previous: r.verdict.Previous, nodes: r.verdict.Nodes,
	}
}

// service says how the requests fared that had to be served during a fault.
type service struct {
	fault history.Fault
	// asked are all of them, in the order of their calls.
	asked []history.Op
	// slowest is the longest wait of a probe.
	slowest time.Duration
	// missed are those that were not served, in the order of their calls.
	missed []history.Op
}

// isOutage reports whether requests, in the order of their calls, are enough to break a promise if they are not served.
func isOutage(ops []history.Op) bool {
	return len(ops) >= outageMisses && ops[len(ops)-1].Call-ops[0].Call >= outageSpread
}

// isConclusive reports whether an outage would have been found, even one that outlasts the time which the cluster has to react.
// Only probes count, since other requests may hang without being missed.
func (s service) isConclusive() bool {
	provesNothing := func(op history.Op) bool { return !isProbe(op) || op.Call < s.fault.Begin+promisedTime }
	return hadEffect(s.fault) && isOutage(slices.DeleteFunc(slices.Clone(s.asked), provesNothing))
}

func byCall(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) }

// availability returns the service during each fault for which there is a promise.
func availability(e evidence) []service {
	var services []service
	for i, fault := range e.faults {
		promised := slices.Contains(absences, fault.Kind) || slices.Contains(impairments, fault.Kind)
		if !promised || e.compounded(i) {
			continue
		}
		if s := serviceDuring(fault, e.ops); len(s.asked) > 0 {
			services = append(services, s)
		}
	}
	return services
}

// compounded reports whether the fault with an index met another one, so that a quorum or holders may have been missing. That
// holds to its end, since the other fault's nodes may be unable to recover meanwhile.
func (e evidence) compounded(index int) bool {
	fault := e.faults[index]
	for i, other := range e.faults {
		end := cmp.Or(other.End, fault.End)
		if e.nodes < roomyNodes && lingers(other.Kind) {
			end += promisedTime
		}
		if i != index && other.Begin <= fault.End && end >= fault.Begin {
			return true
		}
	}
	return false
}

// lingers reports whether a node may be ready after a kind of fault, and still lack its vote or a disk.
func lingers(kind string) bool {
	return slices.ContainsFunc(nemesis.All(), func(n nemesis.Nemesis) bool {
		return n.Name == kind && (n.Destroys || n.Exits || n.Group == nemesis.Members)
	})
}

// isOwed reports whether a request had to be served: by the other nodes from promisedTime on or, if a link is only full, by all nodes
// at once. Other programs may leave that link less than the log needs. Its node may refuse then, if it has told the balancer,
// and judgeReturn bounds how long.
func isOwed(op history.Op, fault history.Fault) bool {
	if fault.Kind == fullLink {
		return !op.Unready || !fault.Names(op.Node)
	}
	return op.Call >= fault.Begin+promisedTime && !fault.Names(op.Node)
}

// serviceDuring judges the requests that were sent during a fault.
func serviceDuring(fault history.Fault, ops []history.Op) service {
	s := service{fault: fault}
	for _, op := range ops {
		if !isOwed(op, fault) || op.Call < fault.Begin || op.Call >= fault.End {
			continue
		}
		s.asked = append(s.asked, op)
		if isProbe(op) {
			s.slowest = max(s.slowest, waited(op, fault))
		}
		if isMissed(op, fault) {
			s.missed = append(s.missed, op)
		}
	}
	slices.SortFunc(s.asked, byCall)
	slices.SortFunc(s.missed, byCall)
	return s
}

func isProbe(op history.Op) bool { return op.Workload == "probes" }

// waited returns how long a client waited while a fault lasted.
func waited(op history.Op, fault history.Fault) time.Duration {
	return min(op.Return, fault.End) - op.Call
}

// isMissed reports whether a request was refused or left without an answer while a fault lasted.
func isMissed(op history.Op, fault history.Fault) bool {
	during := op.Return <= fault.End
	switch {
	case during && (op.Status >= http.StatusInternalServerError || op.Status == http.StatusTooManyRequests):
		return true
	case !isProbe(op): // Other clients give up early, send much, or ask several nodes in one operation.
		return false
	case fault.Kind == fullLink && waited(op, fault) >= fullPatience: // A blob may take any time.
		return op.Kind == model.Put || op.Kind == model.Get
	case fault.Kind != fullLink && waited(op, fault) >= patience:
		return true
	}
	return during && op.Outcome != history.OK
}

// judgeAvailability logs the service during each fault with a promise, and adds an anomaly for each outage.
func (r *run) judgeAvailability(e evidence) {
	v := r.verdict
	for _, s := range availability(e) {
		r.judgeReturn(e, s.fault)
		began := s.fault.Begin
		r.say("availability during %s of %s at %.0f s: %d of %d requests were not served, and the slowest probe waited %.1f s",
			s.fault.Kind, s.fault.Target, began.Seconds(), len(s.missed), len(s.asked), s.slowest.Seconds())
		if !isOutage(s.missed) {
			continue
		}
		last := s.missed[len(s.missed)-1]
		v.anomaly(unavailable, "%d requests were not served during %s of %s at %.0f s; the last was %s %s on %s, sent %.0f s into the fault, with status %d after %.1f s %s",
			len(s.missed), s.fault.Kind, s.fault.Target, began.Seconds(),
			last.Workload, last.Kind, last.Node, (last.Call - began).Seconds(), last.Status, (last.Return - last.Call).Seconds(), last.Error)
	}
}

// judgeReturn adds an anomaly if a node stays unready for more than promisedTime after its links were repaired.
func (r *run) judgeReturn(e evidence, fault history.Fault) {
	if !slices.Contains(impairments, fault.Kind) {
		return
	}
	var late []history.Op
	for _, op := range e.ops {
		struckAgain := func(next history.Fault) bool { return next.Begin > fault.End && next.Begin <= op.Return }
		if op.Unready && fault.Names(op.Node) && op.Call >= fault.End+promisedTime && !slices.ContainsFunc(e.faults, struckAgain) {
			late = append(late, op)
		}
	}
	slices.SortFunc(late, byCall)
	if isOutage(late) {
		r.verdict.anomaly(unavailable, "%s was still unready %.0f s after the end of %s at %.0f s, and must be back within %s",
			fault.Target, (late[len(late)-1].Call - fault.End).Seconds(), fault.Kind, fault.End.Seconds(), promisedTime)
	}
}

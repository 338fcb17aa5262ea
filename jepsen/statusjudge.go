package main

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
)

// This file compares what the status has said with what clients got.

const (
	// statusHides: clients failed for maxHidden while a status said that they were served.
	statusHides = "status hides a failure"
	maxHidden   = 30 * time.Second
	// statusLingers: a status had a problem for maxLingering without a fault or a repair.
	statusLingers = "status invents a problem"
	maxLingering  = time.Minute
	// maxGap is the longest time between two observations that is taken to be like them.
	maxGap = 10 * time.Second
)

func (s span) length() time.Duration { return s.End - s.Begin }

// spansWhere returns the times in which a condition held for all observations, which are in the order of their times.
func spansWhere[T any](observations []T, holds func(T) (at time.Duration, yes bool)) (spans []span) {
	open := false
	for _, observation := range observations {
		at, yes := holds(observation)
		if yes && open && at-spans[len(spans)-1].End <= maxGap {
			spans[len(spans)-1].End = at
		} else if yes {
			spans = append(spans, span{at, at})
		}
		open = yes
	}
	return spans
}

// outage is a time in which all probes of one kind failed at a node or a floating address.
type outage struct {
	span
	target, kind string
}

// longOutages returns those that last for maxHidden or more.
func longOutages(ops []history.Op) (outages []outage) {
	series := map[[2]string][]history.Op{}
	for _, op := range ops {
		if isProbe(op) {
			key := [2]string{op.Node, op.Kind}
			series[key] = append(series[key], op)
		}
	}
	failed := func(op history.Op) (time.Duration, bool) {
		return op.Call, op.Outcome != history.OK && op.Status != http.StatusNotFound
	}
	for key, probes := range series {
		slices.SortFunc(probes, byCall)
		for _, during := range spansWhere(probes, failed) {
			if during.length() >= maxHidden {
				outages = append(outages, outage{during, key[0], key[1]})
			}
		}
	}
	return outages
}

// hiddenBy returns the part of an outage in which a node said that pulls and pushes work, and named the target in no problem.
func (o outage) hiddenBy(said []statement) (hidden span, found bool) {
	names := regexp.MustCompile(`\b` + regexp.QuoteMeta(o.target) + `\b`).MatchString
	claims := spansWhere(said, func(s statement) (time.Duration, bool) {
		served := s.Works.Tags && s.Works.Pushes && s.Blobs.Lost == 0 && !slices.ContainsFunc(s.Problems, names)
		return s.at, served && o.Begin <= s.at && s.at <= o.End
	})
	for _, claim := range claims {
		if claim.length() >= maxHidden {
			return claim, true
		}
	}
	return span{}, false
}

// lingeringProblems describes the times in which a node had a problem for maxLingering, with no fault and no blob to repair.
func lingeringProblems(said []statement, faults []history.Fault) (found []string) {
	unfounded := func(s statement) (time.Duration, bool) {
		lasts := func(f history.Fault) bool { return f.Begin <= s.at+statusInterval && (f.End == 0 || s.at <= f.End) }
		return s.at, s.Health != "ok" && s.Blobs.Degraded+s.Blobs.Lost == 0 && !slices.ContainsFunc(faults, lasts)
	}
	for _, during := range spansWhere(said, unfounded) {
		if during.length() >= maxLingering {
			last := said[slices.IndexFunc(said, func(s statement) bool { return s.at == during.End })]
			found = append(found, fmt.Sprintf("from %.0f to %.0f s: %q", during.Begin.Seconds(), during.End.Seconds(), last.Problems))
		}
	}
	return found
}

// judgeStatus adds an anomaly for each node whose status has disagreed with the clients.
func (r *run) judgeStatus(e evidence, byNode map[string][]statement) {
	outages, count := longOutages(e.ops), 0
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		said := byNode[node]
		count += len(said)
		for _, o := range outages {
			if hidden, found := o.hiddenBy(said); found {
				r.verdict.anomaly(statusHides, "every %s at %s failed from %.0f to %.0f s, while the status of %s said that clients are served",
					o.kind, o.target, hidden.Begin.Seconds(), hidden.End.Seconds(), node)
				break
			}
		}
		for _, problems := range lingeringProblems(said, e.faults) {
			r.verdict.anomaly(statusLingers, "without a fault or a repair, the status of %s had problems %s", node, problems)
		}
	}
	r.say("%d statuses were compared with %d series of probes that failed for %s or more", count, len(outages), maxHidden)
	if count == 0 {
		r.verdict.anomaly(tooLittle, "no node has told its status")
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// recoveryTime is how long clients may suffer from a fault. They are judged for judgedTime after that.
	recoveryTime, judgedTime = 15 * time.Second, 10 * time.Second
	// transferInterval leaves the links mostly idle, so that only the fault slows a transfer.
	transferInterval = 2 * time.Second
	// slowLinkDivisor is how many times slower the slow link is.
	slowLinkDivisor = 20
	// Clients fare as with a dead node if their median is within this factor and these seconds of that case's.
	deadFactor, deadSlack = 1.5, 0.1
)

// nodeFault strikes the node with an index.
type nodeFault struct {
	name   string
	strike func(ctx context.Context, s *strain, victim int) error
}

func nodeFaults() []nodeFault {
	return []nodeFault{
		{"dead", func(_ context.Context, s *strain, victim int) error { return s.kill(s.ours.nodes[victim]) }},
		dropping("port", "ip daddr %s tcp dport 5001"),
		dropping("outgoing", "ip saddr %s tcp dport 5001"),
		dropping("one-way", "ip daddr %s"),
		dropping("large", "ip daddr %s meta length > 1200", "ip saddr %s meta length > 1200"),
		{"slow", func(ctx context.Context, s *strain, victim int) error {
			return s.links.reshapeOne(ctx, victim, s.options.link(slowLinkDivisor))
		}},
	}
}

// dropping loses the packets between nodes that match. The victim's address is put into each match.
func dropping(name string, matches ...string) nodeFault {
	return nodeFault{name, func(ctx context.Context, s *strain, victim int) (err error) {
		for _, match := range matches {
			err = errors.Join(err, s.links.filter(ctx, fmt.Sprintf(match, fmt.Sprint(subnet, victim+1))+" drop"))
		}
		return err
	}}
}

func halfBrokenCases() (cases []strainCase) {
	for _, role := range []string{"leader", "follower"} {
		for i, fault := range nodeFaults() {
			one := strainCase{name: role + "-" + fault.name, timeout: recoveryTime, measure: func(s *strain, ctx context.Context) error {
				return s.breakNode(ctx, fault, role == "leader")
			}}
			if i > 0 {
				one.reference = role + "-dead"
			}
			cases = append(cases, one)
		}
	}
	return cases
}

func (s *strain) breakNode(ctx context.Context, fault nodeFault, ofLeader bool) error {
	others := s.options.nodes - 1
	layers, err := s.crowd.Store(ctx, others*int(3+(recoveryTime+judgedTime)/transferInterval), 2*mib)
	if err != nil {
		return err
	}
	victim, err := s.ours.choose(ctx, ofLeader)
	if err != nil {
		return err
	}
	s.crowd.Avoid(victim.url, false)
	if err := errors.Join(s.shape(ctx), fault.strike(ctx, s, slices.Index(s.ours.nodes, victim))); err != nil {
		return err
	}
	routines := []routine{
		{"cold pulls", s.crowd.Pull(layers), transferInterval}, {"pushes", s.crowd.Push(), transferInterval}, {"tag reads", s.crowd.ReadTag(), tagInterval},
	}
	if err := s.awaitRecovery(ctx, routines, victim); err != nil {
		return err
	}
	judged, cancel := context.WithTimeout(ctx, judgedTime)
	defer cancel()
	for i, outcome := range s.repeat(ctx, routines, others, judged.Done()) {
		what := routines[i].what
		s.tellOutcome(what, outcome)
		if dead, known := s.compare(what, outcome.Latency.P50); known && outcome.Done > 0 {
			most := deadFactor*dead + deadSlack
			s.tell(finding{
				What: what + " over " + s.reference, Measured: fmt.Sprintf("%.2f times as long", outcome.Latency.P50/dead),
				Wanted: fmt.Sprintf("median at most %.2f s", most), Met: outcome.Latency.P50 <= most,
			})
		}
	}
	return errors.Join(ctx.Err(), s.tellElections())
}

// awaitRecovery has clients work for recoveryTime without judging them, and abandons what is running then.
func (s *strain) awaitRecovery(ctx context.Context, routines []routine, victim *node) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTime)
	defer cancel()
	var text strings.Builder
	for i, outcome := range s.repeat(ctx, routines, s.options.nodes-1, ctx.Done()) {
		fmt.Fprintf(&text, "%s %d done, %d failed; ", routines[i].what, outcome.Done, outcome.Failed)
	}
	won, err := s.ours.newElections()
	s.tell(finding{What: fmt.Sprintf("first %s of %s's fault", recoveryTime, victim.name), Measured: fmt.Sprintf("%s%d elections", text.String(), won)})
	return err
}

package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// noDistribution is the value of --distribution that leaves it out.
const noDistribution = "none"

// queues are parameters of tc-tbf(8). The short one drops packets, and the deep one delays them.
var queues = map[string]string{"short": "burst 64kb latency 20ms", "deep": "burst 512kb limit 256mb"}

// strainOptions are the flags of the strain rows.
type strainOptions struct {
	nodes, mbit int
	// duration is how long a case's pulls would take on perfectly used links. It sets the size of the layers.
	duration          time.Duration
	queue, congestion string
	cases             regexp.Regexp
	// logs is a folder for the servers' logs; empty for none.
	logs string
}

func (s *strainOptions) declare(flags *flag.FlagSet) {
	flags.StringVar(&s.queue, "queue", "short", "strain rows: the links' queues, short (20 ms) or deep (without losses)")
	flags.StringVar(&s.congestion, "congestion", "cubic", "strain rows: TCP's congestion control, cubic, reno or bbr")
	flags.TextVar(&s.cases, "cases", regexp.MustCompile("."), "strain rows: regular expression for the cases to measure")
	flags.StringVar(&s.logs, "logs", "", "strain rows: folder in which each case's logs and metrics are kept; created if missing")
}

// adopt takes the flags that other rows have too, with other defaults.
func (s *strainOptions) adopt(flags *flag.FlagSet, o *options) {
	flags.Visit(func(given *flag.Flag) {
		switch given.Name {
		case "nodes":
			s.nodes = o.nodes
		case "link-mbit":
			s.mbit = o.linkMbit
		case "duration":
			s.duration = o.duration
		}
	})
	s.nodes = cmp.Or(s.nodes, 3)
	s.mbit = cmp.Or(s.mbit, 40)
	s.duration = cmp.Or(s.duration, 24*time.Second)
}

func (s *strainOptions) validate(chosen []row) error {
	var wrong []error
	if queues[s.queue] == "" {
		wrong = append(wrong, fmt.Errorf("--queue: %q is neither short nor deep", s.queue))
	}
	if !slices.Contains([]string{"cubic", "reno", "bbr"}, s.congestion) {
		wrong = append(wrong, fmt.Errorf("--congestion: %q is not cubic, reno or bbr", s.congestion))
	}
	if s.nodes != 3 && s.nodes != 5 && slices.ContainsFunc(chosen, func(r row) bool { return r.cases != nil }) {
		wrong = append(wrong, fmt.Errorf("--nodes: strain rows have 3 or 5 nodes, not %d", s.nodes))
	}
	for _, r := range chosen {
		if r.cases != nil && !slices.ContainsFunc(r.cases, s.selects) {
			wrong = append(wrong, fmt.Errorf("--cases: %s matches no case of the row %s: see --help", &s.cases, r.name))
		}
	}
	return errors.Join(wrong...)
}

func (s *strainOptions) selects(one strainCase) bool { return s.cases.MatchString(one.name) }

// link returns the parameters of tc-tbf(8) for a link at a fraction of the speed.
func (s *strainOptions) link(divisor int) string {
	return fmt.Sprintf("rate %dkbit %s", 1000*s.mbit/divisor, queues[s.queue])
}

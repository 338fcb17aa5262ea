package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/settings"
)

// A member serves without all that is optional, and the status says what it lacks. DESIGN.md has the list.

// WithLog has the status and a metric tell when the log's lines don't arrive.
func WithLog(log *outside.Log) Option { return func(n *Node) { n.logQueue = log } }

// unlessMember returns the error of an optional file only to a new node, whose operator is there to correct it.
func (p *parts) unlessMember(err error) error {
	if err != nil && p.knownID != "" {
		p.log.Error().Err(err).Msg("starting without a file, which is used as soon as that is possible")
		return nil
	}
	return err
}

// optionals watches what a node can do without.
type optionals struct {
	files []settings.File
	// faults has the result of each file's last check.
	faults []atomic.Pointer[error]
	// others return a line for the status, or an empty one. They don't wait.
	others []func() string
}

func (p *parts) openOptionals() {
	files := slices.DeleteFunc(p.cfg.Files(), func(f settings.File) bool { return f.Key == "token-file" }) // Members need none.
	p.optionals = &optionals{files: files, faults: make([]atomic.Pointer[error], len(files))}
	p.optionals.others = []func() string{p.logProblem, p.auditProblem, p.resolverProblem, p.panics.problem}
}

func (o *optionals) problems() (problems []string) {
	for _, other := range o.others {
		if problem := other(); problem != "" {
			problems = append(problems, problem)
		}
	}
	for i, file := range o.files {
		switch fault := o.faults[i].Load(); {
		case fault == nil || *fault == nil:
		case file.Without == "":
			problems = append(problems, fmt.Sprintf("this node can't use %v", *fault))
		default:
			problems = append(problems, fmt.Sprintf("%s, since this node can't use %v", file.Without, *fault))
		}
	}
	return problems
}

func (p *parts) optionalCapability() capability {
	o := p.optionals
	return capability{
		manual:   "docs/troubleshooting.md#what-a-node-can-do-without",
		problems: func(context.Context) (problems, notes []string, err error) { return o.problems(), nil, nil },
		metrics:  []prometheus.Collector{scrape.Func(p.exportOptionals)},
		serve: func(ctx context.Context) error {
			for i, file := range o.files {
				go keepChecking(ctx, func() { o.faults[i].Store(new(file.Check())) })
			}
			if log := p.trail.Audit; log != nil {
				go keepChecking(ctx, func() { _ = log.Ready(p.now()) }) // It remembers its fault.
			}
			<-ctx.Done()
			return nil
		},
	}
}

// keepChecking ends with ctx, after a check that is under way.
func keepChecking(ctx context.Context, check func()) {
	check()
	for loop.Sleep(ctx, follow.Interval) == nil {
		check()
	}
}

func (p *parts) exportOptionals(out scrape.Output) {
	out.Gauge("atoll_optional_problems", "Files, logs and name lookups that this node has to do without.").Set(float64(len(p.optionals.problems())))
	if p.logQueue != nil {
		out.Counter("atoll_log_dropped_lines_total", "Lines of the log that were dropped, since its reader was too slow.").Set(float64(p.logQueue.Dropped()))
	}
}

func (p *parts) logProblem() string {
	if p.logQueue == nil {
		return ""
	}
	switch fault := p.logQueue.Fault(); {
	case fault == nil:
		return ""
	case errors.Is(fault, outside.ErrSilent):
		return fmt.Sprintf("this node's log stands still, since %v: check journald, the container's log driver or log.file; %d lines were dropped",
			fault, p.logQueue.Dropped())
	default:
		return fmt.Sprintf("this node can't write its log: %v", fault)
	}
}

func (p *parts) auditFault() error {
	if p.trail.Audit == nil {
		return nil
	}
	return p.trail.Audit.Fault()
}

func (p *parts) auditProblem() string {
	fault := p.auditFault()
	if fault == nil {
		return ""
	}
	refused := "pushes and other changes"
	if p.cfg.Audit.Pulls {
		refused = "pulls, pushes and other changes"
	}
	return fmt.Sprintf("this node refuses %s until it can write audit.file again: %v", refused, fault)
}

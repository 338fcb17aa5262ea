package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// strainCase is one measurement of a strain row: a row with full links or a faulty node. It has new servers and links.
type strainCase struct {
	name string
	// flags are added to the nodes' commands.
	flags []string
	// withPeer says that distribution is measured too.
	withPeer bool
	// timeout bounds an operation of a client; 0 for a bound that only a hanging one reaches.
	timeout time.Duration
	// reference names an earlier case with which this one is compared; empty for none.
	reference string
	measure   func(*strain, context.Context) error
}

// strain is a case that is being measured with one server. Its links are fast until it calls shape.
type strain struct {
	strainCase
	stage
	*strainReport
	options  *strainOptions
	server   server
	folder   string
	registry bench.Registry
	crowd    *bench.Crowd
}

func strainRows(o *options) []row {
	return []row{
		strainRow(o, "crowd", "crowds pull while others push and read tags", crowdCases()),
		strainRow(o, "crowd-kill", "the same while a follower is killed", killCases()),
		strainRow(o, "repair", "repair after a node's death, idle and beside pulls", repairCases()),
		strainRow(o, "spread", "roll-outs of a new layer without and with redirects", spreadCases()),
		strainRow(o, "half-broken", "clients of the other nodes while one half works", halfBrokenCases()),
		strainRow(o, "slow-clients", "900 slow or stalled clients at one node", slowCases()),
		strainRow(o, "engines", "docker and containerd push and pull during a roll-out", engineCases()),
	}
}

func strainRow(o *options, name, what string, cases []strainCase) row {
	given := &o.strain
	r := row{name: name, what: "strain: " + what, linkMbit: given.mbit, long: true, cases: cases}
	r.trial = func(ctx context.Context, l *lab, _ *cluster) ([]finding, error) {
		report := &strainReport{progress: l.progress, figures: map[figureKey]float64{}}
		report.add(finding{What: "setup", Measured: fmt.Sprintf("%d nodes, %d Mbit/s, %s queues, %s, sized for %s",
			given.nodes, given.mbit, given.queue, given.congestion, given.duration)})
		for _, server := range []server{atoll, baseline, distribution} {
			for _, one := range cases {
				if l.programs[server] == "" || !given.selects(one) || server.isPeer() && !one.withPeer {
					continue
				}
				s := &strain{strainCase: one, strainReport: report, options: given, server: server}
				s.folder = filepath.Join(l.folder, fmt.Sprintf("%s-%s-%s", name, one.name, server))
				if err := s.run(ctx, l); err != nil {
					return nil, fmt.Errorf("case %s with %s: %w", one.name, server, err)
				}
			}
		}
		return report.findings, nil
	}
	return r
}

// run measures the case, and leaves nothing behind but the logs that are wanted.
func (s *strain) run(ctx context.Context, l *lab) (err error) {
	if err := os.Mkdir(s.folder, 0o700); err != nil {
		return err
	}
	defer func() {
		ctx := context.WithoutCancel(ctx)
		err = errors.Join(err, s.keepLogs(ctx), s.links.unplug(ctx), s.close(), os.RemoveAll(s.folder))
	}()
	s.links = network{folder: s.folder, mbit: s.options.mbit}
	hosts, err := s.links.hosts(ctx, (&row{nodes: s.options.nodes}).hostsOf(s.server))
	if err != nil {
		return err
	}
	if err := errors.Join(s.links.reshape(ctx, pushLink), s.links.tune(ctx, s.options.congestion)); err != nil {
		return err
	}
	given := setup{credentials: l.credentials, name: s.server, program: l.programs[s.server], folder: s.folder, hosts: hosts, flags: s.flags}
	if err := s.stage.add(ctx, given); err != nil {
		return err
	}
	s.registry = s.servers[0].registry()
	if s.crowd, err = bench.NewCrowd(ctx, s.registry, cmp.Or(s.timeout, s.patience())); err != nil {
		return err
	}
	began := time.Now()
	before, known := processorWait(ctx)
	if err := s.measure(s, ctx); err != nil {
		return err
	}
	if after, stillKnown := processorWait(ctx); known && stillKnown {
		s.tell(finding{What: "machine", Measured: fmt.Sprintf("tasks waited for a processor %d %% of the time", 100*(after-before)/time.Since(began))})
	}
	for _, p := range s.servers[0].processes() {
		if err := p.failure(); err != nil {
			s.tell(finding{What: filepath.Base(p.log), Measured: "the server has ended", Wanted: "runs", Binding: true, Errors: exitFault(err)})
		}
	}
	return nil
}

// processorWait is for how long some task of the machine has waited for a processor, if the kernel tells. It shows
// whether a case was limited by more than its links.
func processorWait(ctx context.Context) (waited time.Duration, known bool) {
	microseconds, err := numberAfter(ctx, "total=", "cat /proc/pressure/cpu")
	return time.Duration(microseconds) * time.Microsecond, err == nil
}

// patience is how long an operation may take until it is taken to hang.
func (s *strain) patience() time.Duration { return time.Minute + 3*s.options.duration }

// shape ends the preparation: from now on links are slow, and elections count.
func (s *strain) shape(ctx context.Context) error {
	if s.ours != nil {
		if won, err := s.ours.newElections(); err != nil {
			return err
		} else if won == 0 {
			return fmt.Errorf("elections can't be counted: the first leader has not logged %q", wonMessage)
		}
	}
	return s.links.reshape(ctx, s.options.link(1))
}

// capacity is how many bytes the links of the server's living processes can send in a second.
func (s *strain) capacity() float64 {
	return float64(len(s.servers[0].processes())*s.options.mbit) * 1e6 / 8
}

// kill ends a node for good.
func (s *strain) kill(victim *node) error {
	s.crowd.Avoid(victim.url, true)
	victim.dead = true
	return victim.process.kill()
}

// keepLogs copies the logs, and the metrics of the nodes that answer.
func (s *strain) keepLogs(ctx context.Context) error {
	if s.options.logs == "" {
		return nil
	}
	kept := filepath.Join(s.options.logs, fmt.Sprintf("%s-%d-%s-%s", filepath.Base(s.folder), s.options.nodes, s.options.queue, s.options.congestion))
	if err := os.MkdirAll(kept, 0o755); err != nil {
		return fmt.Errorf("--logs: %w", err)
	}
	logs, err := filepath.Glob(filepath.Join(s.folder, "*log"))
	for _, path := range logs {
		content, readErr := os.ReadFile(path)
		err = errors.Join(err, readErr, os.WriteFile(filepath.Join(kept, filepath.Base(path)), content, 0o644))
	}
	if s.ours == nil {
		return err
	}
	for _, n := range s.ours.living() {
		if page, silent := ask(ctx, n.operations+"/metrics"); silent == nil {
			err = errors.Join(err, os.WriteFile(filepath.Join(kept, n.name+".metrics"), page, 0o644))
		}
	}
	return err
}

package dev

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/dev/balancer"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// form prints progress until the nodes are ready, and then instructions. It fails if all nodes have ended.
func (d *cluster) form(ctx context.Context) error {
	began := time.Now()
	var firstReady time.Time
	shown := ""
	for {
		progress := d.formation()
		if progress.ready > 0 && firstReady.IsZero() {
			firstReady = time.Now()
		}
		if progress.dead == len(d.nodes) {
			return fmt.Errorf("no node started: %s", progress.text)
		}
		patience := !firstReady.IsZero() && time.Since(firstReady) > formingPatience
		if progress.ready > 0 && progress.ready+progress.dead == len(d.nodes) || patience {
			return d.formed(ctx, began)
		}
		text := progress.text
		if d.report.terminal {
			text += fmt.Sprintf(" (%.0f s)", time.Since(began).Seconds())
		}
		if text != shown {
			d.report.progress("forming the cluster: " + text)
			shown = text
		}
		if loop.Sleep(ctx, pollInterval) != nil {
			return nil
		}
		if d.orphaned() {
			return nil
		}
	}
}

// formation is the nodes' progress.
type formation struct {
	ready, dead int
	text        string
}

func (d *cluster) formation() formation {
	var f formation
	var texts []string
	for _, n := range d.nodes {
		running, outcome := n.process.running()
		switch {
		case !running:
			f.dead++
			texts = append(texts, fmt.Sprintf("%s ended (%s), see %s", n.plan.name, outcome, n.logPath()))
		case n.target.Get() == balancer.Ready:
			f.ready++
			texts = append(texts, n.plan.name+" ready")
		case n.target.Get() == balancer.Down:
			texts = append(texts, n.plan.name+" starting")
		default:
			texts = append(texts, n.plan.name+" waiting for the others")
		}
	}
	f.text = strings.Join(texts, ", ")
	return f
}

// formed prints the addresses of the cluster and what to try next.
func (d *cluster) formed(ctx context.Context, began time.Time) error {
	d.report.quiet.Store(false)
	if err := d.startEdges(ctx); ctx.Err() != nil {
		return nil
	} else if err != nil {
		return fmt.Errorf("start the edges: %w\nto run the cluster without them, give --edges 0", err)
	}
	login, password := d.openDoor(ctx)
	if d.cfg.demo {
		if err := d.fillDemo(ctx, password); ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("fill the cluster with the demo: %w\ndelete %s, and try again", err, d.plan.dir)
		}
	}
	d.report.event(zerolog.InfoLevel, "", fmt.Sprintf("the cluster is ready after %.1f s", time.Since(began).Seconds()))
	host, program, first := d.plan.host(), programName(d.cfg.executable), d.nodes[0]
	var b strings.Builder
	fmt.Fprintf(&b, "\n  registry  %s   balances requests over the nodes\n", d.plan.url)
	fmt.Fprintf(&b, "  web UI    %s/ui/\n", d.plan.url)
	for _, n := range d.nodes {
		fmt.Fprintf(&b, "  %-8s  %s://%s   pid %d, log %s\n", n.plan.name, d.plan.scheme(), n.plan.registry, n.pid, n.logPath())
	}
	b.WriteString(d.edgeTour())
	if d.cfg.demo {
		d.report.text(b.String() + login + d.demoTour())
		return nil
	}
	skopeo := "--dest-tls-verify=false"
	if d.plan.auth {
		skopeo = "--dest-cert-dir=" + shellLine([]string{filepath.Dir(d.plan.certificate.CA)})
	}
	fmt.Fprintf(&b, `%[6]s
Push and pull in a second terminal, for example:

  docker pull alpine && docker tag alpine %[1]s/alpine
  docker push %[1]s/alpine
  docker pull %[1]s/alpine
  skopeo copy %[7]s docker://docker.io/library/alpine docker://%[1]s/alpine

Show the cluster's health, kill a node, and push and pull again:

  %[2]s status --data %[3]s
  kill -9 %[4]d
  %[5]s

The last line starts the node again. Ctrl-C stops the cluster.

`, host, program, shellLine([]string{d.plan.dir}), first.pid, shellLine(first.argv), login, skopeo)
	d.report.text(b.String())
	return nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// A fleet has fleetNodes nodes, and no more hosts than fit into the subnet.
	fleetNodes, maxFleetHosts = 3, 200
	maxFleetLayers            = 127
	// rackHosts is how many hosts share a rack.
	rackHosts = 10
	// edgeMirror is where each host's client reaches its edge.
	edgeMirror = loopback + ":5000"
	// pushLink is for the push, which is not measured.
	pushLink = "rate 10gbit burst 4mb limit 256mb"
	// fleetLink has a burst of far less than a frame, so that each hop takes its time. Its queue drops what would wait
	// long, as a switch does. An endless one would delay every packet by seconds at these rates.
	fleetLink = "rate %dmbit burst 72kb latency 400ms"
)

// fleet is hosts that pull one image, each in a network namespace of its own.
type fleet struct {
	cluster *cluster
	image   fleetImage
	bytes   int64
	hosts   []*fleetHost
	memory  memoryWatch
}

type fleetHost struct {
	host
	// edge is nil if the host has none. data is its folder, and flags are added to its command.
	edge  *process
	rack  int
	data  string
	flags []string
	// doomed is set if its edge will be killed, frozen or slowed down, so that its pull does not count.
	doomed bool
}

func fleetRow(o *options, name, what string, measure func(*fleet, context.Context) ([]finding, error)) row {
	return row{name: name, what: what, nodes: fleetNodes, linkMbit: o.fleetMbit, long: true, trial: onFleet(measure)}
}

// onFleet returns a trial that has the image pushed and the hosts set up.
func onFleet(measure func(*fleet, context.Context) ([]finding, error)) trial {
	return func(ctx context.Context, l *lab, c *cluster) ([]finding, error) {
		f := &fleet{cluster: c, image: fleetImage{cluster: c}, bytes: int64(l.options.fleetMiB) * mib}
		hosts, err := c.links.hosts(ctx, l.options.fleetHosts)
		if err := errors.Join(err, c.links.useLargePackets(ctx)); err != nil {
			return nil, err
		}
		for i, h := range hosts {
			f.hosts = append(f.hosts, &fleetHost{host: h, rack: i / rackHosts, data: filepath.Join(c.folder, fmt.Sprint("edge", i))})
		}
		err = errors.Join(c.links.reshape(ctx, pushLink), f.image.push(ctx, f.bytes, l.options.fleetLayers), c.links.reshape(ctx, fmt.Sprintf(fleetLink, c.links.mbit)))
		if err != nil {
			return nil, fmt.Errorf("push the image: %w", err)
		}
		findings, err := measure(f, ctx)
		return findings, errors.Join(err, f.killEdges())
	}
}

// killEdges leaves all hosts without an edge.
func (f *fleet) killEdges() (err error) {
	for _, h := range f.hosts {
		if h.edge != nil {
			err = errors.Join(err, h.edge.kill())
			h.edge = nil
		}
	}
	return err
}

// startEdges gives each host an edge with an empty cache.
func (f *fleet) startEdges(ctx context.Context) error {
	c := f.cluster
	cmd := exec.CommandContext(ctx, c.program, "edge", "token", "--group=fleet", "--data="+c.nodes[0].data)
	cmd.Env = environment(cmd.Environ())
	token, err := cmd.Output()
	tokenFile := filepath.Join(c.folder, "edge.token")
	if err := errors.Join(err, os.WriteFile(tokenFile, token, 0o600)); err != nil {
		return fmt.Errorf("make a token for edges: %w", err)
	}
	var urls []string
	for _, h := range c.hosts {
		urls = append(urls, "https://"+h.registry)
	}
	for _, h := range f.hosts {
		h.edge, err = c.startServer(h.data+".log", slices.Concat(h.enter, []string{
			c.program, "edge", "serve", "--join=" + strings.Join(urls, ","), "--ca-file=" + c.certFile, "--token-file=" + tokenFile,
			"--name=" + filepath.Base(h.data), "--data=" + h.data, fmt.Sprint("--zone=site/rack", h.rack),
			"--listen=" + edgeMirror, "--peer-listen=" + h.cluster, "--metrics-listen=" + h.operations,
		}, h.flags))
		if err != nil {
			return err
		}
		go f.memory.follow(h.edge) // ends with the process
		if err := await(ctx, h.edge, answers("http://"+h.operations+"/readyz")); err != nil {
			return err
		}
	}
	return nil
}

// pullDirectly has a host pull from the nodes.
func (f *fleet) pullDirectly(ctx context.Context, h *fleetHost) error {
	return f.image.pull(ctx, h.keeper, f.cluster.registry().URLs...)
}

// puller returns what has a host pull through the edge that it has now, or else from the nodes.
func (f *fleet) puller(ctx context.Context, h *fleetHost) func() error {
	if h.edge == nil {
		return func() error { return f.pullDirectly(ctx, h) }
	}
	return func() error { return f.image.pull(ctx, h.keeper, "http://"+edgeMirror) }
}

// pullAlone measures the first host's pull from the nodes.
func (f *fleet) pullAlone(ctx context.Context) (seconds float64, err error) {
	began := time.Now()
	err = f.pullDirectly(ctx, f.hosts[0])
	return time.Since(began).Seconds(), err
}

// rollOut has all hosts pull at the same moment, and returns when those are done that are not doomed.
func (f *fleet) rollOut(ctx context.Context) (seconds float64, findings []finding, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	before, beforeErr := f.sentByNodes()
	began, failures := time.Now(), make([]error, len(f.hosts))
	var pulls sync.WaitGroup
	for i, h := range f.hosts {
		pull := f.puller(ctx, h)
		if h.doomed {
			go func() { _ = pull() }() // ends with ctx
		} else {
			pulls.Go(func() { failures[i] = pull() })
		}
	}
	pulls.Wait()
	seconds = time.Since(began).Seconds()
	after, err := f.sentByNodes()
	failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil })
	failed := finding{What: "pulls that failed or had a wrong byte", Measured: "0", Wanted: "none", Met: len(failures) == 0}
	if !failed.Met {
		failed.Measured = fmt.Sprintf("%d, the first with: %v", len(failures), failures[0])
	}
	return seconds, []finding{
		{What: fmt.Sprintf("%d hosts, %d MiB, links of %d Mbit/s", len(f.hosts), f.bytes/mib, f.cluster.links.mbit), Measured: fmt.Sprintf("%.1f s", seconds)},
		failed,
		{What: "copies that left the nodes, with shards between them", Measured: fmt.Sprintf("%.2f", (after-before)/float64(f.bytes))},
	}, errors.Join(beforeErr, err)
}

// sentByNodes returns the bytes that the kernel has counted leaving the nodes' hosts.
func (f *fleet) sentByNodes() (sum float64, err error) {
	const sentColumn = 8 // see proc_pid_net(5)
	for _, h := range f.cluster.hosts {
		table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", h.keeper))
		_, row, found := strings.Cut(string(table), "eth0:")
		if !found {
			return 0, errors.Join(fmt.Errorf("%s has no counters for its link", h.named), err)
		}
		sent, err := strconv.ParseFloat(strings.Fields(row)[sentColumn], 64)
		if err != nil {
			return 0, err
		}
		sum += sent
	}
	return sum, nil
}

// total adds up a series of the edges that are not doomed.
func (f *fleet) total(ctx context.Context, series string) (sum float64, err error) {
	for _, h := range f.hosts {
		if h.doomed {
			continue
		}
		page, askErr := ask(ctx, "http://"+h.operations+"/metrics")
		value, err := seriesValue(string(page), series)
		if err := errors.Join(askErr, err); err != nil {
			return 0, err
		}
		sum += value
	}
	return sum, nil
}

func bounded(what string, value, most float64) finding {
	return finding{What: what, Measured: fmt.Sprintf("%.2f", value), Wanted: fmt.Sprint("at most ", most), Met: value <= most}
}

func (f *fleet) withoutEdges(ctx context.Context) ([]finding, error) {
	f.image.resumes = maxResumes
	_, findings, err := f.rollOut(ctx)
	return append(findings, finding{What: "downloads that broke and were resumed", Measured: fmt.Sprint(f.image.resumed.Load())}), err
}

// withEdges compares a cold roll-out with one host's pull from the nodes.
func (f *fleet) withEdges(ctx context.Context) ([]finding, error) {
	if err := f.startEdges(ctx); err != nil {
		return nil, err
	}
	seconds, findings, err := f.rollOut(ctx)
	fetched, fetchedErr := f.total(ctx, `atoll_edge_fetched_bytes_total{source="cluster"}`)
	replaced, replacedErr := f.total(ctx, "atoll_edge_neighbours_replaced_total")
	alone, aloneErr := f.pullAlone(ctx)
	err = errors.Join(err, fetchedErr, replacedErr, aloneErr)
	return append(findings,
		bounded("copies that edges got from the cluster", fetched/float64(f.bytes), 5),
		finding{What: "one host alone, without an edge", Measured: fmt.Sprintf("%.1f s", alone)},
		bounded("ratio of the roll-out to that", seconds/alone, 1.5),
		finding{What: "neighbours that failed", Measured: fmt.Sprint(replaced)},
		bounded("memory of the largest edge, MiB", float64(f.memory.largest())/mib, 100),
	), err
}

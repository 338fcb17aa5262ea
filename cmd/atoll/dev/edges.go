package dev

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/edges"
)

const (
	maxEdges = 9
	// edgePortOffset puts the edges' ports behind the nodes': with port 5000, edge 1 has 5011, 5111 and 5211.
	edgePortOffset = 10
	// All edges are in one group, whose token is kept in the cluster's folder for every later start.
	edgeGroup, edgeTokenFile, edgeTokenLife = "dev", "edge.token", 10 * 365 * 24 * time.Hour
	edgeSize                                = "2GiB"
	// edgePatience bounds the wait for all edges to enrol.
	edgePatience = time.Minute
)

// edgePlan describes an edge. All addresses are HOST:PORT.
type edgePlan struct{ name, registry, peers, operations, data string }

// planEdges adds so many edges; if that is nil, as many as the last start had.
func (p *clusterPlan) planEdges(wanted *int, last File) error {
	count := len(last.Edges)
	if wanted != nil {
		count = *wanted
	}
	if count < 0 || count > maxEdges {
		return fmt.Errorf("--edges: %d is not between 0 and %d", count, maxEdges)
	}
	_, portText, _ := net.SplitHostPort(p.listen) // planCluster has checked it.
	port, _ := strconv.Atoi(portText)
	for i := 1; i <= count; i++ {
		name := fmt.Sprintf("e%d", i)
		address := func(offset int) string {
			return net.JoinHostPort(localhost, strconv.Itoa(port+offset+edgePortOffset+i))
		}
		p.edges = append(p.edges, edgePlan{name, address(0), address(clusterPortOffset), address(operationsPortOffset), filepath.Join(p.dir, name)})
	}
	return nil
}

// edgePortFaults checks that the edges' ports are free.
func (p clusterPlan) edgePortFaults() (faults []error) {
	for _, e := range p.edges {
		for _, address := range []string{e.registry, e.peers, e.operations} {
			faults = append(faults, probePort(address, "for edge "+e.name))
		}
	}
	return faults
}

// edgeJoinURL is also where the edges send their clients for tokens. It has a name in place of a loopback address,
// since crane takes no token service at a private address other than its registry's.
func (p clusterPlan) edgeJoinURL() string {
	host, port, _ := net.SplitHostPort(p.host()) // planCluster has joined them.
	if p.auth && (host == localhost || host == "::1") {
		return "https://localhost:" + port
	}
	return p.url
}

func (p clusterPlan) edgeArgv(executable string, e edgePlan) []string {
	argv := []string{
		executable, "edge", "serve", "--name=" + e.name, "--data=" + e.data, "--max-size=" + edgeSize,
		"--shutdown-timeout=" + (stopMargin / 2).String(),
		"--join=" + p.edgeJoinURL(), "--token-file=" + filepath.Join(p.dir, edgeTokenFile),
		"--listen=" + e.registry, "--peer-listen=" + e.peers, "--metrics-listen=" + e.operations,
	}
	if p.auth {
		return append(argv, "--ca-file="+p.certificate.CA, "--tls-cert="+p.certificate.Cert, "--tls-key="+p.certificate.Key)
	}
	return append(argv, "--plain-http")
}

// clusterEdge is an edge and its process.
type clusterEdge struct {
	Edge
	*child
	// endShown says that the end of the process was reported.
	endShown bool
}

// startEdges starts the edges of a cluster that is ready, and waits until each is ready too, or has ended.
func (d *cluster) startEdges(ctx context.Context) error {
	if len(d.plan.edges) == 0 {
		return nil
	}
	d.report.progress("starting the edges")
	ctx, cancel := context.WithTimeout(ctx, edgePatience)
	defer cancel()
	if err := d.makeEdgeToken(ctx); err != nil {
		return err
	}
	var specs []childSpec
	for _, e := range d.plan.edges {
		if err := os.MkdirAll(e.data, 0o700); err != nil {
			return err
		}
		log, err := openNodeLog(filepath.Join(e.data, "log"),
			func(line []byte) { d.report.nodeLine(e.name, line) },
			func(err error) { d.report.event(zerolog.ErrorLevel, e.name, err.Error()) })
		if err != nil {
			return err
		}
		specs = append(specs, childSpec{argv: d.plan.edgeArgv(d.cfg.executable, e), log: log})
	}
	children, release, err := startChildren(specs)
	if err != nil {
		return err
	}
	d.releaseEdges = release
	for i, e := range d.plan.edges {
		d.edges = append(d.edges, &clusterEdge{Edge: d.describeEdge(e, children[i].pid), child: children[i]})
	}
	for _, e := range d.edges {
		for e.isStarting(ctx) {
			if loop.Sleep(ctx, pollInterval) != nil {
				return fmt.Errorf("%s is not ready after %s: see %s", e.ID, edgePatience, filepath.Join(e.Data, "log"))
			}
		}
	}
	return d.writeFile()
}

func (d *cluster) makeEdgeToken(ctx context.Context) error {
	file := filepath.Join(d.plan.dir, edgeTokenFile)
	if input.Exists(file) {
		return nil
	}
	in := edges.CreateEdgeTokenInput{Group: edgeGroup, Body: edges.NewEdgeToken{Seconds: int64(edgeTokenLife.Seconds())}}
	made, err := cli.Do(ctx, d.plan.dir, edges.CreateEdgeToken, in)
	if err != nil {
		return err
	}
	return durable.WriteFile(file, []byte(made.Token+"\n"))
}

func (e *clusterEdge) isStarting(ctx context.Context) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, e.Operations+"/readyz", nil)
	if running, _ := e.running(); !running || err != nil {
		return false
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return true
	}
	response.Body.Close()
	return response.StatusCode != http.StatusOK
}

func (d *cluster) describeEdge(e edgePlan, pid int) Edge {
	return Edge{
		ID: e.name, PID: pid, Registry: d.plan.scheme() + "://" + e.registry, Operations: "http://" + e.operations,
		Data: e.data, Argv: d.plan.edgeArgv(d.cfg.executable, e),
	}
}

// describeEdges lists those that have not started yet too, so that an interrupted start does not forget them.
func (d *cluster) describeEdges() (all []Edge) {
	for _, e := range d.edges {
		all = append(all, e.Edge)
	}
	for _, e := range d.plan.edges[len(d.edges):] {
		all = append(all, d.describeEdge(e, 0))
	}
	return all
}

// edgeTour says where the edges are, and what to try.
func (d *cluster) edgeTour() string {
	if len(d.edges) == 0 {
		return ""
	}
	var b strings.Builder
	for _, e := range d.edges {
		fmt.Fprintf(&b, "  edge %-3s  %s   pid %d, log %s\n", e.ID, e.Registry, e.PID, filepath.Join(e.Data, "log"))
	}
	fmt.Fprintf(&b, `
Pull from an edge's address as from the registry's, or bring an image to all edges:

  %[1]s warm IMAGE --group %[2]s --wait --data %[3]s
  %[1]s edge list --data %[3]s
`, programName(d.cfg.executable), edgeGroup, shellLine([]string{d.plan.dir}))
	return b.String()
}

// lookAtEdges reports those that have ended since the last call.
func (d *cluster) lookAtEdges() {
	for _, e := range d.edges {
		if running, outcome := e.running(); !running && !e.endShown {
			e.endShown = true
			d.report.event(zerolog.WarnLevel, e.ID, fmt.Sprintf("has ended (process %d, %s); to start it again, run\n  %s", e.PID, outcome, shellLine(e.Argv)))
		}
	}
}

// stopEdges comes before the balancer's end, so that they can finish their pulls and take their leave.
func (d *cluster) stopEdges() error {
	if len(d.edges) == 0 {
		return nil
	}
	defer d.releaseEdges()
	ctx, cancel := context.WithTimeout(context.Background(), stopMargin)
	defer cancel()
	faults := make([]error, len(d.edges))
	var all sync.WaitGroup
	for i, e := range d.edges {
		all.Go(func() { faults[i] = e.stop(ctx) })
	}
	all.Wait()
	return errors.Join(faults...)
}

// Package workload has the clients of a cluster under test, and judges the replies that they get. It knows only addresses and
// HTTP.
package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/registry"
)

// Workload runs clients and judges their history. An object is for one run.
type Workload interface {
	// Name is its name on the command line and in histories.
	Name() string
	// Run runs the clients until ctx ends, and finishes operations in progress. It fails only if the workload itself can't
	// continue.
	Run(ctx context.Context, env *Env) error
	// Look reads from every node after Run, and adds that to the history. It is called once, if the cluster has recovered. It
	// fails if it can't finish. A node that does not answer is no error, but is judged.
	Look(ctx context.Context, env *Env) error
	// Judge judges the whole history, without any requests, and returns all anomalies, including those found by Run and Look. It
	// is called once, even if Look failed. If it can't judge everything, it returns an error and what it found.
	Judge(ctx context.Context, env *Env) ([]Anomaly, error)
	// MinimumOps is the rate of acknowledged operations per second below which a run shows nothing.
	MinimumOps() float64
}

// Anomaly is something that must not happen.
type Anomaly struct {
	Workload string `json:"workload"`
	// Kind is one of the constants below.
	Kind string `json:"kind"`
	// What describes it, with keys and times.
	What string `json:"what"`
}

// The kinds of anomalies.
const (
	// NotLinearizable: no order of the operations explains the replies.
	NotLinearizable = "not linearizable"
	// Lost: an acknowledged write is gone.
	Lost = "lost"
	// Stale: an acknowledged write was missing for a time.
	Stale = "stale"
	// WrongBytes: a complete reply had wrong content.
	WrongBytes = "wrong bytes"
	// Dangling: a visible manifest has unreadable blobs.
	Dangling = "dangling"
	// Torn: only a part of an atomic operation was done.
	Torn = "torn"
	// Refused: a valid request was refused, although enough nodes were up.
	Refused = "refused"
	// Forbidden: something was done that the policy rules out.
	Forbidden = "forbidden"
	// TooLittle: what the run should test did not happen.
	TooLittle = "too little was done"
)

// Node is a node as clients see it.
type Node struct {
	Name string
	// URL is that of its registry port, without a final slash.
	URL string
	// Floating is true for a floating address, which stands for whichever node holds it.
	Floating bool
}

// Env is the environment of a workload.
type Env struct {
	Client  *registry.Client
	History *history.Log
	Seed    uint64
	// Nodes returns all nodes of the cluster, running or not.
	Nodes func() []Node
	// Ready returns the nodes to which a balancer would send clients.
	Ready func() []Node
	// Dir is a folder for results, or empty.
	Dir string
	// Log prints a message.
	Log func(format string, args ...any)
	// Operate runs a command of atoll on a node's machine.
	Operate func(ctx context.Context, on Node, args ...string) error

	// Turn, unless nil, is held during each step of a client, and by many at once. Whoever denies it keeps all clients waiting.
	Turn sync.Locker
}

// takeTurn waits until clients may work. The caller calls done after its step.
func (e *Env) takeTurn() (done func()) {
	if e.Turn == nil {
		return func() {}
	}
	e.Turn.Lock()
	return e.Turn.Unlock
}

// Rand returns a client's random numbers, which depend on the seed only.
func (e *Env) Rand(workload string, client int) *rand.Rand {
	sum := uint64(14695981039346656037) // FNV-1a
	for _, b := range []byte(workload) {
		sum = (sum ^ uint64(b)) * 1099511628211
	}
	return rand.New(rand.NewPCG(e.Seed, sum+uint64(client)))
}

// Session is a client of a workload, for one goroutine.
type Session struct {
	*Env
	Workload string
	Client   int
	Rand     *rand.Rand
	// Balanced sends each request to some ready node, as a balancer does. Otherwise all requests of a step go to one node, up
	// or down, which this index selects from Nodes.
	Balanced bool
	Faithful int
}

// Choose returns the node for the next request.
func (s *Session) Choose() Node {
	all := s.Nodes()
	if !s.Balanced {
		return all[s.Faithful%len(all)]
	}
	if ready := s.Ready(); len(ready) > 0 {
		all = ready
	}
	return all[s.Rand.IntN(len(all))]
}

// Do sends a request to the node that Choose returns. If a balanced client can't connect, it tries another node, as balancers
// do. Do sets op's node, times, status and error, but not its outcome, and does not record it.
func (s *Session) Do(ctx context.Context, op *history.Op, method, path string, body []byte, header ...string) (*registry.Reply, error) {
	op.Workload, op.Client, op.Balanced = s.Workload, s.Client, s.Balanced
	op.Call = s.History.Now()
	defer func() { op.Return = s.History.Now() }()
	for try := 0; ; try++ {
		node := s.Choose()
		op.Node = node.Name
		reply, err := s.Env.Client.Do(ctx, method, node.URL+path, body, header...)
		if err != nil && registry.NotSent(err) && s.Balanced && try < len(s.Nodes()) && ctx.Err() == nil {
			continue
		}
		op.Unready = s.Ready != nil && !slices.Contains(s.Ready(), node)
		op.Status, op.Error = 0, ""
		if reply != nil {
			op.Status = reply.Status
		}
		if err != nil {
			op.Error = err.Error()
		} else if reply.Status >= 400 {
			op.Error = string(reply.Body[:min(len(reply.Body), 300)])
		}
		return reply, err
	}
}

// Pause waits between 0.5 and 1.5 times d. It returns false if ctx has ended.
func (s *Session) Pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d/2 + time.Duration(s.Rand.Int64N(int64(d))))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return ctx.Err() == nil
	}
}

// drive runs clients concurrently until ctx ends. Each repeats step, with pauses. Every second client is balanced; the others use
// one node per step. The context of steps outlives ctx, so that they finish. drive returns the first error of a step.
func drive(ctx context.Context, env *Env, workload string, clients int, pause time.Duration, step func(ctx context.Context, s *Session) error) error {
	var all sync.WaitGroup
	failed := make(chan error, clients)
	for client := range clients {
		s := &Session{Env: env, Workload: workload, Client: client, Rand: env.Rand(workload, client), Balanced: client%2 == 1}
		all.Go(func() {
			for s.Pause(ctx, pause) {
				done := env.takeTurn()
				s.Faithful = s.Rand.IntN(len(env.Nodes()))
				err := step(context.WithoutCancel(ctx), s)
				if done(); err != nil {
					failed <- fmt.Errorf("%s, client %d: %w", workload, s.Client, err)
					return
				}
			}
		})
	}
	all.Wait()
	select {
	case err := <-failed:
		return err
	default:
		return nil
	}
}

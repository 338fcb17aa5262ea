package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/registry"
)

// statusInterval is the pause between two questions for a node's status.
const statusInterval = 2 * time.Second

// statement is what a node's status has said at some time.
type statement struct {
	at       time.Duration
	Health   string
	Works    struct{ Tags, Pushes bool }
	Blobs    struct{ Degraded, Lost int }
	Problems []string
}

// watchStatus keeps asking all data nodes for their status. stop returns their statements by node.
func (r *run) watchStatus(ctx context.Context, c *cluster.Cluster) (stop func() map[string][]statement, err error) {
	links, err := os.MkdirTemp("", "jepsen") // The path of a socket may have about 100 bytes.
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var mu sync.Mutex
	var watching sync.WaitGroup
	byNode := map[string][]statement{}
	stop = func() map[string][]statement {
		cancel()
		watching.Wait()
		_ = os.RemoveAll(links) // It is a temporary folder.
		return byNode
	}
	for _, n := range append(c.DataNodes(), c.Spares()...) {
		socket := filepath.Join(links, n.Name)
		if err := os.Symlink(filepath.Join(n.Folders[0], "admin.sock"), socket); err != nil {
			stop()
			return nil, err
		}
		watching.Go(func() {
			said := r.statementsAt(ctx, socket)
			mu.Lock()
			defer mu.Unlock()
			byNode[n.Name] = said
		})
	}
	return stop, nil
}

// statementsAt returns the answers at a socket once ctx ends. Running 'atoll status' so often would take much of the machine.
func (r *run) statementsAt(ctx context.Context, socket string) (said []statement) {
	client := registry.New(func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}).Newcomer()
	for ctx.Err() == nil {
		reply, err := client.Do(ctx, http.MethodGet, "http://node/api/v1/status", nil)
		s := statement{at: r.history.Now()}
		if err == nil && reply.Status == http.StatusOK && json.Unmarshal(reply.Body, &s) == nil {
			said = append(said, s)
		}
		wait(ctx, statusInterval)
	}
	return said
}

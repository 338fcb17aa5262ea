package balancer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// probeInterval is the time between two probes of one node.
	probeInterval = 500 * time.Millisecond
	// probeTimeout is the time for a node to answer.
	probeTimeout = 2 * time.Second
	// maxProbeBody bounds the part of an answer that is read.
	maxProbeBody = 64 << 10
)

// Readiness is what a node can serve.
type Readiness int32

const (
	// Down: the node does not answer.
	Down Readiness = iota
	// Alive: it answers, but serves no clients.
	Alive
	// ReadOnly: it serves pulls only.
	ReadOnly
	// Ready: it serves pulls and pushes.
	Ready
)

// String describes it.
func (r Readiness) String() string {
	return [...]string{"does not answer", "not ready", "ready for pulls only", "ready"}[r]
}

// Target is one node as the balancer sees it.
type Target struct {
	// Address is HOST:PORT of the registry port.
	Address string
	// Operations is the base URL of the operations port.
	Operations string
	level      atomic.Int32
}

// Get returns the readiness at the last probe.
func (t *Target) Get() Readiness { return Readiness(t.level.Load()) }

// Set overrides it until the next probe.
func (t *Target) Set(r Readiness) { t.level.Store(int32(r)) }

// ProbeAll updates the readiness of all targets until ctx ends.
func ProbeAll(ctx context.Context, targets []*Target) {
	client := &http.Client{
		Transport: &http.Transport{MaxIdleConnsPerHost: 1, DisableCompression: true},
		Timeout:   probeTimeout,
	}
	defer client.CloseIdleConnections()
	var running sync.WaitGroup
	for _, t := range targets {
		running.Go(func() {
			for {
				t.Set(probe(ctx, client, t.Operations))
				if loop.Sleep(ctx, probeInterval) != nil {
					return
				}
			}
		})
	}
	running.Wait()
}

// probe asks a node for its readiness.
func probe(ctx context.Context, client *http.Client, operations string) Readiness {
	status, err := get(ctx, client, operations+"/readyz")
	if err != nil {
		return Down
	}
	if status == http.StatusOK {
		return Ready
	}
	if status, err := get(ctx, client, operations+"/readyz/read"); err == nil && status == http.StatusOK {
		return ReadOnly
	}
	return Alive
}

func get(ctx context.Context, client *http.Client, url string) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, fmt.Errorf("probe %s: %w", url, err)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, fmt.Errorf("probe %s: %w", url, err)
	}
	defer response.Body.Close()
	// Read to the end, so that the connection can be reused.
	if _, err := io.Copy(io.Discard, io.LimitReader(response.Body, maxProbeBody)); err != nil {
		return 0, fmt.Errorf("probe %s: %w", url, err)
	}
	return response.StatusCode, nil
}

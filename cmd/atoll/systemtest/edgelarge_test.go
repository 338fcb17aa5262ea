package systemtest

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

const maxEdgeMiB = 100

// budgetedEdge is the process of an edge, with a running pull through it.
type budgetedEdge struct {
	*os.Process
	pull *download
	// peakBytes is the most that its folder has had.
	peakBytes atomic.Int64
}

func startBudgetedEdge(m *modelClient, tokenFile string, budget int64, layer *weights) *budgetedEdge {
	t, data, address := m.t, m.t.TempDir(), fmt.Sprint("127.0.0.1:", proctest.FreePort(m.t))
	e := &budgetedEdge{Process: startUntilTheEnd(t, nil, program(t, "atoll"), "edge", "serve", "--join", strings.Join(m.urls[:3], ","),
		"--ca-file", filepath.Join(m.dir, "registry", "trust", "ca.crt"), "--token-file", tokenFile, "--name", filepath.Base(data),
		"--data", data, "--max-size", fmt.Sprint(budget), "--listen", address, "--peer-listen=127.0.0.1:0")}
	proctest.Eventually(t, proctest.ReadyTimeout, "the edge is ready", func() bool { return proctest.HTTPStatus(t, "http://"+address+"/readyz") == http.StatusOK })
	go func() {
		for tick := time.Tick(200 * time.Millisecond); t.Context().Err() == nil; <-tick {
			e.peakBytes.Store(max(e.peakBytes.Load(), bytesBelow(data)))
		}
	}()
	m.urls = append(m.urls, "http://"+address)
	var err error
	e.pull, err = m.download(len(m.urls)-1, layer, 0, layer.size)
	must(t, err)
	t.Cleanup(func() { e.pull.Close() })
	return e
}

// bytesBelow skips what it can't read, since files come and go.
func bytesBelow(dir string) (sum int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			sum += info.Size()
		}
		return nil
	})
	return sum
}

// A layer of four times their disk budget passes through four edges. After a third of it, the first edge and a node are killed, and
// the second edge is frozen.
func TestEdgesPassALargeLayer(t *testing.T) {
	besideOthers(t)
	layer := newWeights(max(*layerGB*1_000_000_000, 200_000_000))
	c, budget := startDev(t, t.TempDir(), "--auth", "--set=cache-bytes=0"), layer.size/4
	c.waitHealthy()
	m, tokenFile := newModelClient(c), filepath.Join(t.TempDir(), "token")
	m.pushInOneRequest(layer)(0, layer.size)
	writeBelow(t, tokenFile, []byte(command(t, program(t, "atoll"), "edge", "token", "--group=gpu", "--data", c.dir)))
	m.logIn()
	var edges []*budgetedEdge
	for range 4 {
		edges = append(edges, startBudgetedEdge(m, tokenFile, budget, layer))
	}
	readTo := func(edges []*budgetedEdge, offset int64) {
		var all errgroup.Group
		for _, e := range edges {
			all.Go(func() error { return e.pull.readTo(offset) })
		}
		must(t, all.Wait())
	}
	readTo(edges, layer.size/3)
	signalEdge(t, edges[0].Pid, syscall.SIGKILL)
	signalEdge(t, edges[1].Pid, syscall.SIGSTOP)
	c.kill("n3")
	readTo(edges[2:], layer.size)
	t.Log("\n", command(t, program(t, "atoll"), "edge", "list", "--data", c.dir))

	for _, e := range edges[1:] {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", e.Pid))
		must(t, err)
		var kib int
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(peak, &kib)
		must(t, err)
		busy, _ := costOfProcess(t, e.Pid)
		share := float64(e.peakBytes.Load()) / float64(budget)
		t.Logf("an edge has served %d MB in %s of processor time, with up to %d MiB resident and %.4f of its disk budget", e.pull.position/1e6, busy, kib>>10, share)
		if kib>>10 >= maxEdgeMiB || share < 0.5 || share > 1.001 {
			t.Errorf("want less than %d MiB, and a cache that is used but keeps to its budget", maxEdgeMiB)
		}
	}
}

package systemtest

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

var idleEdges = flag.Int("idle-edges", 0, "have TestIdleEdges measure what so many edges cost one node")

// idleEdge speaks version 1 of the edges' protocol by itself, which costs far less than an edge. It has a connection of its own.
type idleEdge struct {
	client        *http.Client
	registry      string
	Pass, Version string
}

func (e *idleEdge) call(ctx context.Context, path string, message map[string]any) error {
	content, _ := json.Marshal(message)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, e.registry+"/edge/v1/"+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	r.Header.Set("Atoll-Edge", e.Pass)
	answer, err := e.client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return errors.New(path + ": " + answer.Status)
	}
	return json.NewDecoder(answer.Body).Decode(e)
}

func (e *idleEdge) report(ctx context.Context) error {
	return e.call(ctx, "report", map[string]any{
		"orders": e.Version, "zone": "site1/rack7", "platform": "linux/amd64", "release": "0.7.0", "warm": []string{"0123456789ab", "ba9876543210"},
		"usage": map[string]int{"blobs": 200, "bytes": 1 << 30, "limit": 1 << 30, "served": 1 << 30, "from_cluster": 1 << 20, "from_neighbours": 1 << 30},
	})
}

// costOfProcess returns a process's time on the processors, and its resident memory.
func costOfProcess(t *testing.T, pid int) (busy time.Duration, mebibytes int) {
	t.Helper()
	stat := filetest.Read(t, fmt.Sprintf("/proc/%d/stat", pid))
	var user, system, pages int
	fields := strings.Fields(stat)
	if _, err := fmt.Sscan(fields[13]+" "+fields[14]+" "+fields[23], &user, &system, &pages); err != nil {
		t.Fatal(err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond, pages * os.Getpagesize() >> 20
}

// Edges write nothing to Raft, a change reaches them at once, and those that vanish are listed as away.
func TestIdleEdges(t *testing.T) {
	besideOthers(t)
	const hold = 50 * time.Second
	count, atoll := max(*idleEdges, 100), program(t, "atoll")
	c := startDev(t, t.TempDir(), "--nodes=1", "--auth")
	only, data, roots := c.file().Nodes[0], "--data="+c.dir, x509.NewCertPool()
	authority, readErr := os.ReadFile(filepath.Join(c.dir, "registry", "trust", "ca.crt"))
	roots.AppendCertsFromPEM(authority)
	_, key, keyErr := ed25519.GenerateKey(nil)
	signed, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err = errors.Join(readErr, keyErr, err); err != nil {
		t.Fatal(err)
	}
	token := command(t, atoll, "edge", "token", "--group=gpu", data)
	before := c.status().Nodes[0].AppliedIndex

	running, vanish := context.WithCancel(t.Context())
	all, ctx := errgroup.WithContext(running)
	defer func() { vanish(); _ = all.Wait() }()
	var ordered atomic.Int64
	pace := time.NewTicker(hold / time.Duration(max(count, 5000))) // Reports that come in bursts would be cheaper.
	defer pace.Stop()
	for i := range count {
		<-pace.C
		e := &idleEdge{client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}, registry: "https://" + withoutScheme(only.Registry)}
		if err := e.call(ctx, "enroll", map[string]any{"token": token, "name": fmt.Sprint("host", i), "request": signed}); err != nil {
			t.Fatal(err)
		}
		all.Go(func() (err error) {
			for err == nil {
				old := e.Version
				if err = e.report(ctx); e.Version != old {
					ordered.Add(1)
				}
			}
			return err
		})
	}
	allAre := func(state string) {
		t.Helper()
		proctest.Eventually(t, 3*hold, "all edges are "+state, func() bool { return strings.Count(command(t, atoll, "edge", "list", data), state) == count })
	}
	allAre("online")
	if *idleEdges > 0 {
		began := time.Now()
		first, _ := costOfProcess(t, only.PID)
		time.Sleep(hold) // This is the time that is measured.
		last, memory := costOfProcess(t, only.PID)
		share := (last - first).Seconds() / time.Since(began).Seconds()
		if t.Logf("with %d idle edges, the node takes %.1f%% of a core and %d MiB", count, 100*share, memory); share >= 0.1 {
			t.Error("that is a tenth of a core, or more")
		}
	}
	written := c.status().Nodes[0].AppliedIndex - before
	if t.Logf("the log has grown by %d entries", written); written > 20 { // A young cluster writes a few by itself.
		t.Error("edges write to Raft")
	}
	command(t, atoll, "edge", "group", "set", "gpu", "--open=app", data)
	proctest.Eventually(t, hold/2, "all edges have new orders", func() bool { return ordered.Load() == 2*int64(count) })
	allAre("online")
	if vanish(); !errors.Is(all.Wait(), context.Canceled) {
		t.Error(all.Wait())
	}
	allAre("away")
}

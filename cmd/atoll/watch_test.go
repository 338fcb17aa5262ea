package main

import (
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

// collector takes traces by OTLP.
type collector struct {
	refuses atomic.Bool
	spans   sync.Map // by id, with their nodes in their names
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var traces otlp.TracesData
	body, err := io.ReadAll(r.Body)
	if err != nil || c.refuses.Load() || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, &traces) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	for _, of := range traces.ResourceSpans {
		for _, span := range of.ScopeSpans[0].Spans {
			for _, attribute := range of.Resource.Attributes {
				if attribute.Key == "atoll.node" {
					span.Name += "@" + attribute.Value.GetStringValue()
				}
			}
			c.spans.Store(string(span.SpanId), span)
		}
	}
}

// paths returns each span behind its trace and its ancestors.
func (c *collector) paths() (paths []string) {
	for _, found := range c.spans.Range {
		trace, path := hex.EncodeToString(found.(*otlp.Span).TraceId), ""
		for ok := true; ok; found, ok = c.spans.Load(string(found.(*otlp.Span).ParentSpanId)) {
			path = " > " + found.(*otlp.Span).Name + path
		}
		paths = append(paths, trace+path)
	}
	return paths
}

// Three nodes with the same settings for traces and backups.
func TestWatchedCluster(t *testing.T) {
	traces, to := &collector{}, filepath.Join(t.TempDir(), "backups")
	server := httptest.NewServer(traces)
	t.Cleanup(server.Close)
	s := startSite(t, 3, func(cfg *settings.Config) {
		cfg.Tracing.Endpoint, cfg.CacheBytes, cfg.Auth.EverybodyOperates = server.URL, 1<<30, true
		cfg.Backup.To, cfg.Backup.At = to, time.Now().UTC().Add(12*time.Hour).Format("15:04")
	})
	says := func(text string, read func() string) {
		t.Helper()
		s.Eventually(nodetest.FormTimeout, text, func() error {
			if got := read(); !regexp.MustCompile(text).MatchString(got) {
				return fmt.Errorf("%s", got)
			}
			return nil
		})
	}
	status := func() string { return s.atoll("status") }
	spans := func() string { return strings.Join(traces.paths(), "\n") }
	says("backups to "+to+" fail on n1, n2, n3: folder "+to+" does not exist", status)

	n3, log := s.Members[2], &filetest.Log{}
	n3.Stop()
	n3.Log = log
	n3.Tune = func(cfg *blobstore.Config) { cfg.LocalBlob = nil } // The first pull must read shards, even at a home.
	n3.Start()
	n3.WaitReady()
	const trace = "4bf92f3577b34da6a3ce929d0e0e4736"
	parent := []string{"Traceparent", "00-" + trace + "-00f067aa0ba902b7-01"}
	s.Eventually(nodetest.FormTimeout, "n3 sees three voters", func() error {
		seen, err := n3.Status()
		if err == nil &&
			slices.ContainsFunc(seen.Nodes, func(n cluster.NodeStatus) bool {
				return !n.Voter ||
					n.LastContactMS < 0
			}) {
			err = fmt.Errorf("%+v", seen.Nodes)
		}
		return err
	})
	blob := nodetest.Bytes(1, 2<<20)
	digest := nodetest.Digest(blob)
	s.http(http.StatusCreated, http.MethodPost, "/v2/app/blobs/uploads/?digest="+digest, string(blob), parent...)
	s.http(http.StatusOK, http.MethodGet, "/v2/app/blobs/"+digest, "", parent...)
	s.http(http.StatusBadRequest, http.MethodGet, "/v2/%ff/tags/list", "", "Traceparent", "nonsense")
	says(trace+" > POST uploads@n3 > write shard@n3 > write shard@n", spans)
	s.push("app", "zero") // by all nodes, of which two don't lead
	says("> propose@n. > atoll.v1.Consensus/Propose@n. > atoll.v1.Consensus/Propose@n", spans)
	says(trace+" > GET blob@n3 > read shard@n3 > read shard@n", spans)
	says("@n3 > read index@n3", spans)
	says(" > GET tags@n3", spans)
	for line := range strings.Lines(spans()) {
		// A status asks the nodes anew.
		if strings.Contains(line, "Heartbeat") && !strings.Contains(line, " > GET api@") {
			t.Errorf("a regular heartbeat is traced: %s", line)
		}
	}
	s.has("log", log.String(), `"trace_id":"`+trace)

	traces.refuses.Store(true)
	s.push("app", "one")
	says("this node's traces are lost", status)

	if err := os.Mkdir(to, 0o700); err != nil {
		t.Fatal(err)
	}
	says("1 kept in "+to+" on n1, n2, n3; next", status)
	s.atoll("status", "!backups to", "is on the file system of the data")
	s.has("page", s.http(http.StatusOK, http.MethodGet, "/ui/cluster", ""), to, "on schedule")
	if out, err := runCommand(t, "backup", "list", "--from", to); err != nil || strings.Count(out, ".atoll") != 1 || !strings.Contains(out, "good, current") {
		t.Errorf("the folder has %s, %v", out, err)
	}

	// A bug report without a quorum.
	s.Members[1].Crash()
	n3.Crash()
	says("unreachable", status)
	report := debugArchive(t, "--data", s.Members[0].Config.Home())
	s.has("status", report["node/status.json"], "unreachable")
	s.has("metrics", report["node/metrics.txt"], "atoll_backup_kept 1", "atoll_backup_overdue 0", "atoll_backup_failing 0", `!spans_total{result="failed"} 0`)
}

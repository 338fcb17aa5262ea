package systemtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// noise is something that many jobs of a careless team do over and over.
type noise struct {
	name string
	jobs int
	do   func(ctx context.Context, job int) error
	// told is a part of an outcome that shows that the noise has its effect, and status what operators then read, if anything.
	told, status string
}

// retryPause is how long a job waits after a failure. After a success it goes on at once.
const retryPause = time.Second

// noisesOf takes the robots of two projects. In a single one, the limit that one noise meets would silence the others.
func noisesOf(build, scratch *team, large oneBlobImage, allNodes []string) []noise {
	invalid := []byte(`{"description":"` + strings.Repeat("a", 800_000) + `","readme":[` + strings.Repeat("{},", 9000) + "{}]}")
	farAway := build.withSmallWindow()
	farAway.nodes = allNodes // Redirects would spread these pulls anyway.
	return []noise{
		{"slow uploads", 300, func(ctx context.Context, _ int) error {
			_, err := build.send(ctx, "POST", "/v2/build/app/blobs/uploads/?digest="+large.blobDigest, io.LimitReader(slowLink{ctx}, 128<<10), io.Discard)
			return err
		}, "ask an operator to raise limits.uploads", "256 uploads at once; robot:build+bot in project build had 25"},
		{"failed logins", 30, func(ctx context.Context, job int) error {
			stale := &team{name: fmt.Sprint("job", job), secret: rand.Text(), client: scratch.client,
				nodes: scratch.nodes}
			return stale.do(ctx, "GET", "/v2/", nil)
		}, "the limit is fixed at 10 a minute", ""},
		{"slow pulls", 3 * 1100, func(ctx context.Context, _ int) error {
			_, err := farAway.send(ctx, "GET", "/v2/build/app/blobs/"+large.blobDigest, nil, slowLink{ctx})
			return err
		}, "ask an operator to raise limits.pulls", "1024 pulls at once; "},
		{"unfinished uploads", 4, func(ctx context.Context, _ int) error {
			location, err := scratch.send(ctx, "POST", "/v2/scratch/app/blobs/uploads/", nil, io.Discard)
			if err != nil {
				return err
			}
			return scratch.do(ctx, "PATCH", location, large.blob[:4<<20])
		}, "ask an operator to raise the quota", "unfinished uploads to scratch/** have reached"},
		{"a loop of tags", 30, func(ctx context.Context, _ int) error {
			var tags string
			for range 64 {
				tags += "&tag=" + rand.Text()
			}
			return scratch.do(ctx, "PUT", "/v2/scratch/app/manifests/"+large.digest()+"?"+tags[1:], large.manifest)
		}, "ask an operator to raise the setting projects.max-changes", "project scratch makes more than 6000 changes a minute"},
		{"searches", 30, func(ctx context.Context, _ int) error {
			return scratch.do(ctx, "GET", "/api/v1/search?project=scratch&text=nowhere", nil)
		}, "<nil>", ""},
		{"invalid requests", 6, func(ctx context.Context, _ int) error {
			return scratch.do(ctx, "PATCH", "/api/v1/repository?repository=scratch/app", invalid)
		}, `"status":422`, ""},
	}
}

// makeNoise returns once each noise has its effect. They go on until the test ends.
func makeNoise(t *testing.T, noises []noise) {
	t.Helper()
	var jobs sync.WaitGroup
	t.Cleanup(jobs.Wait)
	for _, n := range noises {
		var told atomic.Bool
		var last atomic.Value
		for job := range n.jobs {
			jobs.Go(func() {
				for pause := time.Duration(job) * 2 * time.Millisecond; loop.Sleep(t.Context(), pause) == nil; {
					err := n.do(t.Context(), job)
					last.Store(fmt.Sprint(err))
					told.CompareAndSwap(false, strings.Contains(fmt.Sprint(err), n.told))
					if pause = 0; err != nil {
						pause = retryPause
					}
				}
			})
		}
		waittest.ForNil(t, 2*time.Minute, n.name+" are told: "+n.told, func() error {
			if told.Load() {
				return nil
			}
			return fmt.Errorf("the last outcome is %.400v", last.Load())
		})
	}
}

// withSmallWindow keeps the kernel from taking megabytes of a download that nobody reads.
func (m *team) withSmallWindow() *team {
	transport := m.client.Transport.(*http.Transport).Clone()
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return conn, conn.(*net.TCPConn).SetReadBuffer(16 << 10)
	}
	return &team{name: m.name, secret: m.secret, nodes: m.nodes, client: &http.Client{Transport: transport}}
}

// slowLink yields and takes 4 KiB a second.
type slowLink struct{ ctx context.Context }

func (l slowLink) Read(p []byte) (int, error) { return l.Write(p[:min(len(p), 16<<10)]) }

func (l slowLink) Write(p []byte) (int, error) {
	return len(p), loop.Sleep(l.ctx, time.Duration(len(p))*time.Second/(4<<10))
}

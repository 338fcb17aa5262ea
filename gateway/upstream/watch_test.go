package upstream

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/proto"
)

const day = 24 * time.Hour

func (c *fixture) change(edit func(*proto.Upstream)) {
	upstream := pb.CloneOf(c.Store.LocalUpstream("hub"))
	edit(upstream)
	c.must(c.Store.PutUpstream(c.Context(), upstream))
}

// fill caches the manifests of the tags t0, t1, ... in the repositories r0, r1, ..., and returns the digest of the last.
func (c *fixture) fill(repositories, tags int) (last string) {
	for r := range repositories {
		for t := range tags {
			repository, tag := fmt.Sprint("r", r), fmt.Sprint("t", t)
			last = c.hub.Image(repository, tag, []byte(repository+tag)).Digest.String()
			_, _, err := c.Manifest(c.Context(), "hub/"+repository, tag)
			c.must(err)
		}
	}
	return last
}

// watchFor runs the watch for a time, and returns how many requests match a pattern meanwhile.
func (c *fixture) watchFor(d time.Duration, pattern string) int {
	before := c.hub.Count(pattern)
	defer loop.Start(c.Context(), c.Watch)()
	c.pass(d)
	return c.hub.Count(pattern) - before
}

func (c *fixture) isWithdrawn(repository, digest string) bool {
	withdrawn, err := c.Store.LocalIsWithdrawn(repository, digest)
	c.must(err)
	return withdrawn
}

func (c *fixture) notes() string {
	_, notes := c.Problems(c.Context())
	return strings.Join(notes, "\n")
}

func oneRequestASecond() registrytest.Fault {
	var mu sync.Mutex
	var last time.Time
	return func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(last) < time.Second {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		last = time.Now()
		next(w, q)
	}
}

func TestWatch(t *testing.T) {
	runCache(t, "clients are served beside it, and it reaches every tag", func(c *fixture) {
		bad := c.fill(3, 20)
		c.change(func(u *proto.Upstream) { u.MinAge = &proto.MinAge{Ms: 10_000, Report: true} })
		c.hub.Delete("r2", "t19")
		c.hub.Delete("r2", bad)
		c.hub.On("", oneRequestASecond())
		defer loop.Start(c.Context(), c.Watch)()
		for i := range 40 {
			tag := fmt.Sprint("v", i)
			c.hub.Image("new", tag, []byte(tag))
			_, _, err := c.Manifest(c.Context(), "hub/new", tag)
			c.must(err)
			c.pass(time.Duration(i) * 1700 * time.Millisecond)
		}
		if !c.isWithdrawn("hub/r2", bad) {
			c.Error("the withdrawal was not noticed")
		}
	})
	runCache(t, "its 429 refuses no client, and is in the status", func(c *fixture) {
		c.fill(1, 2)
		mend := c.hub.On("", registrytest.Times(1, registrytest.Status(429, "Retry-After", "600")))
		defer mend()
		defer loop.Start(c.Context(), c.Watch)()
		c.pass(2 * time.Minute)
		c.fill(2, 1)
		requests := c.hub.Count("")
		c.pass(8 * time.Minute)
		if notes := c.notes(); c.hub.Count("") != requests || !strings.Contains(notes, "since") || !strings.Contains(notes, "429") {
			c.Errorf("%d requests during the pause, and the notes %q", c.hub.Count("")-requests, notes)
		}
		c.pass(2 * time.Minute)
		if notes := c.notes(); notes != "" {
			c.Errorf("after the pause: %s", notes)
		}
	})
	runCache(t, "it goes on where it stopped", func(c *fixture) {
		c.fill(1, 3)
		c.hub.On("/t1$", registrytest.Status(503))
		if looks := c.watchFor(150*time.Second, "/t2$"); looks != 1 {
			c.Errorf("%d looks at the tag behind one that fails, want 1", looks)
		}
	})
	runCache(t, "a refused login ends the round", func(c *fixture) {
		c.fill(10, 3)
		c.change(func(u *proto.Upstream) { u.User, u.Password = "ann", "expired" })
		c.hub.On("", registrytest.Status(401, "Www-Authenticate", `Basic realm="hub"`))
		if requests := c.watchFor(90*time.Second, ""); requests > 4 {
			c.Errorf("%d requests for 10 repositories", requests)
		}
	})
	runCache(t, "it can be turned off", func(c *fixture) {
		c.fill(1, 1)
		c.change(func(u *proto.Upstream) { u.NoWatch = true })
		if requests := c.watchFor(5*time.Minute, ""); requests != 0 {
			c.Errorf("%d requests", requests)
		}
	})
	runCache(t, "a repository with only a waiting image", func(c *fixture) {
		c.change(func(u *proto.Upstream) { u.MinAge = &proto.MinAge{Ms: day.Milliseconds()} })
		bad := c.hub.Image("app", "v1", []byte("bad")).Digest.String()
		if _, _, err := c.Manifest(c.Context(), app, "v1"); err == nil {
			c.Fatal("it does not wait")
		}
		c.hub.Delete("app", "v1")
		c.watchFor(2*time.Minute, "")
		if !c.isWithdrawn(app, bad) {
			c.Error("the withdrawal was not noticed")
		}
	})
	runCache(t, "only what was pulled in the last week or runs", func(c *fixture) {
		last := c.fill(2, 2)
		c.pass(8 * day)
		c.Store.CountPull("ann", "hub/r1", "t1", last)
		c.must(c.Store.FlushPulls(c.Context()))
		running := []*proto.RunningImage{{Repository: "hub/r0", Reference: "t1", Reporter: "prod"}}
		_, _, err := c.Store.ReportRunning(c.Context(), nil, &proto.Reporter{Name: "prod"}, running)
		c.must(err)
		idle := c.hub.Count("/t0$")
		if looks := c.watchFor(90*time.Second, "/t1$"); looks != 2 || c.hub.Count("/t0$") != idle {
			c.Errorf("%d looks at the two tags in use, and %d at the others", looks, c.hub.Count("/t0$")-idle)
		}
	})
}

func TestWithdrawalAmong2000TagsIsNoticedWithinADay(t *testing.T) {
	needtest.Slow(t, "caches 2,000 tags")
	runCache(t, "one request a second", func(c *fixture) {
		bad := c.fill(100, 20)
		c.hub.On("", oneRequestASecond())
		before, looks := c.hub.Count(""), c.hub.Count("/r99/manifests/t19")
		began := time.Now()
		defer loop.Start(c.Context(), c.Watch)()
		for c.hub.Count("/r99/manifests/t19") == looks { // The worst time for it is just after a look.
			c.pass(10 * time.Minute)
		}
		c.hub.Delete("r99", "t19")
		c.hub.Delete("r99", bad)
		deleted := time.Now()
		var firstDay int
		var noticed time.Duration
		for time.Since(deleted) < day {
			c.pass(10 * time.Minute)
			if firstDay == 0 && time.Since(began) >= day {
				firstDay = c.hub.Count("") - before
			}
			if noticed == 0 && c.isWithdrawn("hub/r99", bad) {
				noticed = time.Since(deleted)
			}
		}
		c.Logf("noticed after %s, with %d requests on the first day", noticed, firstDay)
		if noticed == 0 || firstDay > 5000 {
			c.Error("want that within a day, and 5000 requests at most")
		}
	})
}

func TestLimitBoundsAllBlobsTogether(t *testing.T) {
	runCache(t, "two layers", func(c *fixture) {
		c.change(func(u *proto.Upstream) { u.BytesPerSecond = 100 << 10 })
		began := time.Now()
		var pulls sync.WaitGroup
		for _, tag := range []string{"a", "b"} {
			c.hub.Image("app", tag, []byte(strings.Repeat(tag, 1000<<10)))
			pulls.Go(func() {
				if err := c.FetchImage(c.Context(), app, tag); err != nil {
					c.Error(err)
				}
			})
		}
		pulls.Wait()
		if took := time.Since(began); took < 19*time.Second || took > 22*time.Second {
			c.Errorf("2000 KiB took %s at 100 KiB a second", took)
		}
	})
}

func TestNewLimitHoldsForRunningDownloads(t *testing.T) {
	runCache(t, "a limit is lifted", func(c *fixture) {
		c.change(func(u *proto.Upstream) { u.BytesPerSecond = 10 << 10 })
		layer := []byte(strings.Repeat("a", 1000<<10))
		c.hub.Image("app", "a", layer)
		began := time.Now()
		body, err := c.OpenBlob(c.Context(), app, digest.FromBytes(layer).String())
		if err != nil {
			c.Fatal(err)
		}
		defer body.Close()
		_, slowErr := io.CopyN(io.Discard, body, 132<<10)
		c.change(func(u *proto.Upstream) { u.BytesPerSecond = 0 })
		_, sourceErr := c.sourceOf(app) // as any request does
		_, err = io.Copy(io.Discard, body)
		if took := time.Since(began); errors.Join(slowErr, sourceErr, err) != nil || took < 9*time.Second || took > 15*time.Second {
			c.Errorf("the download took %s: %v", took, errors.Join(slowErr, sourceErr, err))
		}
	})
}

package systemtest

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
)

var webhookTime = flag.Duration("webhook-time", 0, "how long tests of webhooks push, instead of some seconds; they then check times and memory, too")

const pushesPerSecond = 20

// putTag points a tag at an index of its own.
func putTag(client *http.Client, host, repository string, tag int) error {
	const indexType = "application/vnd.oci.image.index.v1+json"
	index := fmt.Sprintf(`{"schemaVersion":2,"mediaType":%q,"manifests":[],"annotations":{"n":"%d"}}`, indexType, tag)
	r, err := http.NewRequest(http.MethodPut, fmt.Sprintf("http://%s/v2/%s/manifests/%d", host, repository, tag), strings.NewReader(index))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", indexType)
	response, err := client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		return fmt.Errorf("put tag %d: %s", tag, response.Status)
	}
	return nil
}

// pushSteadily pushes the tags 1, 2, 3 and so on, each until it is acknowledged. It calls done after each, and returns how long
// they took.
func pushSteadily(ctx context.Context, host string, count int, done func(tag int)) (took []time.Duration) {
	client, pace := &http.Client{Timeout: proctest.ReadyTimeout}, time.Tick(time.Second/pushesPerSecond)
	for len(took) < count && ctx.Err() == nil {
		<-pace
		if began, tag := time.Now(), len(took)+1; putTag(client, host, fmt.Sprint("app", tag%4), tag) == nil {
			took = append(took, time.Since(began))
			done(tag)
		}
	}
	return took
}

// tagReceiver checks that the tags of pushSteadily arrive in order, and that repeated ones have the id that they had.
type tagReceiver struct {
	mu       sync.Mutex
	ids      []string
	delays   []time.Duration
	repeated int
	faults   []string
}

func (r *tagReceiver) ServeHTTP(_ http.ResponseWriter, request *http.Request) {
	var envelope struct {
		Events [1]struct {
			ID        string
			Timestamp time.Time
			Target    struct {
				Tag int `json:",string"`
			}
		}
	}
	if json.NewDecoder(request.Body).Decode(&envelope) != nil {
		panic(http.ErrAbortHandler) // its sender was killed
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch e := envelope.Events[0]; {
	case e.Target.Tag == len(r.ids)+1:
		r.ids, r.delays = append(r.ids, e.ID), append(r.delays, time.Since(e.Timestamp))
	case e.Target.Tag > 0 && e.Target.Tag <= len(r.ids) && r.ids[e.Target.Tag-1] == e.ID:
		r.repeated++
	default:
		r.faults = append(r.faults, fmt.Sprintf("%+v after tag %d", e, len(r.ids)))
	}
}

// await waits for so many tags.
func (r *tagReceiver) await(t *testing.T, count int) (delays []time.Duration, repeated int) {
	t.Helper()
	proctest.Eventually(t, proctest.CommandTimeout+*webhookTime, "all pushes have arrived", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.faults) > 0 {
			t.Fatalf("out of order, or with another id: %s", r.faults[0])
		}
		delays, repeated = r.delays, r.repeated
		return len(r.ids) == count
	})
	return delays, repeated
}

func pushCount(short time.Duration) int {
	return int(max(short, *webhookTime).Seconds()) * pushesPerSecond
}

// TestWebhookLosesNothing has a receiver that fails one request in five and is dead for a fifth of the time, while the leader is
// killed twice, and all nodes once.
func TestWebhookLosesNothing(t *testing.T) {
	besideOthers(t)
	c := startDev(t, filepath.Join(t.TempDir(), "data"))
	count, host := pushCount(6*time.Second), c.host("")
	var receiver tagReceiver
	var requests, pushed, cut, refused atomic.Int64
	tenths := func() int { return int(pushed.Load()) * 10 / count }
	c.addWebhook("ci", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case tenths()/2 == 1:
			cut.Add(1)
			panic(http.ErrAbortHandler)
		case requests.Add(1)%5 == 0:
			refused.Add(1)
			w.WriteHeader(http.StatusBadGateway)
		default:
			receiver.ServeHTTP(w, r)
		}
	}))
	due := make(chan struct{}) // Pushes wait for each fault, so that it strikes among them however slow restarts are.
	go pushSteadily(t.Context(), host, count, func(tag int) {
		if pushed.Store(int64(tag)); tag == count*3/10 || tag == count*6/10 || tag == count*8/10 {
			select {
			case due <- struct{}{}:
			case <-t.Context().Done():
			}
		}
	})
	awaitDue := func() {
		select {
		case <-due:
		case <-time.After(proctest.CommandTimeout + *webhookTime):
			t.Fatal("pushes don't go on")
		}
	}
	proctest.Eventually(t, proctest.CommandTimeout+*webhookTime, "the receiver has cut a connection", func() bool { return cut.Load() > 0 })
	for range 2 {
		awaitDue()
		leader := c.leader()
		c.kill(leader)
		c.restart(leader)
	}
	awaitDue()
	for _, n := range c.file().Nodes {
		c.kill(n.ID)
	}
	c.restartAll()
	_, repeated := receiver.await(t, count)
	t.Logf("%d pushes have arrived in order, %d twice", count, repeated)
	if refused.Load() == 0 {
		t.Error("the receiver has refused no event")
	}
}

func percentile(times []time.Duration, p int) time.Duration {
	return slices.Sorted(slices.Values(times))[len(times)*p/100]
}

// metric returns a node's value of a series.
func (c *devCluster) metric(id, series string) float64 {
	c.t.Helper()
	return metricAt(c.t, c.node(id).Operations, series)
}

// metricAt returns the value of a series at the operations port of a node or an edge.
func metricAt(t *testing.T, operations, series string) float64 {
	t.Helper()
	_, page := request(t, http.MethodGet, operations+"/metrics", nil)
	return requesttest.Metric(t, string(page), series)
}

// TestWebhookDeadEndpoint has an endpoint that never answers beside one that does. Pushes are compared with those to a second
// cluster, which has only the latter.
func TestWebhookDeadEndpoint(t *testing.T) {
	besideOthers(t)
	c, other := startDev(t, filepath.Join(t.TempDir(), "data"), "--nodes=1"), startDev(t, filepath.Join(t.TempDir(), "data"), "--nodes=1")
	var live, late tagReceiver
	var back atomic.Bool
	other.addWebhook("live", &tagReceiver{})
	c.addWebhook("live", &live)
	c.addWebhook("dead", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if back.Load() {
			late.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	count, otherHost, without := pushCount(time.Second), other.host("n1"), make(chan []time.Duration, 1)
	go func() { without <- pushSteadily(t.Context(), otherHost, count, func(int) {}) }()
	took, usual := percentile(pushSteadily(t.Context(), c.host("n1"), count, func(int) {}), 50), percentile(<-without, 50)
	delays, _ := live.await(t, count)
	const heapGoal = "go_memstats_next_gc_bytes"
	delay, heap, usualHeap := percentile(delays, 99), c.metric("n1", heapGoal)/(1<<20), other.metric("n1", heapGoal)/(1<<20)
	t.Logf("%d pushes: median %s, without the dead endpoint %s; heap %.1f MiB, without %.1f; 99 %% of the other's events came within %s", count, took, usual, heap, usualHeap, delay)
	if *webhookTime > 0 && (delay > time.Second || took > usual*5/4 || heap > usualHeap*1.5) {
		t.Error("the dead endpoint has cost too much")
	}
	if waiting := c.metric("n1", `atoll_webhook_waiting_events{webhook="dead"}`); int(waiting) < count {
		t.Errorf("%v of %d events wait", waiting, count)
	}
	back.Store(true)
	c.webhook("retry", "dead")
	late.await(t, count)
}

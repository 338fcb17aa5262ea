package nodetest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

// eventLine is what tests look at of the feed.
type eventLine struct {
	Cursor, Action, Tag, Code string
}

// feedClient opens the feed at an address, with the client's own words for a cursor.
type feedClient func(ctx context.Context, base, cursor string) (io.ReadCloser, error)

// byGo asks for JSON lines, on the member's network.
func (m *Member) byGo(ctx context.Context, base, cursor string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/api/v1/events?follow=true&after="+url.QueryEscape(cursor), nil)
	if err != nil {
		return nil, err
	}
	answer, err := (&http.Client{Transport: m.transport()}).Do(request)
	if err != nil {
		return nil, err
	}
	return answer.Body, nil
}

// curl is a running client.
type curl struct {
	io.Reader
	cmd *exec.Cmd
}

// Close ends it.
func (c *curl) Close() error {
	_ = c.cmd.Process.Kill() // unless it has ended
	_ = c.cmd.Wait()         // which the kill makes a failure
	return nil
}

func startCurl(ctx context.Context, arguments ...string) (io.ReadCloser, error) {
	cmd := exec.CommandContext(ctx, "curl", append([]string{"--silent", "--no-buffer"}, arguments...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &curl{out, cmd}, cmd.Start()
}

func byCurl(ctx context.Context, base, cursor string) (io.ReadCloser, error) {
	return startCurl(ctx, "--get", "--data", "follow=true", "--data-urlencode", "after="+cursor, base+"/api/v1/events")
}

func byCurlAsBrowsers(ctx context.Context, base, cursor string) (io.ReadCloser, error) {
	return startCurl(ctx, "--header", "Accept: text/event-stream", "--header", "Last-Event-ID: "+cursor, base+"/api/v1/events?follow=true")
}

// readTags reads the feed until a tag has come, and goes on wherever the address leads after each break. It returns the tags that have
// moved.
func readTags(ctx context.Context, open feedClient, base, last string) (tags []string, err error) {
	cursor := "now"
	for ctx.Err() == nil {
		feed, err := open(ctx, base, cursor)
		if err != nil { // the node has gone
			<-time.After(pollInterval)
			continue
		}
		for lines := bufio.NewScanner(feed); lines.Scan(); {
			var line eventLine
			field, text, _ := strings.Cut(lines.Text(), ": ")
			switch {
			case field == "id":
				line.Cursor = text
			case field == "data":
				err = json.Unmarshal([]byte(text), &line)
			case strings.HasPrefix(field, "{"):
				err = json.Unmarshal(lines.Bytes(), &line)
			}
			if err != nil {
				return tags, errors.Join(fmt.Errorf("%q: %w", lines.Text(), err), feed.Close())
			}
			if line.Cursor != "" {
				cursor = line.Cursor
			}
			if line.Action == "tag_moved" {
				tags = append(tags, line.Tag)
			}
			if line.Tag == last {
				return tags, feed.Close()
			}
		}
		_ = feed.Close() // it is broken, or over
		<-time.After(pollInterval)
	}
	return tags, ctx.Err()
}

// balance starts a balancer before the members that are up.
func (c *Cluster) balance(t *testing.T) (base string, setUp func(m *Member, isUp bool)) {
	t.Helper()
	var mu sync.Mutex // guards up
	up := slices.Clone(c.Members)
	port := startRelay(t, func() (addresses []string) {
		mu.Lock()
		defer mu.Unlock()
		for _, m := range up {
			addresses = append(addresses, m.Config.Registry.Listen)
		}
		return addresses
	})
	return fmt.Sprintf("http://127.0.0.1:%d", port), func(m *Member, isUp bool) {
		mu.Lock()
		defer mu.Unlock()
		if up = slices.DeleteFunc(up, func(other *Member) bool { return other == m }); isUp {
			up = append(up, m)
		}
	}
}

// tagger gives a manifest one tag after the other.
type tagger struct {
	*Cluster
	manifest []byte
}

func (c *Cluster) newTagger(t *testing.T) tagger {
	t.Helper()
	digest, err := c.PushImage("team/app", "base", nil, c.Members...)
	if err != nil {
		t.Fatal(err)
	}
	_, manifest, err := c.Members[0].expect(http.StatusOK, http.MethodGet, "/v2/team/app/manifests/"+digest, nil)
	if err != nil {
		t.Fatal(err)
	}
	return tagger{c, manifest}
}

// push asks one member after the other until the push is acknowledged.
func (g tagger) push(t *testing.T, tag string) {
	t.Helper()
	turn := 0
	g.Eventually(FormTimeout, "tag "+tag+" is pushed", func() error {
		m := g.Members[turn%len(g.Members)]
		turn++
		answer, content, err := m.Do(http.MethodPut, "/v2/team/app/manifests/"+tag, strings.NewReader(string(g.manifest)), http.Header{"Content-Type": {manifestType}})
		if err == nil && answer.StatusCode != http.StatusCreated {
			err = fmt.Errorf("%s: %s", answer.Status, content)
		}
		return err
	})
}

// TestFollowEvents has clients follow the feed behind a balancer while nodes stop, die and return. Each gets every acknowledged push
// once, in order.
func TestFollowEvents(t *testing.T) {
	needtest.Slow(t, "waits for nodes to die and return")
	needtest.Programs(t, "curl")
	t.Parallel()
	c := Start(t, 3)
	base, setUp := c.balance(t)
	tags := c.newTagger(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*FormTimeout)
	defer cancel()
	got, ended := map[string][]string{}, sync.WaitGroup{}
	var mu sync.Mutex // guards got
	for name, open := range map[string]feedClient{"Go": c.Members[0].byGo, "curl": byCurl, "curl with server-sent events": byCurlAsBrowsers} {
		ended.Go(func() {
			read, err := readTags(ctx, open, base, "last")
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			mu.Lock()
			defer mu.Unlock()
			got[name] = read
		})
	}
	c.Eventually(FormTimeout, "all readers are there", func() error {
		readers := 0
		for _, m := range c.Members {
			readers += m.readers(t)
		}
		if readers < 3 {
			return fmt.Errorf("there are %d", readers)
		}
		return nil
	})
	var want []string
	push := func(n int) {
		for range n {
			tag := fmt.Sprint("v", len(want))
			tags.push(t, tag)
			want = append(want, tag)
		}
	}
	for i, m := range c.Members {
		push(5)
		setUp(m, false)
		if i == 1 {
			m.Crash()
		} else {
			m.Stop()
		}
		push(5)
		m.Start()
		m.WaitReady()
		setUp(m, true)
	}
	push(5)
	tags.push(t, "last")
	want = append(want, "last")
	ended.Wait()
	for name, read := range got {
		if !slices.Equal(read, want) {
			t.Errorf("%s got %q\nwant %q", name, read, want)
		}
	}
	c.Check()
}

// readers is how many requests for events a member serves, by its metrics.
func (m *Member) readers(t *testing.T) int {
	t.Helper()
	metrics, err := m.operationsPage("/metrics")
	mustSucceed(t, err)
	return int(requesttest.Metric(t, metrics, "atoll_event_readers"))
}

// TestEventsOfACutOffNode: a follower there is not left in the belief that nothing happens.
func TestEventsOfACutOffNode(t *testing.T) { nettest.Run(t, testEventsOfACutOffNode) }

func testEventsOfACutOffNode(t *testing.T) {
	c := Start(t, 3)
	m := c.Members[1]
	ctx, cancel := context.WithTimeout(t.Context(), FormTimeout)
	defer cancel()
	feed, err := m.byGo(ctx, m.URL(), "now")
	if err != nil {
		t.Fatal(err)
	}
	defer feed.Close()
	lines := bufio.NewScanner(feed)
	if !lines.Scan() { // a cursor
		t.Fatal(lines.Err())
	}
	c.Isolate(m)
	var last eventLine
	for lines.Scan() {
		if err := json.Unmarshal(lines.Bytes(), &last); err != nil {
			t.Fatal(err)
		}
	}
	if last.Code != "unavailable" || lines.Err() != nil {
		t.Errorf("the feed ends with %+v, %v", last, lines.Err())
	}
	c.Rejoin(m)
	m.WaitReady()
	c.Check()
}

// TestPagesHearOfEvents has a script on a page listen, with the session of who looks at it, while its node dies.
func TestPagesHearOfEvents(t *testing.T) {
	needtest.Slow(t, "takes a browser and a cluster")
	t.Parallel()
	browser := browsertest.StartFor(t)
	c := StartWithTokens(t, 3, func(m *Member) { m.Config.Auth.Enabled, m.User = true, url.UserPassword("root", "password of root") })
	c.addUser("root", "password of root", "admins")
	c.addUser("dora", "password of dora", "developers")
	base, setUp := c.balance(t)
	tags := c.newTagger(t)
	v := newVisitor(t, browser, base)
	v.logIn("dora")
	v.evaluate[int](`
		window.heard = [];
		window.source = new EventSource("/api/v1/events?follow=true&after=now&action=tag_moved&repository=team/*");
		source.onmessage = (e) => heard.push(JSON.parse(e.data).tag);
		0;`)
	heard := func(want string) {
		t.Helper()
		c.Eventually(FormTimeout, "the page has heard "+want, func() error {
			if got := v.evaluate[string](`heard.join(" ")`); got != want {
				return fmt.Errorf("it has %q", got)
			}
			return nil
		})
	}
	c.Eventually(FormTimeout, "the page listens", func() error {
		if v.evaluate[int](`source.readyState`) != 1 {
			return errors.New("not yet")
		}
		return nil
	})
	tags.push(t, "v1")
	heard("v1")
	at := slices.IndexFunc(c.Members, func(m *Member) bool { return m.readers(t) > 0 })
	setUp(c.Members[at], false)
	c.Members[at].Stop()
	tags.push(t, "v2")
	heard("v1 v2")
	for _, fault := range v.TakeFaults() {
		t.Error(fault)
	}
}

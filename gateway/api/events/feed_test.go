package events

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// patience is how long a test waits for what must come.
const patience = 20 * time.Second

// served is the API on a port, for one who asks.
type served struct {
	*registry
	who login.Identity
	url string
	// loggedOut ends their login.
	loggedOut atomic.Bool
}

func (r *registry) serve(who login.Identity) *served {
	s := &served{registry: r, who: who}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		ctx := api.WithRenewal(api.WithCaller(request.Context(), who, api.Client{Address: "192.0.2.1"}), func(context.Context) (login.Identity, error) {
			if s.loggedOut.Load() {
				return login.Identity{}, login.ErrUnauthenticated
			}
			return who, nil
		})
		r.api.ServeHTTP(w, request.WithContext(ctx))
	}))
	// With small buffers it takes little to fill them.
	server.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		r.must(conn.(*net.TCPConn).SetWriteBuffer(4 << 10))
		return ctx
	}
	server.Start()
	r.Cleanup(server.Close)
	s.url = server.URL + api.Prefix + "/events?"
	return s
}

// follower reads a feed line by line.
type follower struct {
	testing.TB
	lines  *bufio.Scanner
	cursor string
}

// follow opens a feed; parameters come in pairs.
func (s *served) follow(parameters ...string) *follower {
	s.Helper()
	query := url.Values{"follow": {"true"}}
	for i := 0; i+1 < len(parameters); i += 2 {
		query.Add(parameters[i], parameters[i+1])
	}
	ctx, cancel := context.WithTimeout(s.Context(), 3*patience)
	s.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+query.Encode(), nil)
	s.must(err)
	client := http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
		if err == nil {
			err = conn.(*net.TCPConn).SetReadBuffer(4 << 10)
		}
		return conn, err
	}}}
	answer, err := client.Do(request)
	s.must(err)
	s.Cleanup(func() { _ = answer.Body.Close() })
	if answer.StatusCode != http.StatusOK {
		s.Fatalf("%s: %s", query.Encode(), answer.Status)
	}
	return &follower{TB: s, lines: bufio.NewScanner(answer.Body)}
}

// next returns the next event, or the error that ends the feed, in words; "end" at its end. A cursor alone is passed over.
func (f *follower) next() string {
	f.Helper()
	for f.lines.Scan() {
		var line struct {
			Event
			api.Error
		}
		if err := json.Unmarshal(f.lines.Bytes(), &line); err != nil {
			f.Fatalf("%s: %v", f.lines.Text(), err)
		}
		if line.Code != "" {
			return line.Code
		}
		f.cursor = line.Cursor
		if line.Action != "" {
			return strings.TrimSuffix(line.Action+" "+line.Repository+":"+line.Tag, ":")
		}
	}
	if err := f.lines.Err(); err != nil {
		f.Fatal(err)
	}
	return "end"
}

func (f *follower) expect(events ...string) {
	f.Helper()
	for _, want := range events {
		if got := f.next(); got != want {
			f.Errorf("feed has %q, want %q", got, want)
		}
	}
}

func TestFollow(t *testing.T) {
	r := open(t)
	r.push("team/app", "v1", "one")
	s := r.serve(root)
	all, fresh := s.follow(), s.follow("after", "now")
	tags := s.follow("action", "tag_moved", "action", "tag_deleted", "repository", "team/*", "after", "now")
	r.push("other", "v1", "one")
	r.must(r.store.DeleteTag(t.Context(), "team/app", "v1", nil))
	all.expect("repository_created team/app", "manifest_pushed team/app", "tag_moved team/app:v1")
	for _, f := range []*follower{all, fresh} {
		f.expect("repository_created other", "manifest_pushed other", "tag_moved other:v1", "tag_deleted team/app:v1")
	}
	tags.expect("tag_deleted team/app:v1")

	// The node begins to stop. Whoever still comes gets what there is.
	r.events.End()
	all.expect("end")
	r.push("other", "v2", "one")
	s.follow("after", all.cursor).expect("tag_moved other:v2", "end")
}

// TestFeedGoesByRights: who loses a right or their login sees nothing more from then on.
func TestFeedGoesByRights(t *testing.T) {
	r := open(t)
	r.events.beat = 10 * time.Millisecond
	s := r.serve(user("bob"))
	f := s.follow("after", "now")
	setRules := func(text string) {
		t.Helper()
		parsed, err := policy.Parse([]byte(text))
		r.must(err)
		r.must(r.store.PutPolicy(t.Context(), r.store.LocalPolicy().Revision(), parsed))
	}
	r.push("team/app", "v1", "1")
	f.expect("repository_created team/app", "manifest_pushed team/app", "tag_moved team/app:v1")
	setRules(`rules: [{repositories: ["**"], subjects: ["user:root"], rights: [admin]}]`)
	r.push("team/app", "v2", "1")
	r.must(r.store.DeleteTag(t.Context(), "team/app", "v2", nil))
	for end, at := r.store.NewestPlace(), (metadata.ChangePlace{}); at.Before(end); {
		if !f.lines.Scan() || strings.Contains(f.lines.Text(), "action") {
			t.Fatalf("without a right: %q", f.lines.Text())
		}
		var beat Event
		r.must(json.Unmarshal(f.lines.Bytes(), &beat))
		at, _, _ = parseCursor("", beat.Cursor)
	}
	setRules(rules)
	r.push("team/app", "v3", "1")
	f.expect("tag_moved team/app:v3")
	s.loggedOut.Store(true)
	r.push("team/app", "v4", "1")
	f.expect("unauthenticated", "end")
}

// TestFeedSaysWhenItIsCutOff: silence means that nothing has happened.
func TestFeedSaysWhenItIsCutOff(t *testing.T) {
	r := open(t)
	r.events.beat = 10 * time.Millisecond
	f := r.serve(root).follow("after", "now")
	for range 3 {
		if !f.lines.Scan() || !strings.HasPrefix(f.lines.Text(), `{"cursor":`) {
			t.Fatalf("a beat is %q", f.lines.Text())
		}
	}
	r.log.SetDown(true)
	f.expect("unavailable", "end")
	if w := r.ask(root, "/events"); w.Code != http.StatusServiceUnavailable {
		t.Errorf("a new reader gets %d %s", w.Code, w.Body)
	}
}

// TestSlowFollowers: who does not read holds up neither others nor the end of the node.
func TestSlowFollowers(t *testing.T) {
	r := open(t)
	s := r.serve(root)
	s.follow() // and no more
	tags := make([]string, 1000)
	for i := range tags {
		tags[i] = fmt.Sprint("v", i)
	}
	for i := range 3 { // more than the buffers between them take
		r.push("app", "latest", fmt.Sprint(i), tags...)
	}
	f := s.follow("after", "now")
	r.push("app", "last", "1")
	f.expect("tag_moved app:last")
	r.events.End()
	f.expect("end")
	for deadline := time.After(patience); r.events.Readers() > 0; {
		select {
		case <-deadline:
			t.Fatal("the node can't stop")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestServerSentEvents(t *testing.T) {
	r := open(t)
	r.push("team/app", "v1", "1")
	s := r.serve(root)
	ask := func(last string) (lines []string) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"after=now&action=tag_moved&action=manifest_pushed", nil)
		r.must(err)
		request.Header.Set("Accept", "text/event-stream")
		request.Header.Set("Last-Event-ID", last)
		answer, err := http.DefaultClient.Do(request)
		r.must(err)
		defer answer.Body.Close()
		if got := answer.Header.Get("Content-Type"); got != "text/event-stream" {
			t.Errorf("type %s", got)
		}
		for scanner := bufio.NewScanner(answer.Body); scanner.Scan(); {
			lines = append(lines, scanner.Text())
		}
		return lines
	}
	from := formatCursor("", metadata.ChangePlace{})
	lines := ask(from)
	if len(lines) != 8 {
		t.Fatalf("%q", lines)
	}
	for i, action := range []string{"manifest_pushed", "tag_moved"} {
		id, data := strings.TrimPrefix(lines[3*i], "id: "), strings.TrimPrefix(lines[3*i+1], "data: ")
		var event Event
		r.must(json.Unmarshal([]byte(data), &event))
		if event.Cursor != id || event.Action != action || lines[3*i+2] != "" {
			t.Errorf("%q", lines)
		}
	}
	if !strings.HasPrefix(lines[6], "id: ") || lines[7] != "" {
		t.Errorf("the end is %q", lines[6:])
	}
	if again := ask(strings.TrimPrefix(lines[0], "id: ")); len(again) != 5 || again[0] != lines[3] {
		t.Errorf("after the first event: %q", again)
	}
}

func TestFeedRefuses(t *testing.T) {
	r := open(t)
	r.push("team/app", "v1", "1")
	for _, test := range []struct {
		who        login.Identity
		parameters []string
		status     int
		code       string
	}{
		{root, []string{"after", "x"}, 400, "invalid"}, {root, []string{"repository", "a//b"}, 400, "invalid"}, {root, []string{"action", "pushed"}, 422, "invalid"},
		{user("eve"), []string{"repository", "team/app"}, 403, "denied"}, {nobody, []string{"repository", "team/app"}, 401, "unauthenticated"},
		{root, []string{"after", formatCursor("another", metadata.ChangePlace{LogIndex: 9})}, 410, "cursor_gone"},
	} {
		w := r.ask(test.who, "/events", test.parameters...)
		var refused api.Error
		if err := json.Unmarshal(w.Body.Bytes(), &refused); err != nil || w.Code != test.status || refused.Code != test.code || (refused.Oldest != "") != (w.Code == 410) {
			t.Errorf("%s, %q: %d %s", test.who.Name(), test.parameters, w.Code, w.Body)
		}
		if refused.Oldest != "" {
			if again := r.ask(root, "/events", "after", refused.Oldest); again.Code != 200 || strings.Count(again.Body.String(), "\n") != 4 {
				t.Errorf("after the oldest cursor: %d %s", again.Code, again.Body)
			}
		}
	}
}

func TestReadersAreBounded(t *testing.T) {
	e := &Events{places: share.NewPool("readers of events", MaxReaders)}
	bot := share.WithParty(t.Context(), share.Party{Name: "project ci"})
	if _, err := e.places.Acquire(bot, MaxReaders); err != nil {
		t.Fatal(err)
	}
	if _, err := e.readFeed(bot, &ReadEventsInput{}); !errors.Is(err, errTooManyReaders) || e.Readers() != MaxReaders {
		t.Errorf("with %d readers: %v", e.Readers(), err)
	}
}

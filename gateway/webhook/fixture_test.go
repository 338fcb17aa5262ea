package webhook

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

const (
	patience     = time.Minute
	manifestType = "application/vnd.oci.image.manifest.v1+json"
)

// fixture is a node with a real state, which leads when it is told to.
type fixture struct {
	*Webhooks
	t   *testing.T
	log *membertest.Log
}

func open(t *testing.T) *fixture {
	t.Parallel()
	store, log := membertest.OpenStore(t)
	f := &fixture{t: t, log: log, Webhooks: New(Config{
		Store: store, Registry: "https://n1.example.net",
		Changes: func(after metadata.ChangePlace) ([]metadata.RecordedChange, metadata.ChangePlace, bool, error) {
			return store.ChangesAfter(after, 3)
		},
	})}
	f.must(store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
	membertest.Raise(t, store, metadata.NewestLevel)
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) lead() (stop func()) {
	stop = loop.Start(f.t.Context(), f.Lead)
	f.t.Cleanup(stop)
	return stop
}

func (f *fixture) eventually(what string, holds func() bool) {
	f.t.Helper()
	waittest.For(f.t, patience, what, holds)
}

// push pushes a manifest that is different for each list of tags.
func (f *fixture) push(repository string, tags ...string) (digest string) {
	f.t.Helper()
	content := fmt.Append(nil, tags)
	digest = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	ctx := metadata.WithClientRequest(metadata.WithAccount(f.t.Context(), "user:ann"), &proto.ClientRequest{Method: "PUT", Registry: "https://registry.example.net:5000"})
	f.must(f.Store.PutManifest(ctx, &proto.PutManifest{
		Repository: repository, Tags: tags, Manifest: &proto.Manifest{Digest: digest, Content: content, Size: uint64(len(content)), MediaType: manifestType},
	}))
	return digest
}

// endpoint hands its requests to the test, which answers each.
type endpoint struct {
	*fixture
	name     string
	requests chan received
}

type received struct {
	header http.Header
	body   []byte
	at     time.Time
	reply  chan func(http.ResponseWriter)
	// dockerEvent is empty in other formats.
	dockerEvent
}

// add adds a webhook with an endpoint of its own.
func (f *fixture) add(hook *proto.Webhook) *endpoint {
	e := &endpoint{f, hook.GetName(), make(chan received)}
	server := httptest.NewServer(e)
	f.t.Cleanup(server.Close)
	hook.Url = server.URL + "/hook/token"
	SetDefaults(hook)
	f.must(Check(hook, f.Guard))
	f.must(f.Store.PutWebhook(f.t.Context(), &proto.PutWebhook{Webhook: hook}))
	return e
}

func (e *endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	got := received{header: r.Header, body: body, at: time.Now(), reply: make(chan func(http.ResponseWriter), 1)}
	var envelope struct{ Events []dockerEvent }
	if json.Unmarshal(body, &envelope) == nil && len(envelope.Events) == 1 {
		got.dockerEvent = envelope.Events[0]
	}
	select {
	case e.requests <- got:
		(<-got.reply)(w)
	case <-r.Context().Done():
	}
}

// answer answers the next request. header has names and values in turn.
func (e *endpoint) answer(status int, header ...string) (got received) {
	e.t.Helper()
	select {
	case got = <-e.requests:
	case <-time.After(patience):
		e.t.Fatalf("webhook %s gets no request", e.name)
	}
	got.reply <- func(w http.ResponseWriter) {
		for i := 0; i < len(header); i += 2 {
			w.Header().Set(header[i], header[i+1])
		}
		w.WriteHeader(status)
	}
	return got
}

// expect answers the next requests, which must be like "push app:v1".
func (e *endpoint) expect(status int, events ...string) (last received) {
	e.t.Helper()
	for _, want := range events {
		last = e.answer(status)
		if got := last.Action + " " + last.Target.Repository + ":" + last.Target.Tag; got != want {
			e.t.Fatalf("webhook %s gets %q, want %q", e.name, got, want)
		}
	}
	return last
}

func (e *endpoint) hook() *proto.Webhook {
	hook, err := e.Store.Webhook(e.t.Context(), e.name)
	e.must(err)
	return hook
}

func (e *endpoint) change(edit func(*proto.PutWebhook)) {
	put := &proto.PutWebhook{Webhook: e.hook()}
	edit(put)
	e.must(e.Store.PutWebhook(e.t.Context(), put))
}

// until waits for a report.
func (e *endpoint) until(what string, holds func(Report) bool) (r Report) {
	e.t.Helper()
	e.eventually(what, func() bool {
		var err error
		r, err = e.Report(e.hook(), 10)
		e.must(err)
		return holds(r)
	})
	return r
}

func (e *endpoint) untilDelivered(n uint64) Report {
	e.t.Helper()
	return e.until("deliveries are on record", func(r Report) bool { return r.GetDelivered() == n && r.Waiting == 0 })
}

// problems are those in an hour, if nothing changes.
func (f *fixture) problems() string {
	problems, notes, err := Problems(f.Store, time.Now().Add(time.Hour))
	f.must(err)
	return fmt.Sprint(problems, notes)
}

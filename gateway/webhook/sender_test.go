package webhook

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

func TestEachGetsWhatItWants(t *testing.T) {
	f := open(t)
	f.push("team/app", "before")
	f.lead()
	f.add(&proto.Webhook{Name: "silent"}) // holds up nobody
	all := f.add(&proto.Webhook{Name: "all"})
	tags := f.add(&proto.Webhook{Name: "tags", Repositories: []string{"team/**"}, Actions: []string{actionTag}})
	digest := f.push("team/app", "v1", "v2")
	f.push("team/app", "v1", "v2") // changes nothing
	f.push("team/app")
	f.push("other", "v1")
	f.must(f.Store.DeleteManifest(t.Context(), "team/app", digest, nil))
	f.push("team/app", "v3")
	all.expect(200, "push team/app:v1", "push team/app:v2", "push team/app:", "push other:v1", "delete team/app:v1", "delete team/app:v2", "delete team/app:", "push team/app:v3")
	tags.expect(204, "push team/app:v1", "push team/app:v2", "push team/app:v3")
	all.untilDelivered(8)
}

func TestMountNamesNoForeignRepository(t *testing.T) {
	f := open(t)
	all := f.add(&proto.Webhook{Name: "all", Actions: []string{actionMount}})
	team := f.add(&proto.Webhook{Name: "team", Repositories: []string{"team/**"}, Actions: []string{actionMount}})
	digest := "sha256:" + strings.Repeat("0", 64)
	f.must(f.Store.CommitBlob(t.Context(), &proto.CommitBlob{Repository: "secret", Digest: digest, Size: 1, Extents: []*proto.Extent{{Id: make([]byte, 16), Size: 1, Content: []byte{1}}}}))
	f.must(f.Store.MountBlob(t.Context(), "team/app", "secret", digest))
	f.lead()
	for e, want := range map[*endpoint]string{all: "secret", team: ""} {
		if got := e.expect(200, "mount team/app:").Target; got.FromRepository != want || got.URL != "https://n1.example.net/v2/team/app/blobs/"+digest {
			t.Errorf("%s gets %+v", e.name, got)
		}
	}
}

func TestFailuresLoseNothing(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci"})
	f.push("app", "v1")
	f.push("app", "v2")
	f.push("app", "v3")
	stop := f.lead()
	first := e.answer(429, "Retry-After", "1")
	if again := e.expect(200, "push app:v1"); again.at.Sub(first.at) < time.Second || string(again.body) != string(first.body) {
		t.Errorf("after %s, %s is sent as %s", again.at.Sub(first.at), first.body, again.body)
	}
	e.expect(500, slices.Repeat([]string{"push app:v2"}, maxRefusals-1)...)
	failed := e.answer(503, "Retry-After", "3600")
	r := e.until("the failures are on record", func(r Report) bool { return r.GetFailed() == 1+maxRefusals })
	if p := f.problems(); r.Waiting != 2 || r.SetAside != 0 || r.Oldest.IsZero() || !strings.Contains(p, "503 Service Unavailable") || strings.Contains(p, "token") {
		t.Errorf("report %+v, problems %s", r, p)
	}
	stop()
	f.lead() // the next leader
	if again := e.expect(200, "push app:v2"); again.ID != failed.ID || again.ID == first.ID {
		t.Errorf("event %s is repeated as %s; the one before was %s", failed.ID, again.ID, first.ID)
	}
	e.expect(200, "push app:v3")
	if e.untilDelivered(3); f.problems() != "[] []" {
		t.Errorf("problems remain: %s", f.problems())
	}
}

func TestRefusedEventsAreSetAside(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci"})
	f.push("app", "v1")
	f.push("app", "v2")
	stop := f.lead()
	for range maxRefusals {
		e.answer(307, "Location", "/elsewhere")
	}
	e.expect(200, "push app:v2")
	r := e.untilDelivered(1)
	if r.SetAside != 1 || r.Refused[0].GetTag() != "v1" || !strings.Contains(f.problems(), "atoll webhook retry ci") {
		t.Fatalf("report %+v, problems %s", r, f.problems())
	}
	stop()
	f.lead() // does not retry by itself
	f.push("app", "v3")
	e.expect(200, "push app:v3")
	e.untilDelivered(2)
	e.change(func(put *proto.PutWebhook) { put.Retry = true })
	if again := e.expect(200, "push app:v1"); again.ID != r.Refused[0].GetEventId() {
		t.Errorf("%v is repeated as %s", r.Refused[0], again.ID)
	}
	e.until("nothing is set aside", func(r Report) bool { return r.SetAside == 0 })
}

// An event that can't be set aside is not passed over.
func TestRefusalWithoutQuorum(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci"})
	f.push("app", "v1")
	l := &leader{Webhooks: f.Webhooks, progress: map[uint64]*proto.WebhookProgress{}}
	s := &sender{leader: l, hook: e.hook(), filter: l.filterOf(e.hook()), client: f.newClient(e.hook())}
	ended := make(chan error)
	go func() { ended <- s.run(t.Context()) }()
	e.expect(400, slices.Repeat([]string{"push app:v1"}, maxRefusals-1)...)
	f.log.SetDown(true)
	e.expect(400, "push app:v1")
	if err := <-ended; err == nil {
		t.Fatal("the sender has noticed nothing")
	}
	f.log.SetDown(false)
	defer loop.Start(t.Context(), func(ctx context.Context) { l.send(ctx, s.hook) })()
	e.expect(200, "push app:v1")
}

func TestPausedUntilChangesAreDropped(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci", Paused: true})
	f.lead()
	f.push("app", "v1", "v2") // with the repository and the manifest, four changes
	e.until("events wait", func(r Report) bool { return r.Waiting == 2 })
	f.expireEvents()
	f.push("app", "v3")
	e.change(func(put *proto.PutWebhook) { put.Webhook.Paused = false })
	if got := e.expect(200, "dropped :"); got.Dropped != 4 {
		t.Errorf("the webhook is told %s", got.body)
	}
	e.expect(200, "push app:v3")
	if r := e.untilDelivered(2); r.GetDropped() != 4 {
		t.Errorf("report %+v", r)
	}
}

// expireEvents takes all events out of the feed.
func (f *fixture) expireEvents() {
	later := metadata.NewStore(f.log.Machine, f.log, metadata.StoreConfig{
		Now: func() time.Time { return time.Now().AddDate(0, 0, 8) }, ExpireInterval: time.Millisecond,
	})
	defer loop.Start(f.t.Context(), func(ctx context.Context) { _ = later.Run(ctx) })()
	f.eventually("the feed is empty", func() bool {
		feed, err := f.Store.FeedBounds()
		return err == nil && feed.DroppedSerial == feed.LastSerial
	})
}

func TestLongBacklogIsEstimated(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci"})
	var tags []string
	for i := range changesCounted + 50 {
		tags = append(tags, fmt.Sprint(i))
	}
	f.push("app", tags...)
	if r, err := f.Report(e.hook(), 0); err != nil || !r.AtMost || r.Waiting != uint64(len(tags)) {
		t.Errorf("report %+v, %v", r, err)
	}
	if !strings.Contains(f.problems(), "behind") {
		t.Errorf("problems are %s", f.problems())
	}
}

func TestPullsNeverWait(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci", Repositories: []string{"app"}, Actions: []string{actionPull}})
	defer loop.Start(t.Context(), func(ctx context.Context) { _ = f.SendPulls(ctx) })()
	f.eventually("pulls are wanted", func() bool { return f.WantsPulls("app") })
	f.Pulled(&proto.Change{Repository: "other"})
	for i := range maxWaitingPulls + 10 {
		f.Pulled(&proto.Change{Repository: "app", Tag: fmt.Sprint(i)})
	}
	if lost := f.pulls.list("")[0].lost.Load(); lost != 9 && lost != 10 { // one may be on its way
		t.Errorf("%d pulls are lost", lost)
	}
	e.expect(500, "pull app:0", "pull app:1")
	f.must(f.Store.DeleteWebhook(t.Context(), e.hook()))
	f.eventually("no pulls are wanted", func() bool { return !f.WantsPulls("app") })
}

func TestEventsWaitWhenTooManyAreSetAside(t *testing.T) {
	needtest.Slow(t, "waits for time-outs of real length")
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci"})
	for n := range uint32(metadata.MaxRefusedEvents) {
		f.must(f.Store.SetEventAside(t.Context(), e.hook(), &proto.RefusedEvent{Number: n}, false))
	}
	f.push("app", "v1", "v2")
	f.lead()
	e.expect(401, slices.Repeat([]string{"push app:v1"}, maxRefusals)...)
	e.expect(200, "push app:v1", "push app:v2")
}

// A sender that has not been ended yet passes over nothing by settings that are out of date.
func TestOutdatedSender(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "ci", Repositories: []string{"other"}})
	old := e.hook()
	e.change(func(put *proto.PutWebhook) { put.Webhook.Repositories = []string{"app"} })
	f.push("app", "v1")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.Changes = func(after metadata.ChangePlace) ([]metadata.RecordedChange, metadata.ChangePlace, bool, error) {
		cancel()
		return f.Store.ChangesAfter(after, 10)
	}
	l := &leader{Webhooks: f.Webhooks, progress: map[uint64]*proto.WebhookProgress{}}
	l.send(ctx, old)
	defer loop.Start(t.Context(), func(ctx context.Context) { l.send(ctx, e.hook()) })()
	e.expect(200, "push app:v1")
}

package auditexport

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

type flakyReceiver struct {
	down atomic.Bool
	got  []string
}

func (*flakyReceiver) Connect(context.Context) error { return nil }
func (*flakyReceiver) Close()                        {}

func (r *flakyReceiver) Send(_ context.Context, records []string) (int, error) {
	if r.down.Load() {
		return 0, errors.New("away")
	}
	for _, record := range records {
		r.got = append(r.got, record[:1])
	}
	return len(records), nil
}

func TestRefusalsOfStrangersLeaveRoomForOtherRecords(t *testing.T) {
	for _, refusal := range []string{
		`{"event":"denied","result":"denied","reason":"%s"}`,
		`{"event":"push","result":"denied","subject":"anonymous","reason":"%s"}`,
		`{"event":"login","result":"denied","subject":"user:alice","reason":"%s"}`,
	} {
		q := NewQueue("audit.syslog", &flakyReceiver{})
		for range 5 {
			q.Add(fmt.Sprintf(refusal, strings.Repeat("x", maxStrangersBytes/4)))
		}
		for range 4 {
			q.Add(strings.Repeat("a", maxQueuedBytes/4))
		}
		if dropped := q.Dropped.Load(); dropped != 1 || len(q.waiting) != 8 || q.waiting[7].line[0] != 'a' {
			t.Errorf("after a flood of %s, %d records are dropped and %d wait", refusal, dropped, len(q.waiting))
		}
	}
}

func TestQueueKeepsTheFirstRecordsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		receiver := &flakyReceiver{}
		receiver.down.Store(true)
		q := NewQueue("audit.syslog", receiver)
		stop := loop.Start(t.Context(), func(ctx context.Context) { q.Run(ctx, zerolog.Nop()) })
		for _, letter := range "abcdef" {
			q.Add(strings.Repeat(string(letter), maxQueuedBytes/4))
		}
		if synctest.Wait(); !strings.Contains(q.Problem(), "has dropped 2") {
			t.Errorf("the problem is %q", q.Problem())
		}
		receiver.down.Store(false)
		if <-time.After(time.Minute); q.Problem() != "" {
			t.Errorf("the problem is still %q", q.Problem())
		}
		q.Add("g")
		if stop(); strings.Join(receiver.got, "") != "abcdg" {
			t.Errorf("the receiver has %q", receiver.got)
		}
	})
}

// slowReceiver takes one record each second.
type slowReceiver struct{ flakyReceiver }

func (*slowReceiver) Send(context.Context, []string) (int, error) {
	<-time.After(time.Second)
	return 1, nil
}

func TestSlowReceiverIsAProblemWhileRecordsAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue("audit.syslog", &slowReceiver{})
		stop := loop.Start(t.Context(), func(ctx context.Context) { q.Run(ctx, zerolog.Nop()) })
		defer stop()
		for range 5 {
			q.Add(strings.Repeat("a", maxQueuedBytes/4))
		}
		<-time.After(2 * time.Second)
		if !strings.Contains(q.Problem(), "has dropped 1") {
			t.Errorf("the problem is %q", q.Problem())
		}
		<-time.After(time.Minute)
		if q.Problem() != "" {
			t.Errorf("the receiver has caught up, and the problem is still %q", q.Problem())
		}
	})
}

// impatientReceiver hangs up on a batch of more than ten records.
type impatientReceiver struct {
	flakyReceiver
	hangUps int
}

func (r *impatientReceiver) Send(ctx context.Context, records []string) (int, error) {
	if len(records) > 10 {
		r.hangUps++
		return 0, errors.New("hung up")
	}
	return r.flakyReceiver.Send(ctx, records)
}

func TestReceiverThatBreaksOffStillGetsAllRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		receiver := &impatientReceiver{}
		q := NewQueue("audit.syslog", receiver)
		for range 100 {
			q.Add(strings.Repeat("a", 400))
		}
		stop := loop.Start(t.Context(), func(ctx context.Context) { q.Run(ctx, zerolog.Nop()) })
		<-time.After(5 * time.Minute)
		if stop(); len(receiver.got) != 100 || receiver.hangUps == 0 {
			t.Errorf("after %d hang-ups, the receiver has %d records of 100", receiver.hangUps, len(receiver.got))
		}
	})
}

package webhook

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// lookPause is the least time between two looks for new changes, so that not every push wakes every sender. It grows with each
	// metadata.MaxWebhooks webhooks, so that all senders together look no more often than that many do.
	lookPause = 50 * time.Millisecond
	// answersKept is how many of a webhook's last answers are on record.
	answersKept = 10
)

// sender sends the changes that one revision of a webhook wants, in order.
type sender struct {
	*leader
	hook   *proto.Webhook
	filter filter
	client client
	log    zerolog.Logger
	own    *proto.WebhookProgress
	// announcements brings the messages about problems.
	announcements chan announcement
	// untoldSince is when those began to fail, and stuckSince when the current event did, in Unix milliseconds; 0 if they don't.
	untoldSince, stuckSince int64
}

// send works for a webhook until ctx ends.
func (l *leader) send(ctx context.Context, hook *proto.Webhook) {
	s := &sender{leader: l, hook: hook, filter: l.filterOf(hook), client: l.newClient(hook), log: l.Log.With().Str("webhook", hook.GetName()).Logger()}
	defer s.client.close()
	s.announcements = make(chan announcement)
	l.senders.Store(hook.GetId(), s)
	defer l.senders.CompareAndDelete(hook.GetId(), s)
	for {
		err := s.run(ctx)
		if err == nil || loop.Sleep(ctx, recordInterval) != nil {
			return
		}
		s.log.Warn().Err(err).Msg("webhook was interrupted, and goes on")
	}
}

// run returns nil only if the webhook is gone.
func (s *sender) run(ctx context.Context) (err error) {
	if s.own, err = s.load(ctx, s.hook); err != nil || s.own == nil {
		return err
	}
	if s.untoldSince == 0 { // The failure on record may be from an earlier sender.
		s.stuckSince = s.own.GetFailingSinceUnixMs()
	}
	if err := s.retryRefused(ctx); err != nil {
		return err
	}
	for {
		further := s.Store.MoreChanges()
		if err := s.catchUp(ctx); err != nil {
			return err
		}
		crowd := 1 + (len(s.Store.LocalWebhooks())-1)/metadata.MaxWebhooks
		if err := loop.Sleep(ctx, time.Duration(crowd)*lookPause); err != nil {
			return err
		}
		if err := s.wait(ctx, 0, further); err != nil {
			return err
		}
	}
}

// catchUp sends all that this node has applied.
func (s *sender) catchUp(ctx context.Context) error {
	for ctx.Err() == nil {
		changes, to, more, err := s.Changes(metadata.PlaceReached(s.own))
		if errors.Is(err, metadata.ErrChangesDropped) { // They may all be another project's.
			changes, to, more, err = s.Store.FeedFor(s.hook.GetProject()).ChangesAfter(metadata.PlaceReached(s.own), changesCounted)
		}
		if errors.Is(err, metadata.ErrChangesDropped) {
			if err = s.reportDropped(ctx); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		if !s.isCurrent() { // These changes may be newer than its settings.
			<-ctx.Done()
			break
		}
		for _, change := range changes {
			if _, err := s.offer(ctx, change, s.hasRoomAside); err != nil {
				return err
			}
			s.pass(change.Place, change.GetSerial(), 0)
		}
		s.pass(to, s.own.GetSerial(), 0) // and so what is on record, but no event
		if !more {
			return nil
		}
	}
	return ctx.Err()
}

// isCurrent reports whether the webhook is unchanged. If not, forEach is about to end the sender.
func (s *sender) isCurrent() bool {
	return s.Store.LocalWebhook(s.hook.GetName()).GetRevision() == s.hook.GetRevision()
}

// hasRoomAside reports whether a further event can be set aside. Without room it waits in the feed, and so do all later ones.
func (s *sender) hasRoomAside() bool {
	_, count, err := s.Store.RefusedEvents(s.hook, 0)
	return err == nil && count < metadata.MaxRefusedEvents
}

func always() bool { return true }

// offer delivers a change if the webhook wants it, or sets it aside.
func (s *sender) offer(ctx context.Context, change metadata.RecordedChange, mayGiveUp func() bool) (aside bool, err error) {
	if !s.filter.wants(change.Change) {
		return false, nil
	}
	last, err := s.deliver(ctx, s.eventOf(change, s.filter), mayGiveUp)
	if err != nil || last.verdict == delivered {
		return false, err
	}
	s.log.Warn().Str("event", last.GetEventId()).Str("answer", last.GetError()).Msg("webhook refuses an event, which is set aside")
	return true, s.Store.SetEventAside(ctx, s.hook, &proto.RefusedEvent{
		LogIndex: change.Place.LogIndex, Number: change.Place.Number, Change: change.Change, Answer: last.WebhookAnswer,
	}, false)
}

// retryRefused offers the events again that were set aside before somebody last asked for that.
func (s *sender) retryRefused(ctx context.Context) error {
	events, _, err := s.Store.RefusedEvents(s.hook, metadata.MaxRefusedEvents)
	if err != nil {
		return err
	}
	for _, e := range events {
		if e.GetRefusedIndex() > s.hook.GetRetryIndex() {
			continue
		}
		aside, err := s.offer(ctx, metadata.RecordedChange{Place: metadata.ChangePlace{LogIndex: e.GetLogIndex(), Number: e.GetNumber()}, Change: e.GetChange()}, always)
		if err == nil && !aside {
			err = s.Store.SetEventAside(ctx, s.hook, e, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reportDropped tells the webhook how many changes have left the feed before their turn, and goes on behind them.
func (s *sender) reportDropped(ctx context.Context) error {
	feed, err := s.Store.FeedFor(s.hook.GetProject()).Bounds()
	if err != nil {
		return err
	}
	e := s.newEvent(idOf(s.Store.ClusterID(), s.own.GetSerial(), feed.DroppedSerial), actionDropped, &proto.Change{TimeUnixMs: time.Now().UnixMilli()})
	e.dropped = feed.DroppedSerial - s.own.GetSerial()
	s.log.Warn().Uint64("changes", e.dropped).Msg("webhook has missed changes that are no longer kept")
	if _, err := s.deliver(ctx, e, always); err != nil {
		return err
	}
	s.pass(feed.Dropped, feed.DroppedSerial, e.dropped)
	return nil
}

// deliver sends an event until it is delivered or refused for good. It fails only when ctx ends.
func (s *sender) deliver(ctx context.Context, e event, mayGiveUp func() bool) (last attempt, err error) {
	var yield time.Duration
	if s.writes.isBusy(time.Now(), s.Store.NewestPlace().LogIndex) && time.Since(e.time()) < maxYield {
		yield = busyPause
	}
	err = s.wait(ctx, yield, nil)
	for failures, refusals := 1, 0; err == nil; failures++ {
		if last = s.client.send(ctx, e); last.verdict != delivered && ctx.Err() != nil {
			break // not the endpoint's fault
		}
		if last.verdict == refused {
			refusals++
		}
		final := last.verdict == delivered || refusals >= maxRefusals && mayGiveUp()
		if s.note(last, &s.stuckSince, final); final {
			return last, nil
		}
		if failures == maxRefusals {
			s.log.Warn().Str("answer", last.GetError()).Msg("webhook keeps failing; its events wait")
		}
		err = s.wait(ctx, max(last.wait, pauseAfter(failures)), nil)
	}
	return last, ctx.Err()
}

// note counts a request. failingSince is the sender's time for that kind of message, and final ends that failure.
func (s *sender) note(a attempt, failingSince *int64, final bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.own
	p.Answers = append(p.Answers[max(0, len(p.Answers)+1-answersKept):], a.WebhookAnswer)
	if a.verdict == delivered {
		p.Delivered++
	} else {
		p.Failed++
	}
	*failingSince = cmp.Or(*failingSince, a.GetTimeUnixMs())
	if final {
		*failingSince = 0
	}
	p.FailingSinceUnixMs = min(cmp.Or(s.stuckSince, s.untoldSince), cmp.Or(s.untoldSince, s.stuckSince))
}

// pass moves the webhook behind a change.
func (s *sender) pass(place metadata.ChangePlace, serial, dropped uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.own
	p.LogIndex, p.Number, p.Serial, p.FailingSinceUnixMs = place.LogIndex, place.Number, serial, s.untoldSince
	p.Dropped += dropped
	s.stuckSince = 0
}

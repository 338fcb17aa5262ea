package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// changesCounted is how many changes are looked at to count what waits for a webhook.
	changesCounted = 2000
	// failingTooLong is when a failing webhook becomes a problem. Restarts of its endpoint take less.
	failingTooLong = time.Minute
	// behindTooLong is the same for one that is too slow.
	behindTooLong = 15 * time.Minute
)

// Report is how a webhook is doing. Any node can tell: it is made from the state, which is up to recordInterval behind.
type Report struct {
	*proto.WebhookProgress
	// Waiting counts the events still to be sent. If AtMost is set, it includes changes that the webhook may not want.
	Waiting uint64
	AtMost  bool
	// Oldest is the time of the first of them.
	Oldest time.Time
	// SetAside counts the refused events. Refused has the last answers to the first of them.
	SetAside int
	Refused  []*proto.WebhookAnswer
}

// Report describes a webhook, with at most limit of its refused events.
func (w *Webhooks) Report(hook *proto.Webhook, limit int) (r Report, err error) {
	if r.WebhookProgress, err = w.Store.WebhookProgress(hook); err != nil || r.WebhookProgress == nil {
		return r, err
	}
	var events []*proto.RefusedEvent
	if events, r.SetAside, err = w.Store.RefusedEvents(hook, limit); err != nil {
		return r, err
	}
	for _, e := range events {
		r.Refused = append(r.Refused, e.GetAnswer())
	}
	f := w.filterOf(hook)
	// Who manages the webhook now may have no rights in repositories that it named before.
	foreign := func(a *proto.WebhookAnswer) bool { return a.GetRepository() != "" && !f.has(a.GetRepository()) }
	r.Answers, r.Refused = slices.DeleteFunc(r.Answers, foreign), slices.DeleteFunc(r.Refused, foreign)
	return r, countWaiting(&r, f, w.Store.FeedFor(hook.GetProject()))
}

func countWaiting(r *Report, f filter, source metadata.Feed) error {
	feed, err := source.Bounds()
	if err != nil {
		return err
	}
	at, counted := metadata.PlaceReached(r.WebhookProgress), r.GetSerial()
	if at.Before(feed.Dropped) {
		at, counted = feed.Dropped, feed.DroppedSerial
	}
	changes, _, more, err := source.ChangesAfter(at, changesCounted)
	if errors.Is(err, metadata.ErrChangesDropped) { // just now
		more, err = true, nil
	}
	for _, change := range changes {
		if counted = change.GetSerial(); !f.wants(change.Change) {
			continue
		}
		if r.Waiting++; r.Waiting == 1 {
			r.Oldest = time.UnixMilli(change.GetTimeUnixMs()).UTC()
		}
	}
	if r.AtMost = more && counted < feed.LastSerial; r.AtMost {
		r.Waiting += feed.LastSerial - counted
	}
	return err
}

// Problems says which webhooks need an operator's attention, and what to do. The notes are about those that are paused. The webhooks of
// projects are left to their owners (Trouble).
func Problems(store *metadata.Store, now time.Time) (problems, notes []string, err error) {
	if !store.IsPrimary() { // They rest.
		return nil, nil, nil
	}
	for _, hook := range store.LocalWebhooks() {
		if hook.GetProject() != "" {
			continue
		}
		switch trouble, err := Trouble(store, hook, now); {
		case err != nil:
			return nil, nil, err
		case hook.GetPaused():
			notes = append(notes, trouble)
		case trouble != "":
			problems = append(problems, trouble)
		}
	}
	return problems, notes, nil
}

// Trouble says why a webhook's events don't arrive, and what to do; empty if they do.
func Trouble(store *metadata.Store, hook *proto.Webhook, now time.Time) (string, error) {
	progress, err := store.WebhookProgress(hook)
	if err != nil {
		return "", err
	}
	_, aside, err := store.RefusedEvents(hook, 0)
	if err != nil {
		return "", err
	}
	name, since, lastError := hook.GetName(), progress.GetFailingSinceUnixMs(), ""
	for _, answer := range progress.GetAnswers() {
		lastError = cmp.Or(answer.GetError(), lastError)
	}
	switch failing := now.Sub(time.UnixMilli(since)); {
	case hook.GetPaused():
		return fmt.Sprintf("webhook %s is paused, and its events wait: 'atoll webhook resume %[1]s' sends them", name), nil
	case since != 0 && len(progress.GetAnswers()) > 0 && failing >= failingTooLong:
		return fmt.Sprintf("webhook %s has been failing for %s, and its events wait: %s: check its endpoint %s",
			name, failing.Round(time.Second), lastError, Endpoint(hook)), nil
	case isBehind(store.FeedFor(hook.GetProject()), progress, now):
		return fmt.Sprintf("webhook %s is more than %s behind; events older than collect.events will be lost: have its endpoint answer faster, or send it fewer events", name, behindTooLong), nil
	case aside > 0:
		return fmt.Sprintf("webhook %s has refused %d of its events: see 'atoll webhook show %[1]s', then 'atoll webhook retry %[1]s'", name, aside), nil
	}
	return "", nil
}

func isBehind(feed metadata.Feed, progress *proto.WebhookProgress, now time.Time) bool {
	next, _, _, err := feed.ChangesAfter(metadata.PlaceReached(progress), 1)
	return progress != nil && (errors.Is(err, metadata.ErrChangesDropped) || len(next) > 0 && now.Sub(time.UnixMilli(next[0].GetTimeUnixMs())) > behindTooLong)
}

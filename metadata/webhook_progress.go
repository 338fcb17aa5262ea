package metadata

import (
	"context"
	"math"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

const (
	// MaxRefusedEvents is how many events a webhook can set aside. Its sender stops there; if a former leader's command comes
	// late, the oldest gives way.
	MaxRefusedEvents = 1000
	// progressAtOnce is how many webhooks one command advances, so that it stays below maxCommandBytes.
	progressAtOnce = 32
)

// bucketWebhookProgress has each webhook's place, by its name.
var bucketWebhookProgress = declareBucket("webhook-progress", webhooksLevel, &proto.WebhookProgress{}, restoredKeys, NotDumped)

// bucketRefusedEvents has events by the webhook's name 0 the place of the change, 12 bytes.
var bucketRefusedEvents = declareBucket("refused-events", webhooksLevel, &proto.RefusedEvent{},
	leftOut("a restore may be a rehearsal, which must send nothing"), NotDumped)

func init() {
	declareCommand((*commandTx).advanceWebhooks, commandKind{level: webhooksLevel, atStandby: true})
	declareCommand((*commandTx).setEventAside, commandKind{level: webhooksLevel, atStandby: true})
}

// PlaceReached returns the place of the last change that a webhook is done with.
func PlaceReached(progress *proto.WebhookProgress) ChangePlace {
	return ChangePlace{progress.GetLogIndex(), progress.GetNumber()}
}

// webhookProgress returns nil if there is no webhook of that name and id.
func (v view) webhookProgress(name string, id uint64) (*proto.WebhookProgress, error) {
	progress, err := v.findRecord[*proto.WebhookProgress](bucketWebhookProgress, keyOf(name))
	if err != nil || progress.GetId() != id {
		return nil, err
	}
	return progress, nil
}

func (c *commandTx) advanceWebhooks(command *proto.AdvanceWebhooks) error {
	for _, next := range command.GetProgress() {
		old, err := c.webhookProgress(next.GetName(), next.GetId())
		if err != nil {
			return err
		}
		if old == nil || PlaceReached(next).Before(PlaceReached(old)) {
			continue // a former leader's, which came late
		}
		if err := c.put(bucketWebhookProgress, keyOf(next.GetName()), next); err != nil {
			return err
		}
	}
	return nil
}

func (c *commandTx) setEventAside(command *proto.SetEventAside) error {
	if command.GetEvent() == nil {
		return invalid("no event to set aside")
	}
	if progress, err := c.webhookProgress(command.GetName(), command.GetId()); err != nil || progress == nil {
		return err
	}
	event := pb.CloneOf(command.GetEvent())
	key := append(keyOf(command.GetName(), ""), ChangePlace{event.GetLogIndex(), event.GetNumber()}.key()...)
	if command.GetSettled() {
		return c.Remove(bucketRefusedEvents, key)
	}
	event.RefusedIndex = c.At.LogIndex
	if err := c.put(bucketRefusedEvents, key, event); err != nil {
		return err
	}
	return c.trimRefused(command.GetName(), MaxRefusedEvents)
}

// trimRefused forgets all but the newest events that a webhook has set aside.
func (c *commandTx) trimRefused(name string, keep int) error {
	places, _, err := c.Suffixes(bucketRefusedEvents, span{Prefix: keyOf(name, "")}, math.MaxInt)
	if err != nil {
		return err
	}
	for _, place := range places[:max(0, len(places)-keep)] {
		if err := c.Remove(bucketRefusedEvents, keyOf(name, place)); err != nil {
			return err
		}
	}
	return nil
}

// WebhookProgress returns how far a webhook has come by this node's state, or nil if it is gone.
func (s *Store) WebhookProgress(hook *proto.Webhook) (*proto.WebhookProgress, error) {
	return s.readLocal(func(v view) (*proto.WebhookProgress, error) { return v.webhookProgress(hook.GetName(), hook.GetId()) })
}

// RefusedEvents returns the first limit events that a webhook has set aside by this node's state, and how many there are.
func (s *Store) RefusedEvents(hook *proto.Webhook, limit int) (events []*proto.RefusedEvent, count int, err error) {
	err = s.machine.view(func(v view) error {
		if progress, err := v.webhookProgress(hook.GetName(), hook.GetId()); err != nil || progress == nil {
			return err
		}
		return v.Scan(bucketRefusedEvents, span{Prefix: keyOf(hook.GetName(), "")}, func(key, value []byte) error {
			if count++; count > limit {
				return nil
			}
			events = append(events, &proto.RefusedEvent{})
			return state.Decode(bucketRefusedEvents, key, value, events[count-1])
		})
	})
	return events, count, err
}

// AdvanceWebhooks records how far webhooks have come. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) AdvanceWebhooks(ctx context.Context, progress []*proto.WebhookProgress) error {
	for some := range slices.Chunk(progress, progressAtOnce) {
		if err := s.submit(ctx, &proto.AdvanceWebhooks{Progress: some}); err != nil {
			return err
		}
	}
	return nil
}

// SetEventAside keeps an event that a webhook has refused, or forgets it once it is settled. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) SetEventAside(ctx context.Context, hook *proto.Webhook, event *proto.RefusedEvent, settled bool) error {
	return s.submit(ctx, &proto.SetEventAside{Name: hook.GetName(), Id: hook.GetId(), Event: event, Settled: settled})
}

package metadata

import (
	"context"
	"errors"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A webhook has no queue: it is a reader of the record of changes, whose place is in the state (webhook_progress.go).

const (
	// webhooksLevel is the level from which there are webhooks.
	webhooksLevel = 2
	// MaxWebhooks bounds those that belong to no project: all are in memory, and each has a connection from the leader.
	MaxWebhooks = 200
)

// webhookTable has no single limit: see checkRoomForWebhook.
var webhookTable = declareTable(&table[*proto.Webhook]{
	bucket:  "webhooks",
	level:   webhooksLevel,
	noun:    "webhook",
	backup:  withoutClearSecrets[*proto.Webhook](restored("id", "revision")),
	dump:    "webhooks",
	defines: DefinesWebhook,
})

func init() {
	declareCommand((*commandTx).putWebhook, commandKind{
		level:        webhooksLevel,
		action:       proto.ChangeAction_CHANGE_ACTION_WEBHOOK_CHANGED,
		writes:       string(webhookTable.bucket),
		subject:      func(c *proto.Command) string { return c.GetPutWebhook().GetWebhook().GetName() },
		contentLevel: webhookLevel,
	})
	declareCommand((*commandTx).deleteWebhook, commandKind{
		level:   webhooksLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_WEBHOOK_DELETED,
		removes: string(webhookTable.bucket),
		subject: func(c *proto.Command) string { return c.GetDeleteWebhook().GetName() },
	})
}

func (c *commandTx) putWebhook(command *proto.PutWebhook) error {
	name := command.GetWebhook().GetName()
	old, err := webhookTable.unchanged(c, name, command.GetWebhook().GetRevision())
	if err != nil {
		return err
	}
	next := pb.CloneOf(command.GetWebhook())
	if err := c.checkWebhookProject(next, command.GetProjectRevision()); err != nil {
		return err
	}
	next.Id = old.GetId()
	if next.Account, err = c.keeperAfter(old.GetAccount(), old.GetPaused() && !next.GetPaused()); err != nil {
		return err
	}
	next.RetryIndex = old.GetRetryIndex()
	next.Revision = c.At.LogIndex
	inClear := next.GetSealed() == nil && old.GetSealed() == nil
	if command.GetNewUrl() || old.GetId() == 0 && !inClear || inClear && next.GetUrl() != old.GetUrl() {
		next.Account = c.account
	}
	switch {
	case old.GetId() == 0:
		next.Id = c.At.LogIndex
		err = c.beginWebhook(name)
	case command.GetDiscard():
		err = c.trimRefused(name, 0)
	case command.GetRetry():
		next.RetryIndex = c.At.LogIndex
	}
	if err != nil {
		return err
	}
	return webhookTable.put(c, next)
}

const (
	// TopicProblem is the action of webhooks for the problems in the status.
	TopicProblem = "problem"
	// WebhookFormatChat is the format of webhooks that send a line of text.
	WebhookFormatChat = "chat"
	// chatLevel is the level from which a webhook can have either.
	chatLevel = 7
)

// webhookLevel returns the level that a webhook's actions and format require: older releases would not send their events.
func webhookLevel(command *proto.Command) uint32 {
	switch actions := command.GetPutWebhook().GetWebhook().GetActions(); {
	case slices.Contains(actions, TopicProblem), command.GetPutWebhook().GetWebhook().GetFormat() == WebhookFormatChat:
		return chatLevel
	case slices.Contains(actions, TopicWithdrawal):
		return SightingsLevel
	case slices.Contains(actions, TopicBan), slices.Contains(actions, TopicException), slices.Contains(actions, TopicSigner):
		return trustEventsLevel
	case slices.Contains(actions, webhookActionVulnerability):
		return AdvisoriesLevel
	}
	return webhooksLevel
}

// beginWebhook gives a new webhook its place in the record of changes: that of its own creation, which is recorded next.
func (c *commandTx) beginWebhook(name string) error {
	if err := c.checkRoomForWebhook(name); err != nil {
		return err
	}
	serial, err := c.lastSerial()
	if err != nil {
		return err
	}
	return c.put(bucketWebhookProgress, keyOf(name), &proto.WebhookProgress{Name: name, Id: c.At.LogIndex, LogIndex: c.At.LogIndex, Serial: serial + 1})
}

func (c *commandTx) deleteWebhook(command *proto.DeleteWebhook) error {
	name := command.GetName()
	hook, err := webhookTable.unchanged(c, name, command.GetRevision())
	if err != nil {
		return err
	}
	c.about = hook.GetProject()
	return errors.Join(c.trimRefused(name, 0), c.Remove(bucketWebhookProgress, keyOf(name)), webhookTable.remove(c, name))
}

// LocalWebhook returns one of LocalWebhooks, or nil.
func (s *Store) LocalWebhook(name string) *proto.Webhook {
	return webhookTable.localNamed(s.machine, name)
}

// LocalWebhooks returns all webhooks by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalWebhooks() []*proto.Webhook { return webhookTable.local(s.machine) }

// WebhooksChanged returns a channel that is closed when LocalWebhooks may have changed.
func (s *Store) WebhooksChanged() <-chan struct{} { return webhookTable.changed(s.machine).Next() }

// Webhook returns a copy of a webhook, or nil if there is none. Error: ErrUnavailable.
func (s *Store) Webhook(ctx context.Context, name string) (*proto.Webhook, error) {
	if err := s.CatchUp(ctx); err != nil {
		return nil, err
	}
	return pb.CloneOf(s.LocalWebhook(name)), nil
}

// PutWebhook creates a webhook, or changes the revision that it names. Errors: ErrChanged, ErrInvalid, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutWebhook(ctx context.Context, put *proto.PutWebhook) error {
	hook := put.GetWebhook()
	put.NewUrl = hook.GetUrl() != s.LocalWebhook(hook.GetName()).GetUrl()
	return s.submit(ctx, put)
}

// DeleteWebhook deletes a webhook, unless it has changed since it was read. Errors: those of PutWebhook.
func (s *Store) DeleteWebhook(ctx context.Context, hook *proto.Webhook) error {
	return s.submit(ctx, &proto.DeleteWebhook{Name: hook.GetName(), Revision: hook.GetRevision()})
}

package metadata

import (
	"context"
	"errors"
	"slices"
	"strings"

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

func init() {
	declareCommand((*commandTx).putWebhook, commandKind{
		level:        webhooksLevel,
		action:       proto.ChangeAction_CHANGE_ACTION_WEBHOOK_CHANGED,
		subject:      func(c *proto.Command) string { return c.GetPutWebhook().GetWebhook().GetName() },
		contentLevel: webhookLevel,
	})
	declareCommand((*commandTx).deleteWebhook, commandKind{
		level:   webhooksLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_WEBHOOK_DELETED,
		subject: func(c *proto.Command) string { return c.GetDeleteWebhook().GetName() },
	})
}

func (c *commandTx) putWebhook(command *proto.PutWebhook) error {
	name := command.GetWebhook().GetName()
	if !isName(name) {
		return invalid("webhook name %q", name)
	}
	old, err := c.unchangedWebhook(name, command.GetWebhook().GetRevision())
	if err != nil {
		return err
	}
	next := pb.CloneOf(command.GetWebhook())
	if err := c.checkWebhookProject(next, command.GetProjectRevision()); err != nil {
		return err
	}
	next.Id, next.Account, next.RetryIndex, next.Revision = old.GetId(), old.GetAccount(), old.GetRetryIndex(), c.at.logIndex
	if next.GetUrl() != old.GetUrl() {
		next.Account = c.account
	}
	switch {
	case old.GetId() == 0:
		next.Id = c.at.logIndex
		err = c.beginWebhook(name)
	case command.GetDiscard():
		err = c.trimRefused(name, 0)
	case command.GetRetry():
		next.RetryIndex = c.at.logIndex
	}
	if err != nil {
		return err
	}
	c.webhooks = append(c.webhooks, name)
	return c.put(bucketWebhooks, keyOf(name), next)
}

// webhookLevel returns the level that a webhook's actions require: older releases would not send new findings.
func webhookLevel(command *proto.Command) uint32 {
	if slices.Contains(command.GetPutWebhook().GetWebhook().GetActions(), webhookActionVulnerability) {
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
	return c.put(bucketWebhookProgress, keyOf(name), &proto.WebhookProgress{Name: name, Id: c.at.logIndex, LogIndex: c.at.logIndex, Serial: serial + 1})
}

func (c *commandTx) deleteWebhook(command *proto.DeleteWebhook) error {
	name := command.GetName()
	if !isName(name) {
		return invalid("webhook name %q", name)
	}
	hook, err := c.unchangedWebhook(name, command.GetRevision())
	if err != nil {
		return err
	}
	c.about, c.webhooks = hook.GetProject(), append(c.webhooks, name)
	return errors.Join(c.trimRefused(name, 0), c.remove(bucketWebhookProgress, keyOf(name)), c.remove(bucketWebhooks, keyOf(name)))
}

// unchangedWebhook returns a webhook, empty if there is none, and refuses the command if its proposer saw another revision.
func (c *commandTx) unchangedWebhook(name string, revision uint64) (*proto.Webhook, error) {
	hook := &proto.Webhook{}
	_, err := c.record(bucketWebhooks, keyOf(name), hook)
	if err == nil && hook.GetRevision() != revision {
		err = refuse(proto.Refusal_REFUSAL_CHANGED, "webhook %s", name)
	}
	return hook, err
}

// publishWebhooks reads all webhooks, when the state is opened or replaced.
func (m *Machine) publishWebhooks(v view, level uint32) (err error) {
	var hooks []*proto.Webhook
	if level >= webhooksLevel {
		err = v.scan(bucketWebhooks, span{}, func(key, value []byte) error {
			hooks = append(hooks, &proto.Webhook{})
			return decode(bucketWebhooks, key, value, hooks[len(hooks)-1])
		})
	}
	if err == nil {
		m.webhooks.Store(&hooks)
		m.webhookBell.Raise()
	}
	return err
}

// republishWebhooks reads those that a transaction may have changed, and no others: there can be thousands.
func (m *Machine) republishWebhooks(names []string) error {
	if len(names) == 0 {
		return nil
	}
	return viewPending(m.db, m.pending.Load(), func(v view) error {
		hooks := slices.Clone(*m.webhooks.Load())
		for _, name := range names {
			i, known := findWebhook(hooks, name)
			if known {
				hooks = slices.Delete(hooks, i, i+1)
			}
			hook := &proto.Webhook{}
			if found, err := v.record(bucketWebhooks, keyOf(name), hook); err != nil {
				return err
			} else if found {
				hooks = slices.Insert(hooks, i, hook)
			}
		}
		m.webhooks.Store(&hooks)
		m.webhookBell.Raise()
		return nil
	})
}

// findWebhook returns where a name is or would be among webhooks that are sorted by name.
func findWebhook(hooks []*proto.Webhook, name string) (int, bool) {
	return slices.BinarySearchFunc(hooks, name, func(hook *proto.Webhook, name string) int { return strings.Compare(hook.GetName(), name) })
}

// LocalWebhook returns one of LocalWebhooks, or nil.
func (s *Store) LocalWebhook(name string) *proto.Webhook {
	hooks := s.LocalWebhooks()
	if i, found := findWebhook(hooks, name); found {
		return hooks[i]
	}
	return nil
}

// LocalWebhooks returns all webhooks by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalWebhooks() []*proto.Webhook { return *s.machine.webhooks.Load() }

// WebhooksChanged returns a channel that is closed when LocalWebhooks may have changed.
func (s *Store) WebhooksChanged() <-chan struct{} { return s.machine.webhookBell.Next() }

// Webhook returns a copy of a webhook, or nil if there is none. Error: ErrUnavailable.
func (s *Store) Webhook(ctx context.Context, name string) (*proto.Webhook, error) {
	if err := s.CatchUp(ctx); err != nil {
		return nil, err
	}
	return pb.CloneOf(s.LocalWebhook(name)), nil
}

// PutWebhook creates a webhook, or changes the revision that it names. Errors: ErrChanged, ErrInvalid, ErrLevel, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutWebhook(ctx context.Context, put *proto.PutWebhook) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_PutWebhook{PutWebhook: put}})
	return err
}

// DeleteWebhook deletes a webhook, unless it has changed since it was read. Errors: those of PutWebhook.
func (s *Store) DeleteWebhook(ctx context.Context, hook *proto.Webhook) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_DeleteWebhook{DeleteWebhook: &proto.DeleteWebhook{
		Name: hook.GetName(), Revision: hook.GetRevision(),
	}}})
	return err
}

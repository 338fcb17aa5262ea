package metadata

import (
	"cmp"
	"errors"

	"github.com/atollregistry/atoll/proto"
)

func (c *commandTx) adoptWebhook(hook *proto.Webhook, from *proto.FollowedRecord) error {
	if key := from.GetKey().GetKey(); hook == nil {
		return errors.Join(c.trimRefused(string(key), 0), c.remove(bucketWebhookProgress, key), c.copyRecord(from))
	}
	return errors.Join(c.skipEvents(hook), c.copyRecord(from))
}

// skipEvents makes a webhook begin with the next change.
func (c *commandTx) skipEvents(hook *proto.Webhook) error {
	serial, err := c.lastSerial()
	if err != nil {
		return err
	}
	progress := &proto.WebhookProgress{Name: hook.GetName(), Id: hook.GetId(), LogIndex: c.at.logIndex, Serial: serial}
	return c.put(bucketWebhookProgress, keyOf(hook.GetName()), progress)
}

// handOverEvents decides where webhooks go on when the cluster's role changes.
func (c *commandTx) handOverEvents(old, next *proto.Site) error {
	if !isPrimary(next) || isPrimary(old) || old.GetYielded() { // After yielding, they have gone on with this site's own events.
		return nil
	}
	hooks, err := recordsIn[*proto.Webhook](c.view, webhookTable.bucket, span{})
	for _, hook := range hooks {
		err = cmp.Or(err, c.skipEvents(hook))
	}
	return err
}

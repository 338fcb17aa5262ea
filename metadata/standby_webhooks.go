package metadata

import (
	"errors"
	"sort"

	"github.com/atollregistry/atoll/proto"
)

// A site's own changes are events only there. After a planned switch it goes on sending them. A site that loses its role in any other
// way counts them as dropped, since the new primary may lack their images.

// owedScan bounds the changes that are read to count those events. Older changes all count, as when they expire.
const owedScan = 10_000

func sendsEvents(site *proto.Site) bool { return isPrimary(site) || site.GetYielded() }

func (c *commandTx) adoptWebhook(hook *proto.Webhook, from *proto.FollowedRecord) error {
	if key := from.GetKey().GetKey(); hook == nil {
		return errors.Join(c.trimRefused(string(key), 0), c.Remove(bucketWebhookProgress, key), c.copyRecord(from))
	}
	if c.level < RescueLevel {
		return errors.Join(c.skipEvents(hook), c.copyRecord(from))
	}
	progress, err := c.webhookProgress(hook.GetName(), hook.GetId())
	if err == nil && progress == nil { // It is new, or replaces one of that name.
		err = errors.Join(c.trimRefused(hook.GetName(), 0), c.skipEvents(hook))
	}
	return errors.Join(err, c.copyRecord(from))
}

// skipEvents makes a webhook begin with the next change.
func (c *commandTx) skipEvents(hook *proto.Webhook) error {
	serial, err := c.lastSerial()
	if err != nil {
		return err
	}
	progress := &proto.WebhookProgress{Name: hook.GetName(), Id: hook.GetId(), LogIndex: c.At.LogIndex, Serial: serial}
	return c.put(bucketWebhookProgress, keyOf(hook.GetName()), progress)
}

// handOverEvents decides where webhooks go on when the cluster's role changes.
func (c *commandTx) handOverEvents(old, next *proto.Site) error {
	if c.level >= RescueLevel && sendsEvents(old) != sendsEvents(next) {
		return c.dropOwedEvents(sendsEvents(old))
	}
	if !isPrimary(next) || isPrimary(old) || old.GetYielded() { // After yielding, they have gone on with this site's own events.
		return nil
	}
	hooks, err := c.view.recordsIn[*proto.Webhook](webhookTable.bucket, span{})
	if err != nil {
		return err
	}
	for _, hook := range hooks {
		if err := c.skipEvents(hook); err != nil {
			return err
		}
	}
	return nil
}

// dropOwedEvents makes all webhooks go on with the next change, and counts the events that they miss. Unless the site was sending, the
// changes that are too old to be read are the primary's, and don't count.
func (c *commandTx) dropOwedEvents(wasSending bool) error {
	all, err := c.view.recordsIn[*proto.WebhookProgress](bucketWebhookProgress, span{})
	if err != nil || len(all) == 0 {
		return err
	}
	events, read, err := c.lastEvents()
	if err != nil {
		return err
	}
	for _, progress := range all {
		reached := PlaceReached(progress)
		owed := sort.Search(len(events), func(i int) bool { return !reached.Before(events[i]) })
		progress.Dropped += uint64(owed)
		if wasSending && reached.Before(read.Dropped) {
			progress.Dropped += read.DroppedSerial - min(read.DroppedSerial, progress.GetSerial())
		}
		progress.LogIndex = c.At.LogIndex
		progress.Number = 0
		progress.Serial = read.LastSerial
		progress.FailingSinceUnixMs = 0
		if err := c.put(bucketWebhookProgress, keyOf(progress.GetName()), progress); err != nil {
			return err
		}
	}
	return nil
}

// lastEvents returns the places of the events among the feed's last owedScan changes, newest first, and the bounds of those changes.
func (v view) lastEvents() (events []ChangePlace, read FeedBounds, err error) {
	if read, err = (Feed{evicted: evictedOfAll}).bounds(v); err != nil {
		return nil, read, err
	}
	err = v.scanChangesBack(lastPlace, func(change RecordedChange) error {
		switch {
		case !read.Dropped.Before(change.Place):
			return errStop
		case change.GetSerial()+owedScan <= read.LastSerial:
			read.Dropped = change.Place
			read.DroppedSerial = change.GetSerial()
			return errStop
		case isEvent(change.Change):
			events = append(events, change.Place)
		}
		return nil
	})
	return events, read, err
}

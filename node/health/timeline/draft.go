package timeline

import (
	"slices"
	"strings"
	"time"
	"unicode"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// flapWindow is how soon after its end something must recur, with the same cause, to be the same entry.
const flapWindow = 10 * time.Minute

// lastTime begins the reason of an entry whose latest occurrence is not explained yet.
const lastTime = "the time before, "

// topic is what all occurrences of an entry have in common.
type topic struct{ kind, node, subject string }

func topicOf(entry *proto.TimelineEntry) topic { return topic{entry.Kind, entry.Node, entry.Subject} }

// occurrence has its times in Unix milliseconds. until is 0 while it lasts.
type occurrence struct {
	since, until int64
	approximate  bool
	reason       string
}

func moment(at int64, reason string) occurrence {
	return occurrence{since: at, until: at, reason: reason}
}

// draft collects changes of entries. It does not touch the stored ones.
type draft struct {
	stored, changed []*proto.TimelineEntry
	// held are the topics whose entries stay open.
	held map[topic]bool
}

// latest returns a topic's newest entry; nil if it has none.
func (d *draft) latest(t topic) *proto.TimelineEntry {
	for _, entries := range [][]*proto.TimelineEntry{d.changed, d.stored} {
		for _, entry := range slices.Backward(entries) {
			if topicOf(entry) == t {
				return entry
			}
		}
	}
	return nil
}

func isOpen(entry *proto.TimelineEntry) bool { return entry != nil && entry.UntilUnixMs == 0 }

// endsNear reports whether an entry has ended within flapWindow of a time.
func endsNear(entry *proto.TimelineEntry, at int64) bool {
	return entry != nil && max(at-entry.UntilUnixMs, entry.UntilUnixMs-at) <= flapWindow.Milliseconds()
}

// edit returns the copy of an entry that will be written.
func (d *draft) edit(entry *proto.TimelineEntry) *proto.TimelineEntry {
	if !slices.Contains(d.changed, entry) {
		entry = pb.CloneOf(entry)
		d.changed = append(d.changed, entry)
	}
	return entry
}

// add records one more occurrence of a topic that is not open.
func (d *draft) add(t topic, o occurrence) {
	entry := d.latest(t)
	if endsNear(entry, o.since) {
		o.since = max(o.since, entry.UntilUnixMs)
	}
	switch last := strings.TrimPrefix(entry.GetReason(), lastTime); {
	case endsNear(entry, o.since) && isSameCause(last, o.reason):
	case endsNear(entry, o.since) && o.reason == "" && (last == reasonRanOn || last == reasonRestarted): // Only its end tells.
		o.reason = lastTime + last
	default:
		entry = &proto.TimelineEntry{Kind: t.kind, Node: t.node, Subject: t.subject, FirstUnixMs: o.since}
	}
	entry = d.edit(entry)
	entry.Count++
	entry.EarlierMs += entry.UntilUnixMs - entry.SinceUnixMs
	entry.SinceUnixMs = o.since
	entry.UntilUnixMs = 0
	entry.Approximate = o.approximate
	entry.Reason = clip(o.reason)
	if o.until != 0 {
		d.end(t, o.until)
	}
}

// hold records that something lasts.
func (d *draft) hold(t topic, o occurrence) {
	d.held[t] = true
	if isOpen(d.latest(t)) {
		d.explain(t, o.reason)
	} else {
		d.add(t, o)
	}
}

// explain gives a topic's latest occurrence a reason, unless it has one. If that is another cause than before, it gets its own entry.
func (d *draft) explain(t topic, reason string) {
	entry := d.latest(t)
	last, presumed := strings.CutPrefix(entry.Reason, lastTime)
	if reason == "" || entry.Reason != "" && !presumed {
		return
	}
	entry = d.edit(entry)
	if presumed && !isSameCause(last, reason) {
		entry = d.splitOffLatest(entry, last)
	}
	entry.Reason = clip(reason)
}

// splitOffLatest returns a new entry for the latest occurrence. Of the earlier ones, only the beginning and the total time are known.
func (d *draft) splitOffLatest(earlier *proto.TimelineEntry, reason string) *proto.TimelineEntry {
	latest := d.edit(&proto.TimelineEntry{
		Kind: earlier.Kind, Node: earlier.Node, Subject: earlier.Subject, Count: 1, Approximate: earlier.Approximate,
		FirstUnixMs: earlier.SinceUnixMs, SinceUnixMs: earlier.SinceUnixMs, UntilUnixMs: earlier.UntilUnixMs,
	})
	earlier.Count--
	earlier.Reason, earlier.Approximate = reason, earlier.Count > 1
	earlier.SinceUnixMs, earlier.UntilUnixMs = earlier.FirstUnixMs, earlier.FirstUnixMs+earlier.EarlierMs
	earlier.EarlierMs = 0
	return latest
}

// isSameCause compares two reasons without their measurements, which are the words that begin with a digit.
func isSameCause(a, b string) bool {
	isMeasurement := func(word string) bool { return unicode.IsDigit(rune(word[0])) }
	return slices.Equal(slices.DeleteFunc(strings.Fields(clip(a)), isMeasurement), slices.DeleteFunc(strings.Fields(clip(b)), isMeasurement))
}

// end closes a topic's entry, if that is open.
func (d *draft) end(t topic, at int64) {
	if entry := d.latest(t); isOpen(entry) {
		d.edit(entry).UntilUnixMs = max(at, entry.SinceUnixMs)
	}
}

// endOthers closes the entries that are not held.
func (d *draft) endOthers(at int64) {
	for _, entry := range d.stored {
		if isOpen(entry) && !d.held[topicOf(entry)] {
			d.end(topicOf(entry), at)
		}
	}
}

func clip(text string) string {
	const ellipsis = "…"
	return brief.Text(text, metadata.MaxTimelineText-len(ellipsis), ellipsis)
}

package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	feedClients = 4
	// kindEvents reads the feed after a cursor.
	kindEvents = "events"
)

// feed has clients that push new tags and follow the events with their cursors, on changing nodes. Each must get every push
// that was acknowledged before it asked, none twice, and all in the order that the others get.
type feed struct {
	common
	repository *repository
	// readers are those of the clients, by their numbers, and then those of the last looks.
	readers []*feedReader

	mu    sync.Mutex // guards acked
	acked []string
}

// feedReader is what one client has read.
type feedReader struct {
	cursor string
	tags   []string
	// checked counts the acknowledged tags that it has looked for.
	checked int
}

// NewFeed returns the workload of events.
func NewFeed() Workload {
	w := &feed{common: newCommon("feed")}
	w.repository = newRepository("feed", w.found)
	for range feedClients {
		w.readers = append(w.readers, &feedReader{})
	}
	return w
}

// Run implements Workload.
func (w *feed) Run(ctx context.Context, env *Env) error {
	if err := w.repository.setUp(ctx, env); err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	content, _ := w.repository.manifest("anchor")
	return drive(ctx, env, w.name, feedClients, w.pause, func(ctx context.Context, s *Session) error {
		if tag := uniqueTag(s, "event"); putOnce(ctx, s, w.repository, tag, content, registry.ManifestType) {
			w.mu.Lock()
			w.acked = append(w.acked, tag)
			w.mu.Unlock()
		}
		s.History.Add(*w.read(ctx, s, w.readers[s.Client]))
		return nil
	})
}

// read goes on from a reader's cursor. The whole lines of a reply that breaks off count.
func (w *feed) read(ctx context.Context, s *Session, r *feedReader) *history.Op {
	w.mu.Lock()
	due := w.acked[r.checked:]
	w.mu.Unlock()
	op := &history.Op{Kind: kindEvents, Key: w.repository.name, Input: r.cursor, Outcome: history.Unknown}
	query := url.Values{"repository": {w.repository.name}, "action": {"tag_moved"}, "after": {r.cursor}}
	reply, err := s.Do(ctx, op, http.MethodGet, apiPath("/events", query), nil)
	if op.Status == http.StatusGone {
		w.found.add(Lost, "%s no longer has the events after %s at %s", op.Node, r.cursor, seconds(op.Return))
	}
	if op.Status != http.StatusOK {
		return op
	}
	for line := range bytes.Lines(reply.Body) {
		var event struct{ Cursor, Tag, Code string }
		if json.Unmarshal(line, &event) != nil || event.Code != "" {
			return op
		}
		if slices.Contains(r.tags, event.Tag) {
			w.found.add(NotLinearizable, "%s has sent client %d the event of %s again at %s", op.Node, s.Client, event.Tag, seconds(op.Return))
		} else if event.Tag != "" {
			r.tags = append(r.tags, event.Tag)
		}
		r.cursor = event.Cursor
	}
	if err != nil {
		return op
	}
	for _, tag := range due {
		if !slices.Contains(r.tags, tag) {
			w.found.add(Stale, "%s was acknowledged, and client %d lacks its event after asking %s at %s", tag, s.Client, op.Node, seconds(op.Call))
		}
	}
	r.checked, op.Outcome = r.checked+len(due), history.OK
	return op
}

// Look implements Workload. Each node is asked for the whole feed.
func (w *feed) Look(ctx context.Context, env *Env) error {
	return w.askAll(ctx, env, []string{kindEvents}, func(ctx context.Context, s *Session, _ string) *history.Op {
		r := &feedReader{}
		w.readers = append(w.readers, r)
		return w.read(ctx, s, r)
	})
}

// Judge implements Workload.
func (w *feed) Judge(context.Context, *Env) ([]Anomaly, error) {
	longest := slices.MaxFunc(w.readers, func(a, b *feedReader) int { return len(a.tags) - len(b.tags) })
	for n, r := range w.readers {
		for i, tag := range r.tags {
			if tag != longest.tags[i] {
				w.found.add(NotLinearizable, "event %d is %s for reader %d, and %s for another", i, tag, n, longest.tags[i])
				break
			}
		}
	}
	return w.found.all(), nil
}

package webhook

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// recordInterval is how often progress is recorded, and so how much may be sent again by the next leader.
	recordInterval = time.Second
	// idleAtOnce is for how many webhooks that have sent nothing it is recorded at a time, those furthest behind first. Every push moves
	// every webhook, and would otherwise write thousands of records.
	idleAtOnce = metadata.MaxWebhooks
)

// leader is what the senders share while this node leads.
type leader struct {
	*Webhooks
	writes writeRate

	mu sync.Mutex
	// progress is ahead of the state's, by the webhook's id. It outlives a sender whose webhook is changed.
	progress map[uint64]*proto.WebhookProgress
}

// Lead sends the cluster's changes until ctx ends, which must be when this node no longer leads.
func (w *Webhooks) Lead(ctx context.Context) {
	l := &leader{Webhooks: w, progress: map[uint64]*proto.WebhookProgress{}}
	defer loop.Start(ctx, func(ctx context.Context) { w.forEach(ctx, l.send) })()
	for loop.Poll(ctx, recordInterval) == nil {
		if err := l.record(ctx); err != nil && ctx.Err() == nil {
			w.Log.Warn().Err(err).Msg("cannot record the progress of webhooks, will try again")
		}
	}
}

// record writes the progress that the state lacks, and forgets that of webhooks that are gone.
func (l *leader) record(ctx context.Context) error {
	var busy, idle []*proto.WebhookProgress
	behind := map[*proto.WebhookProgress]uint64{} // the log index on record for each of the idle ones
	for _, hook := range l.Store.LocalWebhooks() {
		recorded, err := l.Store.WebhookProgress(hook)
		if err != nil {
			return err
		}
		switch reached := l.reached(hook); {
		case reached == nil || !isAhead(reached, recorded):
		case hasNews(reached, recorded):
			busy = append(busy, reached)
		default:
			idle = append(idle, reached)
			behind[reached] = recorded.GetLogIndex()
		}
	}
	slices.SortFunc(idle, func(a, b *proto.WebhookProgress) int { return cmp.Compare(behind[a], behind[b]) })
	l.mu.Lock()
	maps.DeleteFunc(l.progress, func(id uint64, p *proto.WebhookProgress) bool { return l.Store.LocalWebhook(p.GetName()).GetId() != id })
	l.mu.Unlock()
	return l.Store.AdvanceWebhooks(ctx, append(busy, idle[:min(len(idle), idleAtOnce)]...))
}

// hasNews reports whether a webhook has done more than pass over changes that it does not want.
func hasNews(reached, recorded *proto.WebhookProgress) bool {
	return reached.GetDelivered() != recorded.GetDelivered() || reached.GetFailed() != recorded.GetFailed() || reached.GetDropped() != recorded.GetDropped()
}

func isAhead(reached, recorded *proto.WebhookProgress) bool {
	return !metadata.PlaceReached(reached).Before(metadata.PlaceReached(recorded)) && !pb.Equal(reached, recorded)
}

// reached returns a copy of a webhook's progress; nil before load.
func (l *leader) reached(hook *proto.Webhook) *proto.WebhookProgress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return pb.CloneOf(l.progress[hook.GetId()])
}

// load returns a webhook's progress, which only its sender may change, under mu; nil if the webhook is gone.
func (l *leader) load(ctx context.Context, hook *proto.Webhook) (*proto.WebhookProgress, error) {
	if err := l.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	recorded, err := l.Store.WebhookProgress(hook)
	if err != nil || recorded == nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.progress[hook.GetId()] == nil {
		l.progress[hook.GetId()] = recorded
	}
	return l.progress[hook.GetId()], nil
}

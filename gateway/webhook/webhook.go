// Package webhook sends events to HTTP endpoints.
//
// There is no queue. For each webhook the leader reads the record of changes from the webhook's place, and sends one event at a
// time. The place moves past an event only once it is delivered or set aside in the state, and is recorded once a second. So
// whoever leads next misses nothing and repeats at most that second, and an endpoint that is down takes no memory.
//
// Pulls are not on record: the node that serves one sends it, once (pulls.go). Nor are the problems of the status, which go before
// all events (problems.go).
package webhook

import (
	"context"
	"fmt"
	"sync"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Config is what a node needs to send events.
type Config struct {
	Store *metadata.Store
	// Changes is Store.ChangesAfter with a limit, shared among readers.
	Changes func(after metadata.ChangePlace) (changes []metadata.RecordedChange, to metadata.ChangePlace, more bool, err error)
	Guard   outbound.Guard
	// Registry is the registry's URL in events that no client has caused.
	Registry string
	Log      zerolog.Logger
}

// Webhooks sends a node's events.
type Webhooks struct {
	Config
	pulls pullQueues
	// senders has the *sender of each webhook by its id, while this node leads.
	senders sync.Map
}

// New returns Webhooks for Lead and SendPulls. It starts nothing.
func New(cfg Config) *Webhooks { return &Webhooks{Config: cfg} }

// forEach runs work for each webhook that is not paused, until ctx ends. When a webhook changes, its work is ended and begun anew.
func (w *Webhooks) forEach(ctx context.Context, work func(context.Context, *proto.Webhook)) {
	loop.ForEach(ctx, w.Store.WebhooksChanged, w.active, work)
}

// active returns the webhooks that are not paused, by name and revision.
func (w *Webhooks) active() map[string]*proto.Webhook {
	hooks := map[string]*proto.Webhook{}
	for _, hook := range w.Store.LocalWebhooks() {
		if !hook.GetPaused() {
			hooks[fmt.Sprint(hook.GetName(), " ", hook.GetRevision())] = hook
		}
	}
	return hooks
}

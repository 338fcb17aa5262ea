// Package issuerkeys keeps the keys of workloads' issuers up to date.
//
// Only the keys in the replicated state count, so all nodes agree on them, and need no issuer when they start. Each node fetches them
// now and then, and when a token names an unknown one. It writes them if they differ, on the condition that the record is still the one
// from before its request: a slow answer never brings back a withdrawn key. A fetch that fails changes nothing.
package issuerkeys

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/time/rate"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/settings"
	"github.com/atollregistry/atoll/proto"
)

const (
	// fetchEvery is how long a withdrawn key may still count.
	fetchEvery = 5 * time.Minute
	// fetchPause and fetchBurst bound the requests to an issuer, since anybody can forge a token with an unknown key.
	fetchPause = 10 * time.Second
	fetchBurst = 6
	// keyWait is how long a login waits for its key.
	keyWait = 3 * time.Second
)

// Keeper implements login.WorkloadKeys and issuers.Keeper.
type Keeper struct {
	Store *metadata.Store
	Auth  settings.AuthConfig
	Guard *outbound.Guard
	Log   zerolog.Logger

	// transport replaces the network in tests.
	transport http.RoundTripper
	// watches has a *watch for each source that is being followed.
	watches sync.Map
	// unknownKeys counts the tokens that were refused for their keys, and lastUnknown describes the last one.
	unknownKeys atomic.Uint64
	lastUnknown atomic.Pointer[unknownKey]
}

// source is where an issuer's keys come from.
type source struct{ name, url, ca, token string }

func sourceOf(issuer *proto.Issuer) source {
	return source{issuer.GetName(), issuer.GetUrl(), issuer.GetCa(), issuer.GetToken()}
}

type watch struct {
	// wanted asks for a fetch ahead of time.
	wanted chan struct{}
	// outage is nil if the last fetch has worked.
	outage atomic.Pointer[outage]
}

// Issuers returns all by name.
func (k *Keeper) Issuers() []*proto.Issuer { return k.Store.LocalIssuers() }

// Run follows all issuers that have a URL, until the context ends.
func (k *Keeper) Run(ctx context.Context) {
	loop.ForEach(ctx, k.Store.IssuersChanged, func() map[source]source {
		sources := map[source]source{}
		for _, issuer := range k.Issuers() {
			if from := sourceOf(issuer); from.url != "" {
				sources[from] = from
			}
		}
		return sources
	}, k.follow)
}

func (k *Keeper) follow(ctx context.Context, from source) {
	w := &watch{wanted: make(chan struct{}, 1)}
	k.watches.Store(from, w)
	defer k.watches.CompareAndDelete(from, w)
	pace := rate.NewLimiter(rate.Every(fetchPause), fetchBurst)
	for pace.Wait(ctx) == nil {
		err := k.refresh(ctx, from)
		if ctx.Err() != nil {
			return
		}
		pause := fetchEvery
		if failing := w.note(err); failing != nil {
			k.Log.Warn().Err(err).Str("issuer", from.name).Msg("the issuer's keys can't be updated")
			pause = min(fetchEvery, fetchPause+time.Since(failing.since))
		}
		await.Signal(ctx, w.wanted, pause)
	}
}

func (k *Keeper) refresh(ctx context.Context, from source) (err error) {
	old := k.Store.LocalIssuer(from.name)
	if sourceOf(old) != from {
		return nil
	}
	next := pb.CloneOf(old)
	if next.Keys, err = k.Fetch(ctx, old); err != nil || pb.Equal(old, next) {
		return err
	}
	conflict := metadata.CheckIssuerApart(next, k.Issuers())
	if conflict != nil { // Another issuer can block new keys, but not the withdrawal of old ones.
		next.Keys = slices.DeleteFunc(next.Keys, func(key *proto.IssuerKey) bool {
			return !slices.ContainsFunc(old.GetKeys(), func(had *proto.IssuerKey) bool { return pb.Equal(had, key) })
		})
	}
	if !pb.Equal(old, next) {
		err = k.Store.PutIssuer(ctx, next)
	}
	if errors.Is(err, metadata.ErrChanged) { // Mostly, another node was faster.
		k.hurry(old)
		return nil
	}
	return cmp.Or(err, conflict)
}

// watchOf returns nil for an issuer whose keys this node does not fetch.
func (k *Keeper) watchOf(issuer *proto.Issuer) *watch {
	found, _ := k.watches.Load(sourceOf(issuer))
	w, _ := found.(*watch)
	return w
}

func (k *Keeper) hurry(issuer *proto.Issuer) {
	if w := k.watchOf(issuer); w != nil {
		loop.Nudge(w.wanted)
	}
}

// Await has the suspects' keys fetched, and reports whether one of them gets the key in time. If none does, the status tells of it.
func (k *Keeper) Await(ctx context.Context, unknown login.UnknownKey) bool {
	if len(unknown.Suspects) == 0 {
		return false
	}
	var patience time.Duration
	for _, issuer := range unknown.Suspects {
		if issuer.GetUrl() != "" {
			k.hurry(issuer)
			patience = keyWait
		}
	}
	// containerd asks four times for each pull.
	if last := k.lastUnknown.Load(); last != nil && last.ID == unknown.ID && time.Since(last.at) < keyWait {
		k.unknownKeys.Add(1)
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for changed := k.Store.IssuersChanged(); !k.hasArrived(unknown); changed = k.Store.IssuersChanged() {
		select {
		case <-changed:
		case <-ctx.Done():
			k.unknownKeys.Add(1)
			k.lastUnknown.Store(&unknownKey{unknown, time.Now()})
			return false
		}
	}
	return true
}

// unknownKey is a token's key that has not arrived.
type unknownKey struct {
	login.UnknownKey
	at time.Time
}

// hasArrived reports whether some issuer has a key of that id which was not tried. An issuer may use an id again for a new key.
func (k *Keeper) hasArrived(unknown login.UnknownKey) bool {
	for _, issuer := range k.Issuers() {
		hasID := slices.ContainsFunc(issuer.GetKeys(), func(key *proto.IssuerKey) bool { return key.GetId() == unknown.ID })
		if hasID && !slices.Contains(unknown.Tried, issuer) {
			return true
		}
	}
	return false
}

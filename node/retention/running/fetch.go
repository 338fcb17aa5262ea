package running

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// fetchPause is the least time between two looks for images to fetch. A long look rests restFactor times as long.
	fetchPause = 10 * time.Second
	restFactor = 100
)

// fetchPauses keep an image that can't be had from using up the upstream's rate limit.
var fetchPauses = loop.Backoff{First: time.Minute, Max: 6 * time.Hour}

// attempts are the fetches of an image that is not whole yet.
type attempts struct {
	count int
	next  time.Time
}

// Fetch completes the running images of the upstreams that keep those, until ctx ends. It is a duty of the leader.
func (k *Keeper) Fetch(ctx context.Context) {
	keeping := func() map[string]string {
		names := map[string]string{}
		for _, source := range k.Store.LocalUpstreams() {
			if source.GetKeepRunning() {
				names[fmt.Sprint(source.GetName(), " ", source.GetRevision())] = source.GetName()
			}
		}
		return names
	}
	loop.ForEach(ctx, k.Store.UpstreamsChanged, keeping, k.fetchFrom)
}

// fetchFrom works for one revision of an upstream, so that none waits for another's rate limit, and new settings end the pauses.
func (k *Keeper) fetchFrom(ctx context.Context, upstream string) {
	var lacking map[imageName]attempts
	for pause := fetchPause; loop.Sleep(ctx, pause) == nil; {
		began := time.Now()
		lacking = k.findLacking(upstream, lacking)
		pause = max(fetchPause, restFactor*time.Since(began))
		for name, tried := range lacking {
			if ctx.Err() != nil || time.Now().Before(tried.next) {
				continue
			}
			if err := k.Upstreams.FetchImage(outbound.InBackground(ctx), name.repository, name.reference); err != nil && ctx.Err() == nil {
				k.Log.Warn().Err(err).Str("repository", name.repository).Str("reference", name.reference).Msg("a running image is not fetched yet")
			}
			lacking[name] = attempts{tried.count + 1, time.Now().Add(fetchPauses.After(tried.count + 1))}
		}
	}
}

// findLacking returns the images to fetch, with their attempts so far. It ignores errors, since a damaged state ends the node.
func (k *Keeper) findLacking(upstream string, earlier map[imageName]attempts) map[imageName]attempts {
	lacking := map[imageName]attempts{}
	var last imageName
	for record, err := range k.Store.LocalRunning(upstream+"/", nil, func(string) bool { return true }) {
		name := imageName{record.GetRepository(), record.GetReference()}
		if err != nil || name == last {
			continue
		}
		last = name
		if stock, _ := k.Store.LocalStock(name.repository, name.reference); stock.Partial+stock.Absent > 0 {
			lacking[name] = earlier[name]
		}
	}
	return lacking
}

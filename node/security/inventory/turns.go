package inventory

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
)

const (
	// maxQueueLooks is how far into the queue of new layers a node looks for those of other projects.
	maxQueueLooks = 50_000
	// homesTurn is how long a new layer is left to its home, which caches it in the same read.
	homesTurn = 2 * time.Second
)

// newLayers returns new layers that are due, in an order in which projects take turns. A gate may be waiting for them, so one
// project's pushes must not keep those of another waiting.
func (r *Reader) newLayers(now int64) (due []metadata.QueuedLayer, err error) {
	store := r.Inventory.store
	digests, err := store.LocalQueuedDigests(metadata.LayersNew, maxQueueLooks)
	if err != nil {
		return nil, err
	}
	if r.projects == nil || len(r.projects) > 2*len(digests) { // Most have left the queue.
		r.projects = map[string]string{}
	}
	oldest := map[string][]string{}
	for _, digest := range digests {
		project, known := r.projects[digest]
		if !known {
			if project, err = store.LocalProjectOfBlob(digest); err != nil {
				return nil, err
			}
			r.projects[digest] = project
		}
		if len(oldest[project]) < choices {
			oldest[project] = append(oldest[project], digest)
		}
	}
	due, err = r.dueInTurns(oldest, now)
	return slices.DeleteFunc(due, func(layer metadata.QueuedLayer) bool { return r.isLeftToItsHome(layer, now) }), err
}

// isLeftToItsHome reports whether another node gets the first chance at a new layer. The time at which that was queued
// is the state's, which may be ahead of this node's.
func (r *Reader) isLeftToItsHome(layer metadata.QueuedLayer, now int64) bool {
	waited := time.Duration(now-layer.State.GetTimeUnixMs()) * time.Millisecond
	if layer.State.GetTries() > 0 || waited.Abs() >= homesTurn {
		return false
	}
	blob, err := r.Inventory.store.LocalLayerBlob(layer.Digest)
	return err == nil && r.Inventory.shards.IsPrefetchedElsewhere(blob)
}

// dueInTurns returns the first layers that are due, of at most choices digests for each project.
func (r *Reader) dueInTurns(projects map[string][]string, now int64) (due []metadata.QueuedLayer, _ error) {
	for _, digest := range inTurns(slices.Collect(maps.Values(projects))) {
		state, _, err := r.Inventory.store.LocalLayer(digest)
		if err != nil || len(due) == choices {
			return due, err
		}
		if isWaiting(state) && r.isDue(state, now) {
			due = append(due, metadata.QueuedLayer{Digest: digest, State: state})
		}
	}
	return due, nil
}

// inTurns returns one digest of each project, then another of each, and so on. All else is random, so that nodes seldom collide.
func inTurns(projects [][]string) []string {
	turns := make([][]string, choices)
	for _, digests := range shuffled(projects) {
		for turn, digest := range shuffled(digests) {
			turns[turn] = append(turns[turn], digest)
		}
	}
	return slices.Concat(turns...)
}

func shuffled[T any](list []T) []T {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

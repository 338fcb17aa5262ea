package inventory

import (
	"maps"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxAwaitingProjects bounds the projects with awaited layers. Each has choices of them at most.
	maxAwaitingProjects = 256
	// maxHurried is after how many awaited batches any other has a turn, so that one project's pulls can't starve the others.
	maxHurried = 8
)

// awaited has the layers for which clients of this node wait at a gate, until a node claims them. It is safe for concurrent use.
type awaited struct {
	mu        sync.Mutex
	byProject map[string][]string
}

// Hurry has this node read the layers of an image before others, since a client waits for it.
func (i *Inventory) Hurry(repository, digest string) {
	image, _ := i.store.LocalLayeredImage(repository, digest) // One that has gone has no layers.
	for _, layer := range image.Layers {
		if layer.Linked && isWaiting(layer.State) {
			i.awaited.add(policy.ProjectName(repository), layer.GetDigest())
		}
	}
}

func isWaiting(state *proto.LayerState) bool {
	return state.GetPhase() == proto.LayerPhase_LAYER_PHASE_WAITING
}

// add adds a layer for one project only, since a batch must not name it twice.
func (a *awaited) add(project, digest string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, digests := range a.byProject {
		if slices.Contains(digests, digest) {
			return
		}
	}
	if len(a.byProject) < maxAwaitingProjects && len(a.byProject[project]) < choices {
		a.byProject[project] = append(a.byProject[project], digest)
	}
}

// awaitedLayers returns the awaited layers that are due, and forgets those that wait no more.
func (r *Reader) awaitedLayers(now int64) ([]metadata.QueuedLayer, error) {
	a := &r.Inventory.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	for project, digests := range a.byProject {
		a.byProject[project] = slices.DeleteFunc(digests, func(digest string) bool {
			state, _, _ := r.Inventory.store.LocalLayer(digest) // After an error it is read in its turn.
			return !isWaiting(state)
		})
	}
	maps.DeleteFunc(a.byProject, func(_ string, digests []string) bool { return len(digests) == 0 })
	return r.dueInTurns(a.byProject, now)
}

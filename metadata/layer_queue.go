package metadata

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// LayerQueue is a part of the layers that are not examined so far, in the order of LayerState.time_unix_ms.
type LayerQueue string

// The queues: layers of new images, other layers that wait, those that a node is reading, and those that were given up.
const (
	LayersNew         LayerQueue = "n"
	LayersBacklog     LayerQueue = "o"
	LayersReading     LayerQueue = "r"
	LayersNotExamined LayerQueue = "x"
)

// oldLayersPage is how many manifests one QueueOldLayers looks at.
const oldLayersPage = 200

// phaseCounters are the keys in bucketCluster that count layers.
var phaseCounters = map[proto.LayerPhase]string{
	proto.LayerPhase_LAYER_PHASE_WAITING:      declareRawKey("layers-waiting", InventoryLevel, leftOut(ofLayers)),
	proto.LayerPhase_LAYER_PHASE_READING:      declareRawKey("layers-reading", InventoryLevel, leftOut(ofLayers)),
	proto.LayerPhase_LAYER_PHASE_EXAMINED:     declareRawKey("layers-examined", InventoryLevel, leftOut(ofLayers)),
	proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED: declareRawKey("layers-not-examined", InventoryLevel, leftOut(ofLayers)),
}

func init() {
	declareCommand((*commandTx).queueOldLayers, commandKind{level: InventoryLevel, atStandby: true})
}

// layerQueueKey returns a state's key in bucketLayerQueue, or nil if it is in no queue.
func layerQueueKey(digest string, state *proto.LayerState) []byte {
	var queue LayerQueue
	switch phase := state.GetPhase(); {
	case phase == proto.LayerPhase_LAYER_PHASE_WAITING && state.GetBacklog():
		queue = LayersBacklog
	case phase == proto.LayerPhase_LAYER_PHASE_WAITING:
		queue = LayersNew
	case phase == proto.LayerPhase_LAYER_PHASE_READING:
		queue = LayersReading
	case phase == proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED:
		queue = LayersNotExamined
	default:
		return nil
	}
	return append([]byte(queue), timeKey(state.GetTimeUnixMs(), digest)...)
}

// isFileSystem reports whether a media type is that of a part of an image's file system. The rule is part of the log's format.
func isFileSystem(mediaType string) bool {
	return strings.HasPrefix(mediaType, "application/vnd.oci.image.layer.") || strings.HasPrefix(mediaType, "application/vnd.docker.image.rootfs.")
}

// IsReadableLayer reports whether an image's layers of a media type are queued.
func IsReadableLayer(mediaType string) bool {
	return isFileSystem(mediaType) && !strings.HasSuffix(mediaType, "+encrypted")
}

// layersOf returns each layer of a manifest once, in no order, and whether it is an image. Signatures and attestations may have the
// config of an image, but have no file system.
func layersOf(manifest *proto.Manifest) (layers []*proto.Descriptor, isImage bool) {
	if len(manifest.GetBlobs()) == 0 || len(manifest.GetManifests()) > 0 {
		return nil, false
	}
	config := manifest.GetBlobs()[0].GetMediaType()
	layers = slices.Concat(manifest.GetBlobs()[1:], manifest.GetOptionalBlobs())
	return layers, (config == "application/vnd.oci.image.config.v1+json" || config == "application/vnd.docker.container.image.v1+json") &&
		(len(layers) == 0 || slices.ContainsFunc(layers, func(d *proto.Descriptor) bool { return isFileSystem(d.GetMediaType()) }))
}

func (c *commandTx) waitingLayer(backlog bool) *proto.LayerState {
	return &proto.LayerState{Phase: proto.LayerPhase_LAYER_PHASE_WAITING, TimeUnixMs: c.now, Backlog: backlog}
}

// queueLayers gives a state to those layers of an image that the cluster has and that have none.
func (c *commandTx) queueLayers(manifest *proto.Manifest, backlog bool) error {
	if c.level < InventoryLevel {
		return nil
	}
	layers, isImage := layersOf(manifest)
	if !isImage {
		return nil
	}
	if settings, err := c.settings(); err != nil || !HasInventory(settings) {
		return err
	}
	for _, layer := range layers {
		if !IsReadableLayer(layer.GetMediaType()) {
			continue
		}
		if err := c.queueLayer(layer.GetDigest(), backlog || c.command.GetFromBackup()); err != nil {
			return err
		}
	}
	return nil
}

func (c *commandTx) queueLayer(digest string, backlog bool) error {
	old, err := c.layer(digest)
	switch {
	case err != nil:
		return err
	case old == nil:
		if exists, err := c.Has(bucketBlobs, keyOf(digest)); err != nil || !exists {
			return err
		}
	case backlog || !old.GetBacklog() || old.GetPhase() != proto.LayerPhase_LAYER_PHASE_WAITING || old.GetTries() > 0:
		return nil
	}
	return c.changeLayer(digest, old, c.waitingLayer(backlog)) // A new image does not wait for the backlog.
}

// queueLateLayer is for a blob that comes after a manifest that refers to it, as in a cache.
func (c *commandTx) queueLateLayer(repository, digest string) error {
	if c.level < InventoryLevel {
		return nil
	}
	manifests, _, err := c.Suffixes(bucketBlobReferences, span{Prefix: keyOf(repository, digest, "")}, 1)
	if err != nil || len(manifests) == 0 {
		return err
	}
	return c.queueLayersOf(keyOf(repository, manifests[0]), false)
}

func (c *commandTx) queueLayersOf(key []byte, backlog bool) error {
	var manifest proto.Manifest
	if found, err := c.Record(bucketManifests, key, &manifest); err != nil || !found {
		return err
	}
	return c.queueLayers(&manifest, backlog)
}

// followInventorySetting begins to go over all images when the setting is turned on, and ends that when it is turned off.
func (c *commandTx) followInventorySetting(had bool, next *proto.Settings) error {
	switch has := HasInventory(next); {
	case has == had:
		return nil
	case has:
		return c.PutValue(bucketCluster, []byte(keyOldLayers), nil)
	default:
		return c.Remove(bucketCluster, []byte(keyOldLayers))
	}
}

func (c *commandTx) queueOldLayers(*proto.QueueOldLayers) error {
	last, pending, err := c.Value(bucketCluster, []byte(keyOldLayers))
	if err != nil || !pending {
		return err
	}
	keys, more, err := c.Suffixes(bucketManifestAges, span{After: last}, oldLayersPage)
	if err != nil {
		return err
	}
	for i, key := range keys {
		if c.isOverBudget(i) {
			keys, more = keys[:i], true
			break
		}
		if err := c.queueLayersOf([]byte(key), true); err != nil {
			return err
		}
	}
	if !more {
		return c.Remove(bucketCluster, []byte(keyOldLayers))
	}
	return c.PutValue(bucketCluster, []byte(keyOldLayers), []byte(keys[len(keys)-1]))
}

// QueueOldLayers queues the layers of some more images, while LayerCounts.CatchingUp is set. Errors: ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) QueueOldLayers(ctx context.Context) error {
	return s.submit(ctx, &proto.QueueOldLayers{})
}

// LayerCounts counts layers by their phase.
type LayerCounts struct {
	Waiting, Reading, Examined, NotExamined uint64
	// CatchingUp says that layers of older images have yet to be queued.
	CatchingUp bool
}

// LocalLayerCounts counts the layers in this node's state.
func (s *Store) LocalLayerCounts() (counts LayerCounts, err error) {
	err = s.machine.view(func(v view) error {
		for phase, count := range map[proto.LayerPhase]*uint64{
			proto.LayerPhase_LAYER_PHASE_WAITING: &counts.Waiting, proto.LayerPhase_LAYER_PHASE_READING: &counts.Reading,
			proto.LayerPhase_LAYER_PHASE_EXAMINED: &counts.Examined, proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED: &counts.NotExamined,
		} {
			if *count, err = v.Number(bucketCluster, phaseCounters[phase]); err != nil {
				return err
			}
		}
		counts.CatchingUp, err = v.Has(bucketCluster, []byte(keyOldLayers))
		return err
	})
	return counts, err
}

// QueuedLayer is a layer in a queue.
type QueuedLayer struct {
	Digest string
	State  *proto.LayerState
}

// LocalLayerQueue returns at most limit layers of a queue in this node's state. They follow the layer after, or are the first if
// that is nil.
func (s *Store) LocalLayerQueue(queue LayerQueue, after *QueuedLayer, limit int) (layers []QueuedLayer, err error) {
	keys := span{Prefix: []byte(queue)}
	if after != nil {
		keys.After = timeKey(after.State.GetTimeUnixMs(), after.Digest)
	}
	err = s.machine.view(func(v view) error {
		rests, _, err := v.Suffixes(bucketLayerQueue, keys, limit)
		if err != nil {
			return err
		}
		for _, rest := range rests {
			layer := QueuedLayer{State: &proto.LayerState{}}
			if _, layer.Digest, err = splitTimeKey([]byte(rest)); err != nil {
				return err
			}
			if err := v.MustRecord(bucketLayers, keyOf(layer.Digest), layer.State); err != nil {
				return err
			}
			layers = append(layers, layer)
		}
		return nil
	})
	return layers, err
}

// LocalQueuedDigests returns the first layers of a queue in this node's state, without reading their states.
func (s *Store) LocalQueuedDigests(queue LayerQueue, limit int) (digests []string, err error) {
	err = s.machine.view(func(v view) error {
		digests, err = v.olderThan(bucketLayerQueue, string(queue), math.MaxInt64, limit)
		return err
	})
	return digests, err
}

// LocalProjectOfBlob returns the first element of the name of a repository that has a blob; empty if none has.
func (s *Store) LocalProjectOfBlob(digest string) (string, error) {
	return s.readLocal(func(v view) (string, error) {
		repositories, _, err := v.Suffixes(bucketRepositoriesByBlob, span{Prefix: keyOf(digest, "")}, 1)
		return policy.ProjectName(cmp.Or(repositories...)), err
	})
}

package metadata

import (
	"slices"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// layers checks that each state has its blob and its list, and that the queue and the counters follow from the states.
func (i *invariants) layers() error {
	if level, err := i.Level(); err != nil || level < InventoryLevel {
		return err
	}
	var queued []string
	counts := map[proto.LayerPhase]uint64{}
	err := i.Scan(bucketLayers, span{}, func(key, value []byte) error {
		digest, layerState := string(key), &proto.LayerState{}
		if err := state.Decode(bucketLayers, key, value, layerState); err != nil {
			return err
		}
		counts[layerState.GetPhase()]++
		if key := layerQueueKey(digest, layerState); key != nil {
			queued = append(queued, string(key))
		}
		if err := i.MustRecord(bucketBlobs, key, &proto.BlobRecord{}); err != nil {
			return err
		}
		list := layerState.GetList()
		return i.owned(list.GetExtentIds(), list.GetSize()-uint64(len(list.GetContent())), func(e *proto.ExtentRecord) bool { return e.GetLayerDigest() == digest })
	})
	if err != nil {
		return err
	}
	for phase, key := range phaseCounters {
		if count, err := i.Number(bucketCluster, key); err != nil || count != counts[phase] {
			i.t.Errorf("%s is %d, and there are %d (%v)", key, count, counts[phase], err)
		}
	}
	actual, _, err := i.Suffixes(bucketLayerQueue, span{}, 1<<30)
	if slices.Sort(queued); !slices.Equal(queued, actual) {
		i.t.Errorf("the queue of layers has %q, and should have %q", actual, queued)
	}
	return err
}

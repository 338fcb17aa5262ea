package metadata

import (
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// layers checks that each state has its blob and its list, and that the queue and the counters follow from the states.
func (i *invariants) layers() error {
	if level, err := i.level(); err != nil || level < InventoryLevel {
		return err
	}
	var queued []string
	counts := map[proto.LayerPhase]uint64{}
	err := i.scan(bucketLayers, span{}, func(key, value []byte) error {
		digest, state := string(key), &proto.LayerState{}
		if err := decode(bucketLayers, key, value, state); err != nil {
			return err
		}
		counts[state.GetPhase()]++
		if key := layerQueueKey(digest, state); key != nil {
			queued = append(queued, string(key))
		}
		if err := i.mustRecord(bucketBlobs, key, &proto.BlobRecord{}); err != nil {
			return err
		}
		list := state.GetList()
		return i.owned(list.GetExtentIds(), list.GetSize()-uint64(len(list.GetContent())), func(e *proto.ExtentRecord) bool { return e.GetLayerDigest() == digest })
	})
	if err != nil {
		return err
	}
	for phase, key := range phaseCounters {
		if count, err := i.number(bucketCluster, key); err != nil || count != counts[phase] {
			i.t.Errorf("%s is %d, and there are %d (%v)", key, count, counts[phase], err)
		}
	}
	actual, _, err := i.suffixes(bucketLayerQueue, span{}, 1<<30)
	if slices.Sort(queued); !slices.Equal(queued, actual) {
		i.t.Errorf("the queue of layers has %q, and should have %q", actual, queued)
	}
	return err
}

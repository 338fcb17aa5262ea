package operator

import (
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// Healing says whether the cluster has the room to heal after losing its largest node. It returns nil while a data node does not answer,
// and if too few would be left for any repair.
func (o *Operations) Healing() *trends.Healing {
	names := map[string]string{}
	for _, member := range o.Peers.Members() {
		if !member.Witness && !o.Peers.Reachable(member.Id) {
			return nil
		}
		names[member.Id] = member.Name
	}
	forecast, err := o.Blobs.Healing()
	if err != nil {
		if !errors.Is(err, layout.ErrInsufficientNodes) {
			o.Log.Warn().Err(err).Msg("cannot tell whether there is room to heal")
		}
		return nil
	}
	h := &trends.Healing{Node: names[forecast.Node], MissingBytes: forecast.MissingBytes, SpareBytes: forecast.SpareBytes}
	h.Summary = fmt.Sprintf("there is room to heal after losing %s, the largest node, until %s more are stored", h.Node, policy.FormatBytes(h.SpareBytes))
	if h.MissingBytes > 0 {
		h.Summary = fmt.Sprintf("about %s are missing to heal after losing %s, the largest node: add nodes or space", policy.FormatBytes(h.MissingBytes), h.Node)
	}
	return h
}

// describeRoom adds what can still be pushed and healed to a status.
func (o *Operations) describeRoom(s *assessment) {
	pushable := o.Blobs.Pushable()
	s.Space.PushableBytes = &pushable
	s.Space.BeforeEvictionBytes = o.Blobs.PushableBeforeEviction()
	s.Space.Healing = o.Healing()
	if pushable > 0 && s.Space.BeforeEvictionBytes == 0 {
		s.note("the disks are nearly full: only %s of images can still be pushed, at the cost of history: add nodes or space", policy.FormatBytes(pushable))
	}
}

func (o *Operations) exportRoom(out scrape.Output) {
	out.Gauge("atoll_pushable_bytes", "Bytes of large layers that can be pushed now, at least.").Set(float64(o.Blobs.Pushable()))
	if h := o.Healing(); h != nil {
		out.Gauge("atoll_heal_spare_bytes", "Bytes of large layers that can be added before the cluster lacks the room to heal after losing its largest node.").
			Set(float64(h.SpareBytes))
		out.Gauge("atoll_heal_missing_bytes", "Space that the other nodes lack for that.").Set(float64(h.MissingBytes))
	}
}

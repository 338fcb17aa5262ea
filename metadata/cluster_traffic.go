package metadata

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const (
	// trafficLevel is the level from which the cluster records its traffic.
	trafficLevel = 6
	// trafficKept is for how long it does, and maxTrafficPeriods bounds the record.
	trafficKept       = 24 * time.Hour
	maxTrafficPeriods = 300
)

var keyTraffic = declareKey("traffic", trafficLevel, &proto.TrafficDay{}, timelineFate, NotDumped)

func init() {
	declareCommand((*commandTx).addTraffic, commandKind{level: trafficLevel, atStandby: true})
}

// addTraffic keeps the first figures of each period, since a node that has died since is missing from later ones.
func (c *commandTx) addTraffic(command *proto.AddTraffic) error {
	day, err := c.traffic()
	if err != nil {
		return err
	}
	periods := slices.DeleteFunc(slices.Concat(day.Periods, command.GetPeriods()), func(p *proto.TrafficPeriod) bool {
		return p.GetStartUnixMs() > c.now || p.GetStartUnixMs() < c.now-trafficKept.Milliseconds()
	})
	slices.SortStableFunc(periods, func(a, b *proto.TrafficPeriod) int { return cmp.Compare(a.GetStartUnixMs(), b.GetStartUnixMs()) })
	periods = slices.CompactFunc(periods, func(a, b *proto.TrafficPeriod) bool { return a.GetStartUnixMs() == b.GetStartUnixMs() })
	day.Periods = periods[max(0, len(periods)-maxTrafficPeriods):]
	return c.put(bucketCluster, []byte(keyTraffic), day)
}

func (v view) traffic() (*proto.TrafficDay, error) {
	return v.recordOrEmpty[*proto.TrafficDay](bucketCluster, []byte(keyTraffic))
}

// LocalTraffic returns what the cluster has served, without asking other nodes. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalTraffic() (*proto.TrafficDay, error) {
	return s.readLocal(view.traffic)
}

// AddTraffic records the periods that are not on record yet. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) AddTraffic(ctx context.Context, periods []*proto.TrafficPeriod) error {
	return s.submit(ctx, &proto.AddTraffic{Periods: periods})
}

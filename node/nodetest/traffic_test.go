package nodetest

import (
	"net/http"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/node/operator/remote"
)

func TestTheDaysTrafficOutlivesANode(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		c := Start(t, 3)
		const each = 7
		for _, m := range c.Members {
			for range each {
				m.wantAnswer(http.StatusNotFound, http.MethodHead, "/v2/app/manifests/none")
			}
		}
		requests := func() (sum uint64) {
			day, err := timeline.GetClusterTraffic.Call(t.Context(), remote.Sender(c.Members[0].Config.Home()), api.None{})
			c.must(err)
			for _, period := range *day {
				sum += period.Requests
			}
			return sum
		}
		before := requests()
		time.Sleep(timeline.Period + time.Minute) // in virtual time
		c.Members[2].Crash()
		if after := requests(); before < 3*each || after != before {
			t.Errorf("the cluster had %d requests, and has %d without a node", before, after)
		}
	})
}

package helper

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestPacketsOfAnHour(t *testing.T) {
	for name, test := range map[string]struct {
		// heard arrives in every round, and rival answers every probe.
		heard                 packet
		rival                 string
		noQuorum              bool
		probes, announcements int
	}{
		"undisturbed":        {probes: 3, announcements: 13},
		"a flood of lookups": {heard: packet{lookupPacket, "a"}, probes: 122, announcements: 13},
		"a flood of probes":  {heard: packet{probePacket, "a"}, probes: 3, announcements: 362},
		"a loud rival":       {heard: packet{claimPacket, "a"}, rival: "a", probes: 362, announcements: 362},
		"no quorum":          {noQuorum: true, probes: 362},
		"and a rival":        {noQuorum: true, rival: "a", probes: 363},
	} {
		var c claim
		var probes, announcements int
		began := time.Now()
		for now := began; now.Sub(began) < time.Hour; now = now.Add(askInterval) {
			c.order(!test.noQuorum, now)
			c.overhear(test.heard, now)
			if c.mustProbe(now) {
				probes++
				c.hear(&proto.AddressProbeResult{User: test.rival}, now)
			}
			if c.takeAnnouncement(now) {
				announcements++
			}
		}
		if probes != test.probes || announcements != test.announcements {
			t.Errorf("%s: %d probes and %d announcements, want %d and %d", name, probes, announcements, test.probes, test.announcements)
		}
	}
}

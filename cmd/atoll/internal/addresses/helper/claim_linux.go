package helper

import (
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const (
	// lifetime is how long the kernel keeps an address that is not renewed.
	lifetime      = 5 * time.Second
	renewInterval = time.Second
	// probeInterval is the pause between two searches for a second holder.
	probeInterval = time.Second
	// announceInterval is the usual pause between announcements. For a lifetime after a change, it is renewInterval.
	announceInterval = 5 * time.Second
	// stubbornProbes is how often the holder with the lower hardware address finds a rival before it yields too.
	stubbornProbes = 3
)

// probe is a search for another machine that uses an address.
type probe struct {
	done atomic.Pointer[proto.AddressProbeResult]
}

// result returns nil until the probe has ended.
func (p *probe) result() *proto.AddressProbeResult {
	if p == nil {
		return nil
	}
	return p.done.Load()
}

// claim is what the helper remembers of an address that its node is to hold.
type claim struct {
	ordered, renewed, announced, probed time.Time
	// disturbed is when neighbours may last have known another machine for the address.
	disturbed time.Time
	probe     *probe
	// rival is the hardware address that has answered the last probe.
	rival string
	// contested and free count the probes in a row with and without an answer.
	contested, free int
}

func (c *claim) hear(result *proto.AddressProbeResult, now time.Time) {
	c.probe, c.probed, c.rival = nil, now, result.User
	switch {
	case result.Error != "":
		c.free = 0
	case result.User == "":
		c.contested = 0
		c.free++
	default:
		c.contested++
		c.free = 0
		c.disturbed = now
	}
}

// mayHold decides whether the machine has the address. Without a quorum it yields to a rival. If that has no quorum either, their
// hardware addresses decide who yields first.
func (c *claim) mayHold(held, confirmed bool, hardware string) bool {
	switch {
	case confirmed:
		return true
	case !held:
		return c.free > 1 // One question may have been lost.
	default:
		return c.rival == "" || hardware < c.rival && c.contested < stubbornProbes
	}
}

// mustAnnounce decides whether neighbours are told now. Without a quorum that happens only after a change, and never against a rival.
func (c *claim) mustAnnounce(confirmed bool, now time.Time) bool {
	if now.Sub(c.disturbed) < lifetime {
		return (confirmed || c.rival == "") && now.Sub(c.announced) >= renewInterval
	}
	return confirmed && now.Sub(c.announced) >= announceInterval
}

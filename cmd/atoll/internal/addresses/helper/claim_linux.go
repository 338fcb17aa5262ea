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
	// These are PROBE_NUM, PROBE_MIN, ANNOUNCE_NUM, ANNOUNCE_INTERVAL and DEFEND_INTERVAL of RFC 5227.
	probeCount       = 3
	probeInterval    = time.Second
	announceCount    = 2
	announceInterval = 2 * time.Second
	defendInterval   = 10 * time.Second
	// doubtInterval is the pause between further probes while there is a rival, or no quorum.
	doubtInterval = 10 * time.Second
	// lookupInterval is the shortest pause between two probes that neighbours' lookups cause.
	lookupInterval = 30 * time.Second
	// refreshInterval is the pause after which an announcement is repeated, for a router that has missed it.
	refreshInterval = 5 * time.Minute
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
	ordered, renewed, probed, lookedUp, announced, defended time.Time
	// confirmed says that the last order came with a quorum.
	confirmed bool
	// probesOwed and announcementsOwed count what is still to be sent after a change.
	probesOwed, announcementsOwed int
	// challenged says that another machine has claimed or probed the address since the last announcement.
	challenged bool
	probe      *probe
	// hardware is the interface's hardware address, as neighbours were last told.
	hardware string
	// rival is the hardware address of another machine that has the address.
	rival string
	// contested and free count the probes in a row with and without an answer.
	contested, free int
}

// order notes the node's order. A quorum that returns counts like a link that comes up.
func (c *claim) order(confirmed bool, now time.Time) {
	if now.Sub(c.ordered) > lifetime {
		*c = claim{probesOwed: probeCount}
	}
	if confirmed && !c.confirmed {
		c.probesOwed = probeCount
		c.announcementsOwed = announceCount
	}
	c.ordered = now
	c.confirmed = confirmed
}

// overhear takes in another machine's packet.
func (c *claim) overhear(heard packet, now time.Time) {
	switch {
	case heard.kind == claimPacket:
		c.meetRival(heard.sender)
	case heard.kind == probePacket:
		c.challenged = true
	case heard.kind == lookupPacket && now.Sub(c.lookedUp) >= lookupInterval: // Only the asker would see a rival's answer.
		c.lookedUp = now
		c.probesOwed = max(c.probesOwed, 1)
	}
}

func (c *claim) meetRival(hardware string) {
	if c.rival == "" {
		c.probesOwed = probeCount
	}
	c.rival = hardware
	c.free = 0
	c.challenged = true
}

// hear takes in the result of the claim's own probe.
func (c *claim) hear(result *proto.AddressProbeResult, now time.Time) {
	c.probe = nil
	c.probed = now
	if result.Error != "" {
		c.free = 0
		return
	}
	c.probesOwed = max(c.probesOwed-1, 0)
	if result.User != "" {
		c.meetRival(result.User)
		c.contested++
		return
	}
	if c.contested > 0 { // Neighbours may still know the rival that has gone.
		c.probesOwed = max(c.probesOwed, 1)
		c.announcementsOwed = announceCount
	}
	c.rival = ""
	c.contested = 0
	c.free++
}

// mustProbe decides whether a probe begins now. None does without a cause.
func (c *claim) mustProbe(now time.Time) bool {
	switch {
	case c.probe != nil:
		return false
	case c.probesOwed > 0:
		return now.Sub(c.probed) >= probeInterval
	default:
		return (c.rival != "" || !c.confirmed) && now.Sub(c.probed) >= doubtInterval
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

// takeAnnouncement decides whether neighbours are told now, and counts that as done. Without a quorum it never speaks against a rival.
func (c *claim) takeAnnouncement(now time.Time) bool {
	switch {
	case !c.confirmed && c.rival != "", now.Sub(c.announced) < announceInterval:
		return false
	case c.announcementsOwed > 0:
		c.announcementsOwed--
	case c.challenged && now.Sub(c.defended) >= defendInterval:
		c.defended = now
	case !c.confirmed || now.Sub(c.announced) < refreshInterval:
		return false
	}
	c.announced = now
	c.challenged = false
	return true
}

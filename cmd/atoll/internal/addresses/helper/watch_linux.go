package helper

import (
	"net/netip"
	"slices"
	"sync/atomic"
)

// maxHeard bounds the packets about one address that wait for the next round. Further ones are dropped.
const maxHeard = 32

// watch listens for other machines' packets about one address.
type watch struct {
	// link is nil if it could not be opened.
	link      neighbours
	linkIndex int
	heard     chan packet
	ended     atomic.Bool
}

// listen returns the packets since its last call. It begins a watch if there is none, and reports false if that fails.
func (h *helper) listen(p place, ownHardware []string) (heard []packet, listening bool) {
	w, tried := h.watches[p.address]
	if tried && w.link != nil {
		for range len(w.heard) {
			heard = append(heard, <-w.heard)
		}
		return heard, true
	}
	w = &watch{linkIndex: p.link.Index, heard: make(chan packet, maxHeard)}
	h.watches[p.address] = w
	link, err := p.dial()
	if err != nil {
		if !tried {
			h.log.Warn().Err(err).Stringer("address", p.address).Msg("can't announce or watch a floating address yet, will try again")
		}
		return nil, false
	}
	w.link = link
	h.running.Go(func() { w.run(ownHardware) })
	return nil, true
}

// run reads until the link is closed or fails.
func (w *watch) run(ownHardware []string) {
	defer w.ended.Store(true)
	for {
		heard, err := w.link.read()
		if err != nil {
			return
		}
		if heard.kind != otherPacket && !slices.Contains(ownHardware, heard.sender) && len(w.heard) < maxHeard {
			w.heard <- heard
		}
	}
}

// endWatches closes those that have failed, or whose address is not wanted on their interface.
func (h *helper) endWatches(wanted map[netip.Addr]int) {
	for address, w := range h.watches {
		if wanted[address] == w.linkIndex && !w.ended.Load() {
			continue
		}
		delete(h.watches, address)
		if w.link != nil {
			h.running.Go(func() { w.link.Close() }) // The kernel is slow to close a packet socket.
		}
	}
}

package helper

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/proto"
)

const (
	// askInterval is how often the node is asked, and askTimeout how long it may take.
	askInterval = 250 * time.Millisecond
	askTimeout  = 2 * time.Second
	// maxOrderBytes bounds the node's answer.
	maxOrderBytes = 16 << 10
	// faultMemory is how long a failure keeps an address away from this machine.
	faultMemory = 30 * time.Second
)

// helper is used by one goroutine. Others only wait for the network.
type helper struct {
	data    string
	allowed []netip.Prefix
	log     zerolog.Logger

	claims  map[netip.Addr]*claim
	watches map[netip.Addr]*watch
	faults  map[string]fault
	// probes are those that the node has asked for, by id.
	probes  map[uint64]*probe
	running sync.WaitGroup

	// paused has the addresses in the helper's table of nftables, if pauseKnown is set.
	paused                  []netip.Addr
	pauseKnown, pauseFailed bool
}

type fault struct {
	err  error
	time time.Time
}

// Run follows the orders of the node in a data folder until ctx ends. It leaves the addresses to expire, so that a restart keeps them.
func Run(ctx context.Context, data string, allowed []netip.Prefix, log zerolog.Logger) error {
	if err := checkPrivileges(); err != nil {
		return err
	}
	h := &helper{
		data: data, allowed: allowed, log: log,
		claims: map[netip.Addr]*claim{}, watches: map[netip.Addr]*watch{}, faults: map[string]fault{}, probes: map[uint64]*probe{},
	}
	defer h.running.Wait()
	defer h.endWatches(nil)
	defer h.pause(nil)
	first, failed := true, false
	for range loop.Ticks(ctx, askInterval) {
		err := h.round(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			log.Warn().Err(err).Msg("no orders from the node; its floating addresses expire unless it answers")
		} else if err == nil && (first || failed) {
			log.Info().Str("data", data).Msg("following the node's orders")
		}
		first, failed = false, err != nil
	}
	return nil
}

// round reports to the node and follows its orders. Nothing else renews an address.
func (h *helper) round(ctx context.Context) error {
	m, err := readMachine(h.allowed)
	if err != nil {
		return fmt.Errorf("read this machine's interfaces: %w", err)
	}
	orders, err := h.ask(ctx, h.report(m))
	if err != nil {
		h.endWatches(nil) // What they hear would be out of date when the node is back.
		return err
	}
	wanted := map[netip.Addr]int{}
	var paused []netip.Addr
	for _, text := range orders.Hold {
		p, err := m.place(text)
		if err != nil { // The report has shown the node why.
			continue
		}
		wanted[p.address] = p.link.Index
		h.noteFault(p.address, h.keep(m, p, orders.Confirmed))
		if slices.Contains(orders.Pause, text) {
			paused = append(paused, p.address)
		}
	}
	for address, index := range m.held {
		if wanted[address] != index {
			h.noteFault(address, h.release(address, index))
			h.startProbe(m, address.String(), thoroughProbe) // The new holder answers that with an announcement.
		}
	}
	h.pause(paused) // This comes after the release, so that no connection begins in between.
	h.endWatches(wanted)
	maps.DeleteFunc(h.claims, func(address netip.Addr, _ *claim) bool { return wanted[address] == 0 })
	maps.DeleteFunc(h.faults, func(_ string, f fault) bool { return time.Since(f.time) > faultMemory })
	maps.DeleteFunc(h.probes, func(id uint64, _ *probe) bool { return orders.Probes[id] == "" })
	for id, text := range orders.Probes {
		if h.probes[id] == nil {
			h.probes[id] = h.startProbe(m, text, thoroughProbe)
		}
	}
	return nil
}

// keep does what is due for an address that the node is to hold.
func (h *helper) keep(m *machine, p place, confirmed bool) error {
	now := time.Now()
	c := h.claims[p.address]
	if c == nil {
		c = &claim{}
		h.claims[p.address] = c
	}
	c.order(confirmed, now)
	heard, listening := h.listen(p, m.hardware)
	for _, packet := range heard {
		c.overhear(packet, now)
	}
	if result := c.probe.result(); result != nil {
		c.hear(result, now)
	}
	if c.mustProbe(now) {
		c.probe = h.startProbe(m, p.address.String(), quickProbe)
	}
	held := m.held[p.address] == p.link.Index
	if !c.mayHold(held, confirmed, p.link.HardwareAddr.String()) {
		if held {
			return h.release(p.address, p.link.Index)
		}
		return nil
	}
	if !held || now.Sub(c.renewed) >= renewInterval {
		if err := p.put(held); err != nil {
			return fmt.Errorf("the kernel refuses the address on %s: %w", p.link.Name, err)
		}
		c.renewed = now
	}
	if hardware := p.link.HardwareAddr.String(); !held || hardware != c.hardware {
		c.hardware = hardware
		c.announcementsOwed = announceCount
	}
	if !held {
		h.log.Info().Stringer("address", p.address).Str("interface", p.link.Name).Msg("floating address taken")
	}
	if listening && c.takeAnnouncement(now) { // A link that has just come up can't send NDP yet.
		h.running.Go(func() {
			if err := p.announce(); err != nil {
				h.log.Warn().Err(err).Stringer("address", p.address).Msg("could not announce a floating address")
			}
		})
	}
	return nil
}

func (h *helper) release(address netip.Addr, index int) error {
	h.log.Info().Stringer("address", address).Msg("releasing floating address")
	return remove(address, index)
}

func (h *helper) noteFault(address netip.Addr, err error) {
	if _, known := h.faults[address.String()]; err != nil && !known {
		h.faults[address.String()] = fault{err, time.Now()}
		h.log.Warn().Err(err).Stringer("address", address).Msg("could not change a floating address")
	}
}

func (h *helper) startProbe(m *machine, address string, questions int) *probe {
	started := &probe{}
	h.running.Go(func() {
		result := &proto.AddressProbeResult{}
		p, err := m.place(address)
		if err == nil {
			result.User, err = p.findUser(m.hardware, questions)
		}
		if err != nil {
			result.Error = err.Error()
		}
		started.done.Store(result)
	})
	return started
}

func (h *helper) report(m *machine) *proto.AddressMachine {
	report := m.describe()
	for _, address := range h.paused {
		report.Paused = append(report.Paused, address.String())
	}
	report.Rivals = map[string]string{}
	for address, c := range h.claims {
		if c.rival != "" {
			report.Rivals[address.String()] = c.rival
		}
	}
	report.Faults = map[string]string{}
	for address, f := range h.faults {
		report.Faults[address] = f.err.Error()
	}
	report.Probed = map[uint64]*proto.AddressProbeResult{}
	for id, started := range h.probes {
		if result := started.result(); result != nil {
			report.Probed[id] = result
		}
	}
	return report
}

func (h *helper) ask(ctx context.Context, report *proto.AddressMachine) (*proto.AddressOrders, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	encoded, err := pb.Marshal(report)
	if err != nil {
		return nil, err
	}
	body, err := socket.Open(ctx, h.data, http.MethodPost, addresses.HelperPath, bytes.NewReader(encoded))
	if err != nil {
		return nil, err
	}
	defer body.Close()
	if encoded, err = io.ReadAll(http.MaxBytesReader(nil, body, maxOrderBytes)); err != nil {
		return nil, err
	}
	orders := &proto.AddressOrders{}
	return orders, pb.Unmarshal(encoded, orders)
}

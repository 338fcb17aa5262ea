// Package addresses decides which node holds which floating address, and tells this machine's helper. DESIGN.md has the rules.
package addresses

import (
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/proto"
)

const (
	// interval is how often conditions are checked.
	interval = 250 * time.Millisecond
	// settledAfter is how long a node must have been ready before addresses return to it.
	settledAfter = time.Minute
	// probeTimeout bounds the wait for the helper's probe.
	probeTimeout = 5 * time.Second
	// maxReportBytes bounds what the helper sends.
	maxReportBytes = 64 << 10
)

// Service is a node's part in floating addresses.
type Service struct {
	proto.UnimplementedAddressesServer
	Store *metadata.Store
	Peers *peers.Watcher
	Log   zerolog.Logger
	// Unready returns why this node should take no address.
	Unready func() error
	// Confirmed reports whether it has a quorum, and Closing whether it stops.
	Confirmed, Closing func() bool
	// ClientFault returns why clients fail at an address while a node holds it; empty if nothing says so.
	ClientFault func(nodeID, address string) string
	// IsReached reports whether probes get through to a node.
	IsReached func(nodeID string) bool

	// reported is raised by each report of the helper.
	reported loop.Signal

	mu sync.Mutex // guards the fields below
	// machine is the helper's last report, and heard its time.
	machine    *proto.AddressMachine
	heard      time.Time
	readySince time.Time
	// paused are the addresses whose new connections the helper is to hold back.
	paused, vacated []string
	probes          map[uint64]string
}

// Report describes this node for its heartbeat; nil if it has no helper.
func (s *Service) Report() *proto.AddressReport {
	s.mu.Lock()
	report := &proto.AddressReport{Machine: s.machine, Settled: time.Since(s.readySince) >= settledAfter, Vacated: slices.Clone(s.vacated)}
	silence := time.Since(s.heard)
	s.mu.Unlock()
	if silence >= silentAfter {
		return nil
	}
	if err := s.Unready(); err != nil {
		report.Unready = err.Error()
	}
	return report
}

// Accepting returns the addresses at which this machine accepts new connections.
func (s *Service) Accepting() []string {
	machine := s.Report().GetMachine()
	return slices.DeleteFunc(slices.Clone(machine.GetHeld()), func(address string) bool { return slices.Contains(machine.Paused, address) })
}

// members returns the nodes by name.
func (s *Service) members() (nodes members) {
	current, _ := s.Store.LocalFloatingAddresses() // A damaged state ends the node.
	for _, node := range s.Peers.Members() {
		m := member{id: node.Id, name: node.Name, witness: node.Witness, reached: s.IsReached(node.Id), clientFaults: map[string]string{}}
		for _, record := range current.GetAddresses() {
			if fault := s.ClientFault(node.Id, record.Address); fault != "" {
				m.clientFaults[record.Address] = fault
			}
		}
		switch heartbeat, age, ok := s.Peers.LastHeartbeat(node.Id); {
		case node.Id == s.Peers.Self():
			m.report, m.closing = s.Report(), s.Closing()
		case ok && age < silentAfter:
			m.report, m.closing = heartbeat.Addresses, heartbeat.Closing
		default:
			m.silent = true
		}
		nodes = append(nodes, m)
	}
	slices.SortFunc(nodes, func(a, b member) int { return strings.Compare(a.name, b.name) })
	return nodes
}

// Handler adds the helper's path to the handler of the node's socket.
func (s *Service) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || r.URL.Path != addresses.HelperPath {
			next.ServeHTTP(w, r)
			return
		}
		orders, err := s.exchange(http.MaxBytesReader(w, r.Body, maxReportBytes))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		_, _ = w.Write(orders) // The helper asks again.
	})
}

// exchange takes the helper's report, and returns its orders.
func (s *Service) exchange(body io.Reader) ([]byte, error) {
	encoded, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	machine := &proto.AddressMachine{}
	if err := pb.Unmarshal(encoded, machine); err != nil {
		return nil, err
	}
	orders := &proto.AddressOrders{Confirmed: s.Confirmed()} // It comes first, so that the record is at least as new.
	current, err := s.Store.LocalFloatingAddresses()
	if err != nil {
		return nil, err
	}
	for _, record := range current.Addresses {
		if record.NodeId == s.Peers.Self() {
			orders.Hold = append(orders.Hold, record.Address)
		}
	}
	ready := s.Unready() == nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if !ready || time.Since(s.heard) >= silentAfter || !slices.Equal(s.machine.GetSubnets(), machine.Subnets) {
		s.readySince = time.Now()
	}
	s.machine, s.heard = machine, time.Now()
	s.reported.Raise()
	orders.Pause = s.paused
	orders.Probes = maps.Clone(s.probes)
	return pb.Marshal(orders)
}

// Probe implements proto.AddressesServer.
func (s *Service) Probe(ctx context.Context, request *proto.AddressProbe) (result *proto.AddressProbeResult, _ error) {
	id := rand.Uint64()
	s.mu.Lock()
	if s.probes == nil {
		s.probes = map[uint64]string{}
	}
	s.probes[id] = request.Address
	s.mu.Unlock()
	await.Condition(ctx, probeTimeout, interval, func() bool {
		result = s.Report().GetMachine().GetProbed()[id]
		return result != nil
	})
	s.mu.Lock()
	delete(s.probes, id)
	s.mu.Unlock()
	if result == nil {
		result = &proto.AddressProbeResult{Error: "its helper does not answer"}
	}
	return result, nil
}

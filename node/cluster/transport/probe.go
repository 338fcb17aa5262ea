package transport

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"time"
)

// A probe measures the network between two nodes by exchanges on a connection of its own. The caller sends a probeRequest and the
// zeros that it announces. The other node sends the zeros that are wanted, and then a probeAnswer. Numbers are big endian.
const (
	// probes stands for probes in MayCall.
	probes = "/atoll.v1.Network/probes"
	// largePacketBytes fills packets of any size in use, although TLS begins with small records.
	largePacketBytes = 64 << 10
	// The exchanges for a throughput grow, by probeGrowth at most, until one takes probeTime or has maxProbeBytes.
	probeGrowth   = 4
	probeTime     = 300 * time.Millisecond
	maxProbeBytes = 8 << 20
	// warmRoundTrips is how many round trips TCP may need for an exchange while it speeds up, with room for jitter.
	warmRoundTrips = 8
	// probePatience is how long a probe may move no byte, and probeLife how long a node serves it.
	probePatience = 3 * time.Second
	probeLife     = time.Minute
)

type probeRequest struct{ Announced, Wanted uint32 }

// probeAnswer has the totals of the answering node's flow.Pacer.
type probeAnswer struct{ Sent, Received uint64 }

var zeros [largePacketBytes]byte

func writeZeros(w io.Writer, bytes uint32) error {
	for left := int(bytes); left > 0; left -= len(zeros) {
		if _, err := w.Write(zeros[:min(left, len(zeros))]); err != nil {
			return err
		}
	}
	return nil
}

// serveProbe answers a probe until its caller hangs up. The caller reports all errors.
func (l *Listener) serveProbe(conn *nodeConn) {
	defer func() { _ = conn.Close() }()
	if l.Gate != nil && l.Gate.MayCall(conn.node, probes) != nil {
		return
	}
	err := conn.SetDeadline(time.Now().Add(probeLife))
	for err == nil {
		err = l.answerProbe(conn)
	}
}

func (l *Listener) answerProbe(conn net.Conn) error {
	var request probeRequest
	if err := binary.Read(conn, binary.BigEndian, &request); err != nil {
		return err
	}
	if _, err := io.CopyN(io.Discard, conn, int64(request.Announced)); err != nil {
		return err
	}
	if err := writeZeros(conn, min(request.Wanted, maxProbeBytes)); err != nil {
		return err
	}
	sent, received := l.Pacer.Totals()
	return binary.Write(conn, binary.BigEndian, probeAnswer{Sent: sent, Received: received})
}

// Probe is an open probe, for one goroutine.
type Probe struct {
	// RoundTrip is that of a small packet.
	RoundTrip time.Duration
	// Distance is the round trip when no queue is in the way, if the caller knows it. It makes the measurements longer.
	Distance time.Duration
	conn     *tls.Conn
	stop     func() bool
	last     probeAnswer
}

// Throughput is the result of a probe in one direction, in bytes per second.
type Throughput struct {
	// Probe is what the probe has got. Link includes the other node's further traffic meanwhile, which tells a busy link from a slow one.
	Probe, Link uint64
}

// OpenProbe connects to the node at an address, and checks that large packets pass in both directions. If they don't, the error is a
// *StallError. The probe breaks when ctx ends, and must be closed.
func (p *Pool) OpenProbe(ctx context.Context, address string) (*Probe, error) {
	conn, err := p.connect(ctx, address)
	if err != nil {
		return nil, err
	}
	secured, err := secure(ctx, conn, p.tls.Client(protocolProbe, p.nodeAt(address)), p.Pacer, probePatience)
	if err != nil {
		return nil, err
	}
	probe := &Probe{conn: secured.(*tls.Conn), stop: context.AfterFunc(ctx, func() { conn.Close() })}
	_, err = probe.exchange(probeRequest{Announced: largePacketBytes, Wanted: largePacketBytes})
	if err == nil {
		probe.RoundTrip, err = probe.exchange(probeRequest{})
	}
	if err != nil {
		probe.Close()
		return nil, err
	}
	return probe, nil
}

// Outbound measures the way to the other node.
func (p *Probe) Outbound() (Throughput, error) {
	return p.measure(func(bytes uint32) probeRequest { return probeRequest{Announced: bytes} }, &p.last.Received)
}

// Inbound measures the way back.
func (p *Probe) Inbound() (Throughput, error) {
	return p.measure(func(bytes uint32) probeRequest { return probeRequest{Wanted: bytes} }, &p.last.Sent)
}

// measure counts only the last exchange. Those before it let TCP speed up. total is the other node's counter for the direction.
func (p *Probe) measure(request func(bytes uint32) probeRequest, total *uint64) (Throughput, error) {
	for bytes := uint32(2 * largePacketBytes); ; {
		before := *total
		took, err := p.exchange(request(bytes))
		if err != nil {
			return Throughput{}, err
		}
		enough := probeTime + 2*p.RoundTrip + warmRoundTrips*p.Distance
		if took >= enough || bytes >= maxProbeBytes {
			all := max(*total-before, uint64(bytes))
			return Throughput{Probe: uint64(float64(bytes) / took.Seconds()), Link: uint64(float64(all) / took.Seconds())}, nil
		}
		growth := min(probeGrowth, 1.25*float64(enough)/float64(took))
		bytes = min(uint32(growth*float64(bytes)), maxProbeBytes)
	}
}

func (p *Probe) exchange(request probeRequest) (time.Duration, error) {
	began := time.Now()
	err := whileMoving(p.conn, probePatience, func() error {
		if err := binary.Write(p.conn, binary.BigEndian, request); err != nil {
			return err
		}
		if err := writeZeros(p.conn, request.Announced); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, p.conn, int64(request.Wanted)); err != nil {
			return err
		}
		return binary.Read(p.conn, binary.BigEndian, &p.last)
	})
	return time.Since(began), err
}

// Close ends the probe.
func (p *Probe) Close() {
	p.stop()
	p.conn.NetConn().Close()
}

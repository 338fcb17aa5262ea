package helper

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
)

const (
	// answerTime is how long a probe waits after each question.
	answerTime = 300 * time.Millisecond
	// These are the numbers of questions about an address that the cluster has, and about a new one.
	quickProbe, thoroughProbe = 1, probeCount
)

var everybody = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// packet is what the machine with the hardware address sender has said about an address.
type packet struct {
	kind   packetKind
	sender string
}

type packetKind int

const (
	otherPacket  packetKind = iota
	claimPacket             // The sender has the address.
	probePacket             // It asks whether the address is in use.
	lookupPacket            // It asks all machines where to send its packets for the address.
)

// neighbours talks about one address with the machines on its link.
type neighbours interface {
	announce() error
	ask() error
	read() (packet, error)
	SetDeadline(time.Time) error
	io.Closer
}

func (p place) dial() (neighbours, error) {
	if p.address.Is4() {
		client, err := arp.Dial(p.link)
		return byARP{client, p}, err
	}
	link := *p.link
	link.Name = strconv.Itoa(link.Index) // Package net remembers the index of a name, also after the interface was made anew.
	conn, _, err := ndp.Listen(&link, ndp.LinkLocal)
	return byNDP{conn, p}, err
}

// announce tells the link that the address is here.
func (p place) announce() error {
	link, err := p.dial()
	if err != nil {
		return err
	}
	defer link.Close()
	return errors.Join(link.SetDeadline(time.Now().Add(askTimeout)), link.announce())
}

// findUser returns the hardware address of another machine that answers for the address; empty for none.
func (p place) findUser(ownHardware []string, questions int) (string, error) {
	link, err := p.dial()
	if err != nil {
		return "", err
	}
	defer link.Close()
	for range questions {
		if err := errors.Join(link.SetDeadline(time.Now().Add(answerTime)), link.ask()); err != nil {
			return "", err
		}
		for {
			heard, err := link.read()
			if errors.Is(err, os.ErrDeadlineExceeded) {
				break
			}
			if err != nil {
				return "", err
			}
			if heard.kind == claimPacket && !slices.Contains(ownHardware, heard.sender) {
				return heard.sender, nil
			}
		}
	}
	return "", nil
}

type byARP struct {
	*arp.Client
	about place
}

func (a byARP) announce() error { return a.broadcast(a.about.address) }

// ask has no sender's address, so that it changes nobody's cache (RFC 5227).
func (a byARP) ask() error { return a.broadcast(netip.IPv4Unspecified()) }

func (a byARP) broadcast(sender netip.Addr) error {
	request, err := arp.NewPacket(arp.OperationRequest, a.HardwareAddr(), sender, make(net.HardwareAddr, 6), a.about.address)
	if err != nil {
		return err
	}
	return a.WriteTo(request, everybody)
}

func (a byARP) read() (heard packet, _ error) {
	message, frame, err := a.Read()
	if _, ofSocket := errors.AsType[*net.OpError](err); ofSocket {
		return heard, err
	}
	if err != nil { // The packet is malformed.
		return heard, nil
	}
	heard.sender = message.SenderHardwareAddr.String()
	switch {
	case message.SenderIP == a.about.address:
		heard.kind = claimPacket
	case message.TargetIP != a.about.address || !slices.Equal(frame.Destination, everybody):
	case message.SenderIP.IsUnspecified():
		heard.kind = probePacket
	default:
		heard.kind = lookupPacket
	}
	return heard, nil
}

type byNDP struct {
	*ndp.Conn
	about place
}

func (n byNDP) announce() error {
	message := &ndp.NeighborAdvertisement{Override: true, TargetAddress: n.about.address, Options: n.hardwareAs(ndp.Target)}
	return n.WriteTo(message, nil, netip.IPv6LinkLocalAllNodes())
}

// ask has a nonce, as the kernel's duplicate detection does. That tells it from a lookup.
func (n byNDP) ask() error {
	group, err := ndp.SolicitedNodeMulticast(n.about.address)
	if err != nil {
		return err
	}
	options := append(n.hardwareAs(ndp.Source), ndp.NewNonce())
	return n.WriteTo(&ndp.NeighborSolicitation{TargetAddress: n.about.address, Options: options}, nil, group)
}

func (n byNDP) hardwareAs(direction ndp.Direction) []ndp.Option {
	return []ndp.Option{&ndp.LinkLayerAddress{Direction: direction, Addr: n.about.link.HardwareAddr}}
}

// read gets only multicasts, and what is sent to the link-local address.
func (n byNDP) read() (heard packet, _ error) {
	message, _, _, err := n.ReadFrom()
	var target netip.Addr
	var options []ndp.Option
	switch message := message.(type) {
	case *ndp.NeighborAdvertisement:
		heard.kind, target, options = claimPacket, message.TargetAddress, message.Options
	case *ndp.NeighborSolicitation:
		heard.kind, target, options = lookupPacket, message.TargetAddress, message.Options
	}
	for _, option := range options {
		switch option := option.(type) {
		case *ndp.LinkLayerAddress:
			heard.sender = option.Addr.String()
		case *ndp.Nonce:
			if heard.kind == lookupPacket {
				heard.kind = probePacket
			}
		}
	}
	if target.WithZone("") != n.about.address || heard.sender == "" {
		return packet{}, err
	}
	return heard, nil
}

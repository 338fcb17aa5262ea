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
	quickProbe, thoroughProbe = 1, 3
)

// neighbours talks about one address with the machines on its link.
type neighbours interface {
	announce() error
	ask() error
	// read returns the sender of the next packet if it says that it has the address, or else nil.
	read() (net.HardwareAddr, error)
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
			user, err := link.read()
			if errors.Is(err, os.ErrDeadlineExceeded) {
				break
			}
			if err != nil {
				return "", err
			}
			if user != nil && !slices.Contains(ownHardware, user.String()) {
				return user.String(), nil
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
	packet, err := arp.NewPacket(arp.OperationRequest, a.HardwareAddr(), sender, make(net.HardwareAddr, 6), a.about.address)
	if err != nil {
		return err
	}
	return a.WriteTo(packet, net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
}

func (a byARP) read() (net.HardwareAddr, error) {
	packet, _, err := a.Read()
	if err != nil || packet.SenderIP != a.about.address {
		return nil, err
	}
	return packet.SenderHardwareAddr, nil
}

type byNDP struct {
	*ndp.Conn
	about place
}

func (n byNDP) announce() error {
	message := &ndp.NeighborAdvertisement{Override: true, TargetAddress: n.about.address, Options: n.hardwareAs(ndp.Target)}
	return n.WriteTo(message, nil, netip.IPv6LinkLocalAllNodes())
}

func (n byNDP) ask() error {
	group, err := ndp.SolicitedNodeMulticast(n.about.address)
	if err != nil {
		return err
	}
	return n.WriteTo(&ndp.NeighborSolicitation{TargetAddress: n.about.address, Options: n.hardwareAs(ndp.Source)}, nil, group)
}

func (n byNDP) hardwareAs(direction ndp.Direction) []ndp.Option {
	return []ndp.Option{&ndp.LinkLayerAddress{Direction: direction, Addr: n.about.link.HardwareAddr}}
}

func (n byNDP) read() (net.HardwareAddr, error) {
	message, _, _, err := n.ReadFrom()
	if answer, ok := message.(*ndp.NeighborAdvertisement); ok && answer.TargetAddress.WithZone("") == n.about.address {
		for _, option := range answer.Options {
			if hardware, ok := option.(*ndp.LinkLayerAddress); ok {
				return hardware.Addr, nil
			}
		}
	}
	return nil, err
}

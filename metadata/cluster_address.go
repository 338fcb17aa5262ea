package metadata

import (
	"context"
	"net/netip"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// addressesLevel is the level from which there are floating addresses.
	addressesLevel = 4
	// maxFloatingAddresses bounds their number. Heartbeats list them.
	maxFloatingAddresses = 64
)

var keyFloatingAddresses = declareKey("floating-addresses", addressesLevel, &proto.FloatingAddresses{},
	leftOut("they belong to the old cluster's network, where it may still hold them"), NotDumped)

func init() {
	declareCommand((*commandTx).putFloatingAddresses, commandKind{level: addressesLevel, atStandby: true})
}

func (c *commandTx) putFloatingAddresses(command *proto.PutFloatingAddresses) error {
	next := &proto.FloatingAddresses{}
	pb.Merge(next, command.GetNext())
	if len(next.Addresses) > maxFloatingAddresses {
		return invalid("a cluster can have %d floating addresses: remove some", maxFloatingAddresses)
	}
	seen := map[netip.Addr]bool{}
	for _, record := range next.Addresses {
		address, err := netip.ParseAddr(record.GetAddress())
		if err != nil || address.Unmap().WithZone("").String() != record.GetAddress() || seen[address] {
			return invalid("floating address %q is malformed or listed twice", record.GetAddress())
		}
		if id := record.GetNodeId(); id != "" && !isName(id) {
			return invalid("node id %q", id)
		}
		seen[address] = true
	}
	current, err := c.floatingAddresses()
	if err != nil {
		return err
	}
	if current.GetRevision() != next.Revision {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the floating addresses")
	}
	next.Revision++
	return c.put(bucketCluster, []byte(keyFloatingAddresses), next)
}

func (v view) floatingAddresses() (*proto.FloatingAddresses, error) {
	return v.recordOrEmpty[*proto.FloatingAddresses](bucketCluster, []byte(keyFloatingAddresses))
}

// LocalFloatingAddresses returns a copy of the record, without asking other nodes. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalFloatingAddresses() (*proto.FloatingAddresses, error) {
	return s.readLocal(view.floatingAddresses)
}

// PutFloatingAddresses replaces the record whose revision next has. Errors: ErrChanged, ErrInvalid, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutFloatingAddresses(ctx context.Context, next *proto.FloatingAddresses) error {
	return s.submit(ctx, &proto.PutFloatingAddresses{Next: next})
}

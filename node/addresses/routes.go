package addresses

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// catchUpTimeout is how long a list waits for a quorum, before it shows what this node knows.
	catchUpTimeout = 2 * time.Second
	// maxAttempts bounds the tries of a change, which competes with the leader's.
	maxAttempts = 5
)

type (
	list    = api.List[addresses.FloatingAddress]
	records = []*proto.FloatingAddress
)

// Register adds the routes to the API.
func (s *Service) Register(g api.Group) {
	addresses.ListAddresses.Handle(g, s.list)
	addresses.AddAddresses.Handle(g, s.add)
	addresses.RemoveAddress.Handle(g, s.remove)
}

func (s *Service) list(ctx context.Context, page *api.Page) (list, error) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_ = s.Store.CatchUp(ctx) // Operators need the list most when there is no quorum.
	current, err := s.Store.LocalFloatingAddresses()
	if err != nil {
		return list{}, err
	}
	nodes := s.members()
	return api.PageOf(*page, current.Addresses, (*proto.FloatingAddress).GetAddress,
		func(record *proto.FloatingAddress) (addresses.FloatingAddress, error) {
			return describe(record, nodes), nil
		})
}

func (s *Service) add(ctx context.Context, in *api.Body[addresses.NewAddresses]) (added list, err error) {
	wanted := make([]string, len(in.Body.Addresses))
	for i, text := range in.Body.Addresses {
		if wanted[i], err = canonical(text); err != nil {
			return added, err
		}
	}
	err = s.change(ctx, func(all records) (records, error) {
		refusals := make([]error, len(wanted))
		var checking sync.WaitGroup
		for i, address := range wanted {
			if at, found := find(all, address); !found {
				all = slices.Insert(all, at, &proto.FloatingAddress{Address: address})
				checking.Go(func() { refusals[i] = s.checkNew(ctx, address) })
			}
		}
		checking.Wait()
		if err := errors.Join(refusals...); err != nil {
			return nil, &api.Error{Status: http.StatusConflict, Code: "address_refused", Message: strings.ReplaceAll(err.Error(), "\n", "; ")}
		}
		return all, nil
	})
	api.Record(ctx, strings.Join(wanted, " "), "", err)
	if err != nil {
		return added, err
	}
	if err := s.Store.CatchUp(ctx); err != nil {
		return added, err
	}
	await.Condition(ctx, MoveTimeout, interval, func() bool {
		added.Items, err = s.Local()
		added.Items = slices.DeleteFunc(added.Items, func(a addresses.FloatingAddress) bool { return !slices.Contains(wanted, a.Address) })
		return !slices.ContainsFunc(added.Items, func(a addresses.FloatingAddress) bool { return a.Problem != "" })
	})
	return added, err
}

func (s *Service) remove(ctx context.Context, in *addresses.Named) (api.None, error) {
	address, err := canonical(in.Address)
	if err != nil {
		return api.None{}, err
	}
	err = s.change(ctx, func(all records) (records, error) {
		if at, found := find(all, address); found {
			return slices.Delete(all, at, at+1), nil
		}
		return nil, &api.Error{Status: http.StatusNotFound, Code: "address_unknown", Message: address + " is no floating address: see their list"}
	})
	api.Record(ctx, address, "", err)
	return api.None{}, err
}

// change edits the newest record, and begins again if that has changed meanwhile.
func (s *Service) change(ctx context.Context, edit func(records) (records, error)) error {
	for attempt := 1; ; attempt++ {
		if err := s.Store.CatchUp(ctx); err != nil {
			return err
		}
		next, err := s.Store.LocalFloatingAddresses()
		if err != nil {
			return err
		}
		if next.Addresses, err = edit(next.Addresses); err != nil {
			return err
		}
		if err := s.Store.PutFloatingAddresses(ctx, next); !errors.Is(err, metadata.ErrChanged) || attempt == maxAttempts {
			return err
		}
	}
}

func find(all records, address string) (int, bool) {
	return slices.BinarySearchFunc(all, address, func(record *proto.FloatingAddress, address string) int {
		return strings.Compare(record.Address, address)
	})
}

func canonical(text string) (string, error) {
	address, err := netip.ParseAddr(text)
	if err != nil || address.Zone() != "" || !address.IsGlobalUnicast() {
		return "", api.Invalid("%q can't be a floating address: give a spare address of the nodes' subnet, such as 10.0.0.11 or 2001:db8::11", text)
	}
	return address.Unmap().String(), nil
}

// checkNew returns why an address can't be added.
func (s *Service) checkNew(ctx context.Context, address string) error {
	var nodes, able members
	await.Condition(ctx, silentAfter, interval, func() bool { // A helper may have started a moment ago.
		nodes = s.members()
		able = nodes.eligible(address, "")
		return len(able) > 0
	})
	for _, m := range nodes {
		if slices.Contains(m.report.GetMachine().GetOwn(), address) || m.name == s.nodeAt(address) {
			return fmt.Errorf("%s is in use by node %s: choose a spare address", address, m.name)
		}
	}
	if len(able) == 0 {
		return fmt.Errorf("no node can hold %s (%s)", address, nodes.obstacles(address))
	}
	result, err := s.probeFrom(ctx, able[0].id, address)
	switch {
	case err != nil:
		return fmt.Errorf("node %s could not check whether %s is free: %w", able[0].name, address, err)
	case result.Error != "":
		return fmt.Errorf("node %s can't use %s: %s", able[0].name, address, result.Error)
	case result.User != "":
		return fmt.Errorf("%s is in use by the machine with the hardware address %s: choose a spare address", address, result.User)
	}
	return nil
}

func (s *Service) probeFrom(ctx context.Context, nodeID, address string) (*proto.AddressProbeResult, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request := &proto.AddressProbe{Address: address}
	if nodeID == s.Peers.Self() {
		return s.Probe(ctx, request)
	}
	conn, err := s.Peers.Conn(nodeID)
	if err != nil {
		return nil, err
	}
	return proto.NewAddressesClient(conn).Probe(ctx, request)
}

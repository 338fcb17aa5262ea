package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
)

const (
	helperUnit = "atoll-address.service"
	helperFile = "/etc/default/atoll-address"
)

// subnetOf returns the subnet of a machine's own addresses in which a floating address lies.
func subnetOf(own []netip.Prefix, floating netip.Addr) (string, error) {
	// The floating addresses that the machine holds have no subnet.
	own = slices.DeleteFunc(slices.Clone(own), netip.Prefix.IsSingleIP)
	if slices.ContainsFunc(own, func(address netip.Prefix) bool { return address.Addr() == floating }) {
		return "", fmt.Errorf("%s is this machine's own address", floating)
	}
	for _, address := range own {
		if address.Contains(floating) {
			return address.Masked().String(), nil
		}
	}
	return "", fmt.Errorf("%s is in no subnet of this machine", floating)
}

func (f *founder) checkFloating(ctx context.Context) error {
	if len(f.floating) == 0 {
		f.report(warning, "there are no floating addresses, so clients wait when a machine is down: add --address, or use a load balancer")
	}
	own, err := ownAddresses()
	if err != nil {
		return err
	}
	for _, address := range f.floating {
		if _, err := subnetOf(own, address); err != nil {
			return fmt.Errorf("--address: %w: choose an unused address in the nodes' subnet", err)
		}
		if isInUse(ctx, net.JoinHostPort(address.String(), portOf(f.cfg.Registry.Listen))) {
			f.report(failed, "a machine answers at %s: choose an unused address, or use 'atoll join' if that is your cluster", address)
		}
	}
	return nil
}

// isInUse reports whether a machine in the subnet accepts or refuses a connection. The cluster later finds silent ones too.
func isInUse(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := connect(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return err == nil || errors.Is(err, syscall.ECONNREFUSED)
}

// floatingAddresses returns those that the cluster has.
func (m *machine) floatingAddresses(ctx context.Context) (floating []netip.Addr, err error) {
	listed, err := cli.All(ctx, m.cfg.Home(), addresses.ListAddresses, api.Page{})
	for _, entry := range listed {
		if address, err := netip.ParseAddr(entry.Address); err == nil {
			floating = append(floating, address)
		}
	}
	return floating, err
}

// startHelper starts the process that puts floating addresses on this machine, if it can hold any.
func (m *machine) startHelper(ctx context.Context, floating []netip.Addr) error {
	own, err := ownAddresses()
	if err != nil {
		return err
	}
	var subnets []string
	for _, address := range floating {
		if subnet, err := subnetOf(own, address); err != nil {
			m.report(warning, "%v, so this node can't hold it", err)
		} else if !slices.Contains(subnets, subnet) {
			subnets = append(subnets, subnet)
		}
	}
	allow := strings.Join(subnets, ",")
	if allow == "" {
		return nil
	}
	if !m.hasSystemd {
		m.say("\nFor the floating addresses, keep this running as root:\n\n  atoll cluster address serve --data %s --allow %s\n", m.cfg.Home(), allow)
		return nil
	}
	line := "ALLOW=" + allow + "\n"
	if m.cfg.Home() != installedData {
		line += "DATA=" + strconv.Quote(m.cfg.Home()) + "\n"
	}
	present, err := os.ReadFile(helperFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = m.writeFile(helperFile, line)
	} else if string(present) != line {
		m.report(warning, "%s stays as it is: make sure that it has %s", helperFile, strings.Join(strings.Fields(line), " "))
	}
	if err != nil {
		return err
	}
	return startUnit(ctx, helperUnit)
}

// addFloating adds the addresses that the cluster lacks.
func (f *founder) addFloating(ctx context.Context) error {
	present, err := f.floatingAddresses(ctx)
	if err != nil {
		return err
	}
	var missing []string
	for _, address := range f.floating {
		if !slices.Contains(present, address) {
			missing = append(missing, address.String())
		}
	}
	if len(missing) == 0 {
		return nil
	}
	// The cluster refuses addresses until it has heard from the helper.
	return retry(ctx, func() error {
		added, err := cli.Do(ctx, f.cfg.Home(), addresses.AddAddresses, api.WithBody(addresses.NewAddresses{Addresses: missing}))
		if err != nil {
			return err
		}
		f.say("Added the floating addresses %s.", strings.Join(missing, ", "))
		for _, address := range added.Items {
			if address.Problem != "" {
				f.report(warning, "%s", address.Problem)
			}
		}
		return nil
	})
}

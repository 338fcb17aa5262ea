package setup

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/node/settings"
)

// verdict is the result of a check.
type verdict string

const (
	passed  verdict = "ok"
	warning verdict = "warning"
	failed  verdict = "FAILED"
)

// The first limit of each pair brings a warning, and the second a failure.
const (
	slowSync, maxSync         = 100 * time.Millisecond, time.Second
	largeSkew, maxSkew        = 2 * time.Second, 30 * time.Second
	littleSpace, minFreeSpace = 50 << 30, 1 << 30
)

const (
	// syncSamples is the number of syncs whose median counts.
	syncSamples = 5
	// networkTimeout bounds one connection attempt or lookup.
	networkTimeout = 5 * time.Second
)

var connect = dial.Within(networkTimeout)

func (m *machine) report(result verdict, format string, args ...any) {
	if result == failed {
		m.failed++
	}
	m.say("%-8s %s", result, fmt.Sprintf(format, args...))
}

// judge reports a measurement, and the remedy if it is beyond a limit.
func (m *machine) judge(warns, fails bool, measured, remedy string) {
	switch {
	case fails:
		m.report(failed, "%s: %s", measured, remedy)
	case warns:
		m.report(warning, "%s: %s", measured, remedy)
	default:
		m.report(passed, "%s", measured)
	}
}

func (m *machine) checkTimeService() {
	state, err := unix.Adjtimex(&unix.Timex{}) // Without modes, this only reads.
	if err != nil || state == unix.TIME_ERROR {
		m.report(warning, "the clock shows %s, and is not known to be synchronized: run an NTP client", time.Now().Format(time.RFC3339))
		return
	}
	m.report(passed, "the clock is synchronized")
}

// checkSkew compares the clock with the time in a member's answer, which has just arrived.
func (m *machine) checkSkew(member time.Time) {
	skew := time.Since(member).Abs().Round(time.Millisecond)
	m.judge(skew > largeSkew, skew > maxSkew, fmt.Sprintf("the clock differs from the member's by %s", skew), "let NTP set both")
}

// checkDisk measures the file system that has a data folder, or will have it.
func (m *machine) checkDisk(folder string) {
	if _, err := os.Stat(folder); os.IsNotExist(err) {
		m.checkDisk(filepath.Dir(folder))
		return
	}
	free, _, err := linux.Space(folder)
	if err != nil {
		m.report(failed, "can't measure the free space in %s: %v", folder, err)
		return
	}
	measured := fmt.Sprintf("%s has %.1f GiB free", folder, float64(free)/(1<<30))
	m.judge(free < littleSpace, free < minFreeSpace, measured, "mount a larger disk there, or name one with --data")
	took, err := timeSync(folder)
	if err != nil {
		m.report(failed, "can't sync a file in %s: %v", folder, err)
		return
	}
	m.judge(took >= slowSync, took > maxSync, fmt.Sprintf("a sync in %s takes %s", folder, took), "every write waits for that, so use a faster disk")
}

// probePrefix begins the name of the file of timeSync, which stays if the command is killed.
const probePrefix = ".atoll-check-"

func timeSync(folder string) (time.Duration, error) {
	file, err := os.CreateTemp(folder, probePrefix)
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	var times []time.Duration
	for range syncSamples {
		began := time.Now()
		if _, err := file.Write(make([]byte, os.Getpagesize())); err != nil {
			return 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, err
		}
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	return times[syncSamples/2].Round(time.Microsecond), nil
}

// checkReach connects to a port, and reports bad if it can't.
func (m *machine) checkReach(ctx context.Context, address string, bad verdict) {
	conn, err := connect(ctx, "tcp", address)
	if err != nil {
		m.report(bad, "this machine can't reach %s: check the name, and open the port in the firewalls (%v)", address, err)
		return
	}
	conn.Close()
	m.report(passed, "this machine reaches %s", address)
}

// withOpenPorts listens in the node's place while try runs. That gets the addresses at which others expect the ports.
func (m *machine) withOpenPorts(try func(addresses []string) error) error {
	listens, addresses := []string{m.cfg.Cluster.Listen}, []string{m.cfg.Cluster.Address}
	if !m.cfg.Witness {
		listens = append(listens, m.cfg.Registry.Listen)
		addresses = append(addresses, net.JoinHostPort(m.nodeHost, portOf(m.cfg.Registry.Listen)))
	}
	for _, listen := range listens {
		listener, err := settings.ListenTCP(listen)
		if err != nil {
			return fmt.Errorf("%w: stop the program that has this port", err)
		}
		defer listener.Close()
	}
	return try(addresses)
}

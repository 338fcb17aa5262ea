package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

const (
	slowClients = 900
	// slowRate is in bytes a second. All slow clients together leave most of a link free.
	slowRate = kib
	// slowWindow is a slow client's receive buffer. With a usual one, its kernel would be a fast client for a long time.
	slowWindow = 8 * kib
	// gatherTime is how long slow clients have to connect, and to fill the node's buffers, while the links are still fast.
	gatherTime = 15 * time.Second
	// The fast client pulls fastPulls cold layers, and waits up to fastTimeout for each.
	fastPulls, fastTimeout = 2, 30 * time.Second
	// slowLayerBytes is the size of all layers, and maxSlowBytes the memory that a node must stay below.
	slowLayerBytes, maxSlowBytes = 8 * mib, 256 * mib
)

func slowCases() []strainCase {
	cached := []string{redirectsOff}
	uncached := []string{redirectsOff, "--cache-bytes=0"}
	return []strainCase{
		{name: "slow-cached", flags: cached, withPeer: true, timeout: fastTimeout, measure: besideSlowClients(slowRate)},
		{name: "stalled-cached", flags: cached, withPeer: true, timeout: fastTimeout, measure: besideSlowClients(0)},
		{name: "slow-uncached", flags: uncached, timeout: fastTimeout, measure: besideSlowClients(slowRate)},
		{name: "stalled-uncached", flags: uncached, timeout: fastTimeout, measure: besideSlowClients(0)},
	}
}

func besideSlowClients(bytesPerSecond int64) func(*strain, context.Context) error {
	return func(s *strain, ctx context.Context) error {
		layers, err := s.crowd.Store(ctx, 2+fastPulls, slowLayerBytes)
		if err := errors.Join(err, s.shape(ctx)); err != nil {
			return err
		}
		pull := s.crowd.Pull(layers[1:])
		s.tellOutcome("fast pull alone", s.crowd.Burst(ctx, pull, 1, 1))
		if err := s.links.reshape(ctx, pushLink); err != nil {
			return err
		}
		var memory memoryWatch
		for _, p := range s.servers[0].processes() {
			go memory.follow(p) // ends with the process
		}
		staying, leave := context.WithCancel(ctx)
		defer leave()
		slow := make(chan bench.Outcome, 1)
		go func() {
			slow <- s.crowd.PullSlowly(staying, &net.Dialer{Control: narrowWindow}, layers[0], slowClients, bytesPerSecond)
		}()
		if err := errors.Join(sleep(ctx, gatherTime), s.links.reshape(ctx, s.options.link(1))); err != nil {
			return err
		}
		s.tellOutcome("fast pulls beside them", s.crowd.Burst(ctx, pull, 1, fastPulls))
		leave()
		outcome := <-slow
		s.tellOutcome("slow clients, until the answer began", outcome)
		waiting := slowClients - outcome.Done - outcome.Failed
		s.tell(finding{What: "slow clients without an answer", Measured: fmt.Sprint(waiting), Wanted: "none", Met: waiting == 0})
		peak := memory.largest()
		s.tell(finding{What: "peak memory", Measured: fmt.Sprintf("%d MiB", peak/mib), Wanted: fmt.Sprintf("below %d MiB", maxSlowBytes/mib), Met: peak < maxSlowBytes})
		return errors.Join(ctx.Err(), s.tellElections())
	}
}

func narrowWindow(_, _ string, socket syscall.RawConn) (err error) {
	controlErr := socket.Control(func(fd uintptr) {
		err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, slowWindow)
	})
	return errors.Join(controlErr, err)
}

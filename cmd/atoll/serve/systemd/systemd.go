// Package systemd tells systemd how a node is (sd_notify(3)), and its journal how grave each line is. Elsewhere it does nothing.
package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node"
)

const (
	// startInterval is the pause between two reports of a node that starts, runInterval from then on.
	startInterval = 100 * time.Millisecond
	runInterval   = 2 * time.Second
	// patience is how long the start of an open node waits for its cluster. Then it counts as started: the others may be
	// started only after it, and it serves pulls by digest without them.
	patience = 20 * time.Second
	// extension is the time that a node asks for while it starts, again and again: a large state takes long to check.
	extension = time.Minute
	// maxOpening ends that, since a disk may hang. A longer TimeoutStartSec still counts.
	maxOpening = 30 * time.Minute
)

// Service is a node as systemd sees it.
type Service struct {
	pulse func() error
	log   zerolog.Logger

	mu      sync.Mutex // guards what follows, and keeps messages in order
	stage   stage
	failing bool // the last message was lost
}

type stage int

const (
	starting stage = iota
	running
	stopping
)

// NewService returns the service of a node with this node.Node.Pulse.
func NewService(pulse func() error, log zerolog.Logger) *Service {
	return &Service{pulse: pulse, log: log}
}

// Run reports until ctx ends. It feeds the watchdog only when the pulse returns.
func (s *Service) Run(ctx context.Context) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	defer s.tell(stopping, daemon.SdNotifyStopping, "STATUS=")
	if !s.awaitStart(ctx) {
		return
	}
	interval := runInterval
	if watchdog, _ := daemon.SdWatchdogEnabled(false); watchdog > 0 { // 0 with an error
		interval = min(interval, watchdog/4)
	}
	for loop.Sleep(ctx, interval) == nil {
		s.tell(running, daemon.SdNotifyWatchdog, status(s.pulse()))
	}
}

// awaitStart reports on the start, and returns false if ctx ends before it does.
func (s *Service) awaitStart(ctx context.Context) bool {
	extend := fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", extension.Microseconds())
	began := time.Now()
	for opened := began; loop.Sleep(ctx, startInterval) == nil; {
		switch why := s.pulse(); {
		case errors.Is(why, node.ErrEnrolling), errors.Is(why, node.ErrOpening) && time.Since(began) > maxOpening:
			// A wrong address or a dead disk would take for ever, so let the start time out.
			opened = time.Now()
			s.tell(starting, status(why))
		case errors.Is(why, node.ErrOpening):
			opened = time.Now()
			s.tell(starting, extend, status(why))
		case why != nil && time.Since(opened) < patience:
			s.tell(starting, extend, status(why))
		default:
			s.tell(running, daemon.SdNotifyReady, status(why))
			return true
		}
	}
	return false
}

// Reload runs reload, and reports that unless the node starts or stops: the report's end would mean that it is ready.
func (s *Service) Reload(reload func()) {
	if s.tellIfRunning(daemon.SdNotifyReloading, daemon.SdNotifyMonotonicUsec()) {
		defer s.tellIfRunning(daemon.SdNotifyReady)
	}
	reload()
}

func (s *Service) tell(now stage, lines ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stage = now
	s.send(lines)
}

func (s *Service) tellIfRunning(lines ...string) (told bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stage == running {
		s.send(lines)
	}
	return s.stage == running
}

func (s *Service) send(lines []string) {
	_, err := daemon.SdNotify(false, strings.Join(lines, "\n"))
	if err != nil && !s.failing {
		s.log.Warn().Err(err).Msg("can't reach systemd at NOTIFY_SOCKET; it may end the node")
	}
	s.failing = err != nil
}

// status returns the line for 'systemctl status'.
func status(why error) string {
	if why == nil {
		return "STATUS=ready"
	}
	return "STATUS=not ready: " + why.Error()
}

package systemd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/settings"
)

// listen stands in for systemd, and returns how to get what was sent since the last time.
func listen(t *testing.T) (received func() string) {
	t.Helper()
	name := fmt.Sprint("@atoll-test-", os.Getpid())
	t.Setenv("NOTIFY_SOCKET", name)
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	return func() (all string) {
		_ = raw.Control(func(fd uintptr) {
			for message := make([]byte, 512); ; {
				n, err := syscall.Read(int(fd), message) // does not wait
				if err != nil {
					return
				}
				all += string(message[:n]) + "\n"
			}
		})
		return all
	}
}

func TestReports(t *testing.T) {
	received := listen(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		hang, noQuorum := errors.New("hang"), errors.New("no quorum")
		var why atomic.Pointer[error]
		s := NewService(func() error {
			if *why.Load() == hang {
				<-ctx.Done()
			}
			return *why.Load()
		}, zerolog.Nop())
		go s.Run(ctx)
		during := func(d time.Duration, pulse error, want, never string) {
			t.Helper()
			why.Store(&pulse)
			told := ""
			for range d / startInterval {
				synctest.Sleep(startInterval)
				told += received()
			}
			if !strings.Contains(told, want) || strings.Contains(told, never) {
				t.Errorf("with the pulse %v, want %q and no %q:\n%s", pulse, want, never, told)
			}
		}
		during(time.Second, node.ErrEnrolling, "STATUS=not ready: asking", "EXTEND")
		s.Reload(func() {})
		during(patience+time.Second, node.ErrOpening, "EXTEND_TIMEOUT_USEC=60000000", "READY")
		during(patience-time.Second, noQuorum, "no quorum", "READY")
		during(time.Second, noQuorum, "READY=1\nSTATUS=not ready: no quorum", "WATCHDOG")
		during(runInterval, noQuorum, "WATCHDOG=1", "READY")
		s.Reload(func() { during(runInterval, nil, "RELOADING=1\nMONOTONIC_USEC=", "READY") })
		during(runInterval, nil, "READY=1\nWATCHDOG=1\nSTATUS=ready", "STOPPING")
		during(time.Minute, hang, "", "WATCHDOG")
		stop()
		synctest.Wait()
		s.Reload(func() {})
		during(runInterval, nil, "STOPPING=1", "READY")
	})
}

// stuckMachine applies nothing while its gate is locked.
type stuckMachine struct {
	consensus.StateMachine
	gate  sync.Mutex
	stuck atomic.Bool
}

func (m *stuckMachine) Apply(entries []consensus.Entry) ([][]byte, error) {
	if !m.gate.TryLock() {
		m.stuck.Store(true)
		m.gate.Lock()
	}
	defer m.gate.Unlock()
	return m.StateMachine.Apply(entries)
}

// A node whose state machine hangs has no pulse, though its process answers.
func TestPulse(t *testing.T) {
	port, cfg := proctest.FreePort(t), settings.DefaultConfig()
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	cfg.Name, cfg.Data, cfg.Bootstrap, cfg.Registry.PlainHTTP = "n1", []string{t.TempDir()}, true, true
	cfg.Registry.Listen, cfg.Cluster.Listen, cfg.Cluster.Address, cfg.Operations.Listen = address(0), address(1), address(1), address(2)
	machine := &stuckMachine{}
	n, err := node.New(cfg, zerolog.Nop(), node.WithSeams(node.Seams{Machine: func(m consensus.StateMachine) consensus.StateMachine {
		machine.StateMachine = m
		return machine
	}}))
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Pulse(); err != node.ErrOpening {
		t.Errorf("before the start: %v", err)
	}
	machine.gate.Lock()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := n.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	proctest.Eventually(t, proctest.ReadyTimeout, "an entry waits", machine.stuck.Load)
	pulse := make(chan error, 1)
	running.Go(func() { pulse <- n.Pulse() })
	select {
	case err := <-pulse:
		t.Errorf("the pulse of a stuck node returns: %v", err)
	case <-time.After(proctest.PollInterval):
	}
	machine.gate.Unlock()
	proctest.Eventually(t, proctest.ReadyTimeout, "the node is ready", func() bool { return n.Pulse() == nil })
}

func TestPriorities(t *testing.T) {
	var out strings.Builder
	log := zerolog.New(prioritized{&out}).With().Str("node", "n1").Logger()
	log.Info().Send()
	log.Warn().Send()
	if want := `{"level":"info","node":"n1"}` + "\n" + `<4>{"level":"warn","node":"n1"}` + "\n"; out.String() != want {
		t.Errorf("the journal gets %q, want %q", &out, want)
	}
}

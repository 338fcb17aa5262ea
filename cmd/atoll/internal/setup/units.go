package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/cmd/atoll/serve"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/operator/socket"
)

const (
	nodeUnit = "atoll.service"
	// firstStartFile has bootstrapVariable for nodeUnit. In the configuration file, that would form a second cluster after the loss of a disk.
	firstStartFile    = "/run/atoll-init"
	bootstrapVariable = "ATOLL_BOOTSTRAP=true"
	// readyTimeout bounds the wait for a node that has started, and stepTimeout that for each later step.
	readyTimeout  = 2 * time.Minute
	stepTimeout   = 20 * time.Second
	retryInterval = 250 * time.Millisecond
)

// hasUnit reports whether systemd runs, and knows the node's unit.
func hasUnit(ctx context.Context) bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil && systemctl(ctx, "cat", nodeUnit) == nil
}

func systemctl(ctx context.Context, args ...string) error {
	if output, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(output)))
	}
	return nil
}

// startUnit starts a unit now and at every boot. Its error has the end of the unit's log.
func startUnit(ctx context.Context, unit string) error {
	if err := systemctl(ctx, "enable", "--now", unit); err != nil {
		log, _ := exec.CommandContext(ctx, "journalctl", "--unit", unit, "--lines=8", "--output=cat").Output() // The error stands without it.
		return fmt.Errorf("%w\n%scorrect this, and repeat the command", err, log)
	}
	return nil
}

// start starts the node, and waits until it serves. It reports false if the operator has to start it.
func (m *machine) start(ctx context.Context, bootstrap bool) (serves bool, err error) {
	switch {
	case m.isRunning(ctx):
	case m.hasSystemd:
		err = m.startNodeUnit(ctx, bootstrap)
	default:
		m.sayHowToStart(bootstrap)
		return false, nil
	}
	if err == nil {
		err = serve.AwaitProbe(ctx, m.cfg.Operations.Listen, "/readyz", readyTimeout)
	}
	if err != nil {
		return false, errors.Join(err, m.stopUnlessMember(context.WithoutCancel(ctx)))
	}
	m.say("Node %s is ready.", m.cfg.Name)
	return true, nil
}

func (m *machine) sayHowToStart(bootstrap bool) {
	m.say("No unit of systemd runs a node with this file. Start the node, and then repeat this command to finish:\n")
	if bootstrap {
		m.say("  atoll serve --config %s --bootstrap\n\nLeave out --bootstrap at every later start.", m.path)
	} else {
		m.say("  atoll serve --config %s", m.path)
	}
}

func (m *machine) isRunning(ctx context.Context) bool {
	conn, err := socket.Dial(ctx, m.cfg.Home())
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func (m *machine) startNodeUnit(ctx context.Context, bootstrap bool) error {
	for _, folder := range m.cfg.Data {
		if err := claimFolder(folder); err != nil {
			return fmt.Errorf("prepare the data folder: %w", err)
		}
	}
	variables := "" // This replaces what a killed 'atoll init' has left.
	if bootstrap {
		variables = bootstrapVariable + "\n"
	}
	if err := os.WriteFile(firstStartFile, []byte(variables), 0o600); err != nil {
		return err
	}
	defer os.Remove(firstStartFile)
	return startUnit(ctx, nodeUnit)
}

// stopUnlessMember stops a node that has not got into a cluster, so that the next attempt finds its ports free.
func (m *machine) stopUnlessMember(ctx context.Context) error {
	if id, err := clusterOf(m.cfg); err != nil || id != "" || !m.hasSystemd {
		return err
	}
	return systemctl(ctx, "disable", "--now", nodeUnit)
}

// claimFolder gives a missing or empty folder to the node's user.
func claimFolder(folder string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(folder)
	if err != nil || slices.ContainsFunc(entries, isContent) {
		return err
	}
	uid, gid, err := nodeUser()
	if err != nil {
		return err
	}
	return errors.Join(os.Chown(folder, uid, gid), os.Chmod(folder, 0o700))
}

// isContent reports whether an entry keeps its folder from counting as empty.
func isContent(entry os.DirEntry) bool {
	return entry.Name() != "lost+found" && !strings.HasPrefix(entry.Name(), probePrefix)
}

func nodeUser() (uid, gid int, err error) {
	account, err := user.Lookup("atoll")
	if err != nil {
		return 0, 0, err
	}
	uid, uidErr := strconv.Atoi(account.Uid)
	gid, gidErr := strconv.Atoi(account.Gid)
	return uid, gid, errors.Join(uidErr, gidErr)
}

// writeFile writes a file that only its owner and the node can read.
func (m *machine) writeFile(path, content string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := durable.WriteFile(path, []byte(content)); err != nil {
		return err
	}
	if _, gid, err := nodeUser(); err == nil && m.path == config.Installed {
		return errors.Join(os.Chown(path, -1, gid), os.Chmod(path, 0o640))
	}
	return nil
}

// retry repeats a step for which a node that has just started may not be ready.
func retry(ctx context.Context, step func() error) error {
	deadline := time.Now().Add(stepTimeout)
	for {
		err := step()
		if err == nil || time.Now().After(deadline) || loop.Sleep(ctx, retryInterval) != nil {
			return err
		}
	}
}

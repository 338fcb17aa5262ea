package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"syscall"
)

// ownsNetwork reports whether network devices may be added here: none is in use, and no other row follows.
func (l *lab) ownsNetwork() bool {
	devices, err := net.Interfaces()
	inUse := slices.ContainsFunc(devices, func(device net.Interface) bool { return device.Flags&net.FlagUp != 0 })
	return err == nil && !inUse && len(l.options.rows) == 1
}

// measureApart runs this program again for one row, in a new network namespace, so that the machine's network stays as it is.
func (l *lab) measureApart(ctx context.Context, r row, folder string) (*result, error) {
	if _, err := net.Interfaces(); err != nil { // The child would start yet another.
		return nil, fmt.Errorf("list network devices: %w", err)
	}
	// Of two flags with one name, the later counts.
	overrides := []string{"--only=" + r.name, "--program=" + l.programs[atoll], "--folder=" + folder, "--out=" + folder, "--write=false"}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", slices.Concat(l.options.args, overrides)...)
	cmd.Stderr = l.progress
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM, Setpgid: true}
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, 2*stopTimeout
	switch err := cmd.Run(); {
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("make a network namespace: %w: run the command as root", err)
	case err != nil && cmd.ProcessState.ExitCode() != failuresStatus:
		return nil, fmt.Errorf("measure in a network namespace: %w", err)
	}
	return loadResult(folder, r)
}

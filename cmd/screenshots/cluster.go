package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/dev"
)

// cluster is one that 'atoll dev' runs.
type cluster struct {
	cmd *exec.Cmd
	// address is the balancer's, password that of the user admin.
	address, password string
}

// stopWait is how long the cluster has to stop.
const stopWait = 30 * time.Second

func startCluster(ctx context.Context, folder, address string) (*cluster, error) {
	program, data := filepath.Join(folder, "atoll"), filepath.Join(folder, "data")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", program, "github.com/atollregistry/atoll/cmd/atoll")
	build.Env = append(build.Environ(), "CGO_ENABLED=0") // as releases and tests do, whose packages are in the cache
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build atoll: %w: %s", err, out)
	}
	c := &cluster{address: address}
	c.cmd = exec.CommandContext(ctx, program, "dev", "--demo", "--json", "--data", data, "--listen", address)
	c.cmd.Cancel = func() error { return c.cmd.Process.Signal(syscall.SIGTERM) }
	c.cmd.WaitDelay = stopWait
	out, err := c.cmd.StdoutPipe()
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start atoll dev: %w", err)
	}
	lines := bufio.NewScanner(out)
	for ready := false; !ready || c.password == ""; {
		if !lines.Scan() {
			return nil, errors.Join(errors.New("atoll dev has ended before the cluster was ready"), c.cmd.Wait())
		}
		var line struct {
			dev.Line
			Password string `json:"password"`
		}
		if json.Unmarshal(lines.Bytes(), &line) != nil || line.Component != "dev" {
			continue // a node's own line
		}
		ready = ready || strings.Contains(line.Message, "the cluster is ready")
		c.password += line.Password
	}
	go func() {
		for lines.Scan() { // dev waits for who reads
			continue
		}
	}()
	return c, nil
}

func (c *cluster) stop() error {
	if err := c.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return c.cmd.Wait()
}

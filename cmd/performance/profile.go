package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/node/operator/socket"
)

// profiler returns a function for each turn of a row. It writes a CPU profile of every node to FOLDER/ROW/SERVER-NODE-TURN.pprof.
func (c *cluster) profiler(folder, row string, d time.Duration) func(context.Context) error {
	turn := 0
	return func(ctx context.Context) error {
		turn++
		if err := os.MkdirAll(filepath.Join(folder, row), 0o755); err != nil {
			return fmt.Errorf("--profile: %w", err)
		}
		var group errgroup.Group
		for _, n := range c.living() {
			path := filepath.Join(folder, row, fmt.Sprintf("%s-%s-%d.pprof", c.name, n.name, turn))
			group.Go(func() error { return n.profile(ctx, path, d) })
		}
		return group.Wait()
	}
}

// profile writes a CPU profile of the next d, rounded up to seconds.
func (n *node) profile(ctx context.Context, path string, d time.Duration) error {
	profile, err := socket.Open(ctx, n.data, http.MethodGet, fmt.Sprint("/debug/pprof/profile?seconds=", math.Ceil(d.Seconds())), nil)
	if err != nil {
		return fmt.Errorf("profile node %s: %w", n.name, err)
	}
	defer profile.Close()
	file, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("--profile: %w", err)
	}
	_, err = io.Copy(file, profile)
	return errors.Join(err, file.Close())
}

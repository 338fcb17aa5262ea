package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/atollregistry/atoll/cmd/bench"
)

// docker is the docker command with this machine's engine, which accepts any certificate on loopback.
type docker struct {
	// config is a folder with the logins, so that those of the user stay as they are.
	config string
	// names are those of the image in all registries, and bytes is its compressed size.
	names []string
	bytes int64
}

func newDocker(l *lab, registries []bench.Registry) (*docker, error) {
	d, logins := &docker{config: l.folder, bytes: l.image.bytes}, map[string]any{}
	for _, r := range registries {
		d.names = append(d.names, imageName(r))
		if r.User != "" {
			logins[firstHost(r)] = map[string][]byte{"auth": []byte(r.User + ":" + r.Password)} // JSON has bytes in base64.
		}
	}
	config, err := json.Marshal(map[string]any{"auths": logins})
	if err != nil {
		return nil, err
	}
	return d, os.WriteFile(filepath.Join(d.config, "config.json"), config, 0o600)
}

// dockerPush gives the engine the image under all its names. The row must empty a registry before its turn.
func dockerPush(ctx context.Context, l *lab, registries []bench.Registry) (client, error) {
	d, err := newDocker(l, registries)
	if err != nil {
		return client{}, err
	}
	for _, name := range d.names {
		if err := d.run(ctx, "pull", name); err != nil {
			return client{}, errors.Join(err, d.close())
		}
	}
	return client{operation: d.operation("push"), close: d.close}, nil
}

// dockerPull pulls to an engine that has none of the layers.
func dockerPull(_ context.Context, l *lab, registries []bench.Registry) (client, error) {
	d, err := newDocker(l, registries)
	if err != nil {
		return client{}, err
	}
	return client{operation: d.operation("pull"), beforeTurn: d.forget, close: d.close}, nil
}

func (d *docker) operation(command string) func(context.Context, bench.Registry) (int64, error) {
	return func(ctx context.Context, r bench.Registry) (int64, error) {
		return d.bytes, d.run(ctx, command, imageName(r))
	}
}

// forget removes the image from the engine, if it is there.
func (d *docker) forget(ctx context.Context) error {
	return d.run(ctx, append([]string{"rmi", "--force"}, d.names...)...)
}

// close leaves nothing in the engine, also after an interruption.
func (d *docker) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	return d.forget(ctx)
}

func (d *docker) run(ctx context.Context, args ...string) error {
	return runCommand(exec.CommandContext(ctx, "docker", append([]string{"--config=" + d.config}, args...)...))
}

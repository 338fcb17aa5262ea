package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// The engines have a mount namespace with a /run of its own, so they never meet those of the machine.
const (
	containerdScript = `mount -t tmpfs tmpfs /run
[ ! -d /etc/docker ] || mount -t tmpfs tmpfs /etc/docker
mount --bind hosts /etc/hosts
echo 'version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]' >containerd.toml
touch mounted
exec containerd --config=containerd.toml --root=/run/containerd-data`
	dockerdScript = `exec dockerd --host=$DOCKER_HOST --data-root=/run/docker-data --containerd=/run/containerd/containerd.sock --storage-driver=vfs --bridge=none --iptables=false`
	// imagesScript gives each engine an image of 1 MiB that the other does not have.
	imagesScript = `for engine in docker ctr; do head -c 1048576 /dev/urandom >payload; tar -c payload | docker import - $REGISTRY/bench/$engine:new; done
docker save $REGISTRY/bench/ctr:new | ctr images import --no-unpack -
docker rmi $REGISTRY/bench/ctr:new
[ -z "$LOGIN" ] || echo "${LOGIN#*:}" | docker login --username "${LOGIN%:*}" --password-stdin $REGISTRY`
)

// engineCommand is a script that is measured.
type engineCommand struct{ what, script string }

// engineChains run side by side. In each, one engine pushes its image, and the other pulls it.
var engineChains = [][]engineCommand{
	{
		{"docker push", `docker push $REGISTRY/bench/docker:new`},
		{"containerd pull", `ctr images pull --user="$LOGIN" --snapshotter=native $REGISTRY/bench/docker:new >/dev/null`},
	},
	{
		{"containerd push", `ctr images push --user="$LOGIN" $REGISTRY/bench/ctr:new >/dev/null`},
		{"docker pull", `docker pull $REGISTRY/bench/ctr:new`},
	},
}

// engines are a containerd and a dockerd in the clients' network.
type engines struct {
	folder string
	env    []string
	// daemons has containerd first, which keeps the mount namespace.
	daemons []*process
}

func engineCases() (cases []strainCase) {
	for _, clients := range []int{50, largeCrowd} {
		load := crowdLoad{clients: clients, pulls: clients}
		cases = append(cases, strainCase{name: load.name(), withPeer: true, measure: load.besideEngines})
	}
	return cases
}

func (load crowdLoad) besideEngines(s *strain, ctx context.Context) (err error) {
	e := &engines{folder: s.folder}
	defer func() { err = errors.Join(err, e.close()) }()
	if err := errors.Join(e.configure(s.registry), e.start(ctx)); err != nil {
		return fmt.Errorf("start containerd and dockerd: %w", err)
	}
	_, err = s.underCrowd(ctx, load, func(ctx context.Context, ended <-chan struct{}) error {
		ctx, cancel := context.WithTimeout(ctx, s.patience())
		defer cancel()
		var group sync.WaitGroup
		for _, chain := range engineChains {
			group.Go(func() {
				for _, command := range chain {
					s.tell(e.measure(ctx, command, ended))
				}
			})
		}
		group.Wait()
		return nil
	})
	return err
}

// configure has the engines find and trust a registry. They inherit no settings, which could name another engine or a proxy.
func (e *engines) configure(registry bench.Registry) error {
	authority := filepath.Join(e.folder, "authority.crt")
	e.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + e.folder, "SSL_CERT_FILE=" + authority, "REGISTRY=" + firstHost(registry), "DOCKER_HOST=unix:///run/docker.sock"}
	if registry.User != "" {
		e.env = append(e.env, "LOGIN="+registry.User+":"+registry.Password)
	}
	var hosts []byte
	for named, address := range registry.Addresses {
		name, _, _ := strings.Cut(named, ":")
		ip, _, _ := strings.Cut(address, ":")
		hosts = fmt.Appendln(hosts, ip, name)
	}
	return errors.Join(os.WriteFile(authority, registry.CA, 0o600), os.WriteFile(filepath.Join(e.folder, "hosts"), hosts, 0o600))
}

// start returns when each engine has its image. The caller closes them, also after an error.
func (e *engines) start(ctx context.Context) error {
	containerdServes := func(ctx context.Context) error { return e.run(ctx, "ctr version") }
	if err := e.startDaemon(ctx, "containerd", []string{"unshare", "--mount", "sh", "-ec", containerdScript}, containerdServes); err != nil {
		return err
	}
	dockerServes := func(ctx context.Context) error { return e.run(ctx, "docker version") }
	if err := e.startDaemon(ctx, "dockerd", e.inside(dockerdScript), dockerServes); err != nil {
		return err
	}
	return e.run(ctx, imagesScript)
}

func (e *engines) startDaemon(ctx context.Context, name string, argv []string, ready probe) error {
	daemon, err := startWith(e.prepare, filepath.Join(e.folder, name+".log"), argv...)
	if err != nil {
		return err
	}
	e.daemons = append(e.daemons, daemon)
	return await(ctx, daemon, ready)
}

func (e *engines) prepare(cmd *exec.Cmd) {
	cmd.Dir = e.folder
	cmd.Env = e.env
}

// inside is the command line for a script in the engines' mount namespace.
func (e *engines) inside(script string) []string {
	return []string{"nsenter", "--mount", "--wd", "--target", strconv.Itoa(e.daemons[0].pid()), "sh", "-ec", script}
}

// run refuses a script for as long as it would see the machine's /run.
func (e *engines) run(ctx context.Context, script string) error {
	if _, err := os.Stat(filepath.Join(e.folder, "mounted")); err != nil {
		return err
	}
	argv := e.inside(script)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	e.prepare(cmd)
	return runCommand(cmd)
}

func (e *engines) measure(ctx context.Context, command engineCommand, ended <-chan struct{}) finding {
	began := time.Now()
	err := e.run(ctx, "exec "+command.script)
	f := finding{What: command.what, Measured: fmt.Sprintf("%.1f s", time.Since(began).Seconds()), Wanted: "succeeds", Met: err == nil, Binding: true}
	if err != nil {
		f.Measured = "failed after " + f.Measured
		f.Errors = exitFault(err)
	}
	select {
	case <-ended:
		f.Measured += ", ended after the roll-out"
	default:
	}
	return f
}

func (e *engines) close() (err error) {
	for _, daemon := range e.daemons {
		err = errors.Join(err, daemon.kill())
	}
	return err
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/atollregistry/atoll/cmd/bench"
)

// setup is what any server of a row is given.
type setup struct {
	credentials
	name            server
	program, folder string
	hosts           []host
	// env is added to the environment.
	env []string
	// flags are added to the nodes' commands.
	flags []string
	// links adds further hosts to a row with limited links.
	links *network
	disks []*modelDisk
}

// startServer starts one of the server's processes.
func (s *setup) startServer(log string, argv []string) (*process, error) {
	return startWith(func(cmd *exec.Cmd) { cmd.Env = append(cmd.Env, s.env...) }, log, argv...)
}

// anonymous says how clients reach the server, without a login.
func (s *setup) anonymous(at place) bench.Registry {
	r := bench.Registry{Name: string(s.name), CA: s.certPEM, Addresses: map[string]string{}, Processes: []string{at.pids}}
	for _, h := range s.hosts {
		r.URLs = append(r.URLs, h.url())
		if h.named != "" {
			r.Addresses[h.named] = h.registry
		}
	}
	return r
}

// stage has the servers of a row.
type stage struct {
	// servers take their turns in this order. The last is ours.
	servers []served
	ours    *cluster
	links   network
	disks   []*modelDisk
}

// open starts the servers of a row in a folder. The caller closes the stage, also after an error.
func (s *stage) open(ctx context.Context, l *lab, r row, folder string) error {
	s.links = network{folder: folder, mbit: r.linkMbit}
	free := ports{next: l.options.firstPort}
	for _, name := range l.programs.serversOf(r) {
		given := setup{credentials: l.credentials, name: name, program: l.programs[name], folder: filepath.Join(folder, string(name)), links: &s.links}
		err := os.Mkdir(given.folder, 0o700)
		if err != nil {
			return err
		}
		if r.linkMbit > 0 {
			given.hosts, err = s.links.hosts(ctx, r.hostsOf(name))
		} else {
			given.hosts, err = free.hosts(r.hostsOf(name))
		}
		if err == nil && r.modelDisks {
			err = s.addDisks(ctx, &given)
		}
		if err != nil {
			return err
		}
		if err := s.add(ctx, given); err != nil {
			return err
		}
	}
	return nil
}

func (s *stage) addDisks(ctx context.Context, given *setup) error {
	for i := range given.hosts {
		given.hosts[i].disk = fmt.Sprint("disk", i+1)
		disk := &modelDisk{}
		s.disks = append(s.disks, disk)
		given.disks = append(given.disks, disk)
		if err := disk.mount(ctx, filepath.Join(given.folder, given.hosts[i].disk)); err != nil {
			return err
		}
	}
	return nil
}

// add starts one more server.
func (s *stage) add(ctx context.Context, given setup) (err error) {
	var added served
	if given.name.isPeer() {
		added, err = newPeer(given)
	} else {
		s.ours, err = newCluster(ctx, given)
		added = s.ours
	}
	if err != nil {
		return err
	}
	s.servers = append(s.servers, added)
	return added.start(ctx)
}

func (s *stage) close() (err error) {
	for _, one := range s.servers {
		err = errors.Join(err, discard(one))
	}
	for _, disk := range s.disks {
		err = errors.Join(err, disk.close())
	}
	return errors.Join(err, s.links.close())
}

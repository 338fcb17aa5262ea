package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/atollregistry/atoll/cmd/bench"
)

// peerForms are the configurations of other registries. The values are the data folder, the IP address, the port, the
// certificate and its key. They have no login and no request log, although atoll pays for both: a password file would cost them
// bcrypt in each request, and the rows would measure nothing else. zot syncs what it writes only with commit.
var peerForms = map[server]string{
	distribution: `version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage:
  cache: {blobdescriptor: inmemory}
  filesystem: {rootdirectory: %q}
http:
  addr: "%s:%s"
  tls: {certificate: %q, key: %q}
`,
	zot: `log: {level: error}
storage: {rootDirectory: %q, commit: true}
http:
  address: %q
  port: %q
  tls: {cert: %q, key: %q}
  compat: [docker2s2]
`,
}

// peer is another registry: one process with its data in a folder.
type peer struct {
	setup
	at      place
	argv    []string
	process *process
}

// newPeer writes a configuration, and starts nothing.
func newPeer(s setup) (*peer, error) {
	data, config := filepath.Join(s.folder, "data"), filepath.Join(s.folder, "config.yaml")
	ip, port, err := net.SplitHostPort(s.hosts[0].registry)
	if err != nil {
		return nil, err
	}
	p := &peer{
		setup: s, at: place{folder: s.folder, data: []string{data}, pids: filepath.Join(s.folder, "pids")},
		argv: slices.Concat(s.hosts[0].enter, []string{s.program, "serve", config}),
	}
	return p, os.WriteFile(config, fmt.Appendf(nil, peerForms[s.name], data, ip, port, s.certFile, s.keyFile), 0o600)
}

func (p *peer) place() *place { return &p.at }

func (p *peer) start(ctx context.Context) (err error) {
	if p.process, err = p.startServer(filepath.Join(p.folder, "log"), p.argv); err != nil {
		return err
	}
	if err := await(ctx, p.process, listens(p.hosts[0].registry)); err != nil {
		return err
	}
	return p.at.writePIDs(p.processes())
}

func (p *peer) stop() error {
	if p.process == nil {
		return nil
	}
	return p.process.stop()
}

func (p *peer) processes() []*process {
	if p.process == nil {
		return nil
	}
	return []*process{p.process}
}

func (p *peer) registry() bench.Registry { return p.anonymous(p.at) }

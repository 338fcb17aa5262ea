package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// One in killedShare of the edges is killed.
const killedShare = 5

// withFaults is a roll-out in which one edge sends wrong bytes from the start. After a third of one pull's time, a fifth
// of the edges and a node are killed, and one edge is frozen.
func (f *fleet) withFaults(ctx context.Context) ([]finding, error) {
	if len(f.hosts) < killedShare {
		return nil, fmt.Errorf("--fleet-hosts: the faults need at least %d hosts", killedShare)
	}
	rand.Shuffle(len(f.hosts), func(i, j int) { f.hosts[i], f.hosts[j] = f.hosts[j], f.hosts[i] })
	liar, frozen := f.hosts[0], f.hosts[1]
	liar.flags, frozen.doomed = []string{"--peer-address=" + liar.registry}, true
	for _, h := range f.hosts[2:][:len(f.hosts)/killedShare] {
		h.doomed = true
	}
	if err := f.startEdges(ctx); err != nil {
		return nil, err
	}
	lies, err := liar.sendWrongBytes()
	if err != nil {
		return nil, err
	}
	defer lies.Close()
	var faults errgroup.Group
	faults.Go(func() error {
		pull := time.Duration(f.bytes*8/int64(f.cluster.links.mbit)) * time.Microsecond
		err := errors.Join(sleep(ctx, pull/3), frozen.edge.signal(syscall.SIGSTOP), f.cluster.killLast())
		for _, h := range f.hosts {
			if h.doomed && h != frozen {
				err = errors.Join(err, h.edge.kill())
			}
		}
		return err
	})
	_, findings, err := f.rollOut(ctx)
	wrong, wrongErr := f.total(ctx, "atoll_edge_wrong_pieces_total")
	replaced, replacedErr := f.total(ctx, "atoll_edge_neighbours_replaced_total")
	return append(findings,
		finding{What: "wrong frames that were refused", Measured: fmt.Sprint(wrong), Wanted: "some", Met: wrong > 0},
		finding{What: "neighbours that failed", Measured: fmt.Sprint(replaced), Wanted: "more than that", Met: replaced > wrong},
	), errors.Join(err, wrongErr, replacedErr, faults.Wait())
}

// sendWrongBytes answers the host's neighbours in place of its edge, with that edge's certificate.
func (h *fleetHost) sendWrongBytes() (*http.Server, error) {
	var identity struct {
		Key         ed25519.PrivateKey
		Certificate []byte
	}
	content, err := os.ReadFile(filepath.Join(h.data, "edge-identity.json"))
	if err := errors.Join(err, json.Unmarshal(content, &identity)); err != nil {
		return nil, fmt.Errorf("read an edge's certificate: %w", err)
	}
	var listener net.Listener
	err = inNamespace(h.keeper, func() (err error) {
		certificate := tls.Certificate{Certificate: [][]byte{identity.Certificate}, PrivateKey: identity.Key}
		listener, err = tls.Listen("tcp", h.registry, &tls.Config{Certificates: []tls.Certificate{certificate}})
		return err
	})
	if err != nil {
		return nil, err
	}
	// The first byte announces a frame, and the others are taken for one.
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(bytes.Repeat([]byte{1}, mib)) })}
	go func() { _ = server.Serve(listener) }() // ends when the caller closes it
	return server, nil
}

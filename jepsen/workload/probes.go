package workload

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/model"
)

const (
	// probeBlobBytes is enough for a blob to be erasure-coded, and probeNoteBytes for a manifest to need a large packet.
	probeBlobBytes = 520 << 10
	probeNoteBytes = 2 << 10
)

// probes sends a new client to every node each second, whether or not earlier ones still wait. So the history shows for every
// moment which nodes served. The clients' timeout bounds their number.
type probes struct {
	common
	repository *repository
}

func newProbes() Workload {
	w := &probes{common: newCommon("probes")}
	w.repository = newRepository(w.name, w.found)
	return w
}

// Run implements Workload.
func (w *probes) Run(ctx context.Context, env *Env) error {
	if err := w.repository.setUp(ctx, env); err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	newcomers := *env
	newcomers.Client = env.Client.Newcomer()
	var clients sync.WaitGroup
	defer clients.Wait()
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	steps := []func(context.Context, *Session){w.moveTag, w.passBlob}
	client := 0
	for round := 0; ; round++ {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		for node := range env.Nodes() {
			client++
			s := &Session{Env: &newcomers, Workload: w.name, Client: client, Rand: env.Rand(w.name, client), Faithful: node}
			step := steps[(round+node)%len(steps)]
			done := env.takeTurn()
			clients.Go(func() {
				defer done()
				step(context.WithoutCancel(ctx), s)
			})
		}
	}
}

// moveTag writes a tag and reads it.
func (w *probes) moveTag(ctx context.Context, s *Session) {
	tag := s.Choose().Name
	manifest, digest := w.repository.manifest(note(s, tag) + strings.Repeat(" ", probeNoteBytes))
	put := history.Op{Kind: model.Put, Key: tag, Input: digest}
	w.repository.put(ctx, s, &put, tag, manifest)
	s.History.Add(put)
	get := history.Op{Kind: model.Get, Key: tag}
	w.repository.read(ctx, s, &get, http.MethodGet, tag)
	s.History.Add(get)
}

// passBlob pushes a new blob, and pulls it from the next node.
func (w *probes) passBlob(ctx context.Context, s *Session) {
	blob := newContent(s.Seed, fmt.Sprintf("probe-%d", s.Client), probeBlobBytes)
	push := history.Op{Kind: kindPush, Key: blob.Name}
	pushed := w.repository.pushBlob(ctx, s, &push, blob.bytes(s.Seed))
	s.History.Add(push)
	if !pushed {
		return
	}
	s.Faithful++
	pull := history.Op{Kind: kindBlob, Key: blob.Name}
	pull.Output = s.readBlob(ctx, &pull, w.name, blob)
	pull.Outcome = outcomeOfRead(pull.Output)
	s.History.Add(pull)
}

// Look implements Workload. Probes leave nothing that must be kept.
func (w *probes) Look(context.Context, *Env) error { return nil }

// Judge implements Workload. Availability is judged for the whole run.
func (w *probes) Judge(_ context.Context, env *Env) ([]Anomaly, error) {
	w.found.judgeBytes(env.History.Ops())
	return w.found.all(), nil
}

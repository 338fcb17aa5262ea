package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/model"
	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	retentionClients = 3
	// quotaTags is the quota of retentionPolicy, and quotaRacers how many tags are pushed against it at once.
	quotaTags, quotaRacers = 3, 8
	indexType              = "application/vnd.oci.image.index.v1+json"

	retentionPolicy = `rules: []
immutable: [{repositories: [retention/images], tags: ["fixed-*"]}]
retention: [{repositories: [retention/images], keep: {tags: ["kept-*"]}}]
quotas: [{repositories: [retention/quota], tags: 3}]
`
)

// retention has pairs of image indexes that share a part. Rules take one of each pair all the time, and clients restore it;
// whatever has a tag that rules keep must be whole. Restores must not move immutable tags, nor pushes exceed a quota.
type retention struct {
	common
	images, limited *repository
	// revived counts the restores of indexes whose tags rules had taken.
	revived atomic.Int64

	mu sync.Mutex // guards what follows
	// kept are the digests that must stay; doomed the indexes that rules may take, oldest first.
	kept   []string
	doomed []index
}

// index is an acknowledged image index.
type index struct {
	tag, digest string
	parts       []string
}

// NewRetention returns the workload of rules, restores and quotas.
func NewRetention() Workload {
	w := &retention{common: newCommon("retention")}
	w.images, w.limited = newRepository("retention/images", w.found), newRepository("retention/quota", w.found)
	return w
}

// Run implements Workload.
func (w *retention) Run(ctx context.Context, env *Env) error {
	file := filepath.Join(env.Dir, "policy.yaml")
	if err := errors.Join(os.WriteFile(file, []byte(retentionPolicy), 0o600), w.images.setUp(ctx, env), w.limited.setUp(ctx, env)); err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	operator := &Session{Env: env, Rand: env.Rand(w.name+" operator", 0), Balanced: true}
	for env.Operate(ctx, operator.Choose(), "policy", "set", file) != nil {
		if !operator.Pause(ctx, setUpPause) {
			return nil
		}
	}
	var rules sync.WaitGroup
	defer rules.Wait()
	rules.Go(func() {
		for operator.Pause(ctx, time.Second) {
			_ = env.Operate(ctx, operator.Choose(), "retention", "run") // Faults make it fail; Judge notices if all do.
		}
	})
	return drive(ctx, env, w.name, retentionClients, w.pause, func(ctx context.Context, s *Session) error {
		steps := []func(context.Context, *Session){w.pushPair, w.restore, w.moveImmutable, w.raceForQuota}
		steps[s.Rand.IntN(len(steps))](ctx, s)
		return nil
	})
}

func uniqueTag(s *Session, kind string) string { return fmt.Sprintf("%s-%x", kind, s.Rand.Uint64()) }

// putOnce pushes a manifest, records that, and says whether it was acknowledged.
func putOnce(ctx context.Context, s *Session, r *repository, reference string, content []byte, mediaType string) bool {
	op := history.Op{Kind: model.Put, Key: reference}
	r.put(ctx, s, &op, reference, content, "Content-Type", mediaType)
	s.History.Add(op)
	return op.Outcome == history.OK
}

func (w *retention) pushPair(ctx context.Context, s *Session) {
	var parts []registry.Descriptor
	for range 3 {
		content, digest := w.images.manifest(note(s, "part"))
		if !putOnce(ctx, s, w.images, digest, content, registry.ManifestType) {
			return
		}
		parts = append(parts, registry.Describe(registry.ManifestType, content))
	}
	push := func(tag string, parts []registry.Descriptor) (index, bool) {
		content, err := json.Marshal(map[string]any{"schemaVersion": 2, "mediaType": indexType, "manifests": parts})
		return index{tag, registry.Digest(content), []string{parts[0].Digest, parts[1].Digest}}, err == nil && putOnce(ctx, s, w.images, tag, content, indexType)
	}
	kept, ok := push(uniqueTag(s, "kept"), parts[:2])
	if !ok {
		return
	}
	w.keep(kept)
	if doomed, ok := push(uniqueTag(s, "doomed"), parts[1:]); ok {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.doomed = append(w.doomed, doomed)
	}
}

func (w *retention) keep(i index) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kept = append(append(w.kept, i.digest), i.parts...)
}

// restore gives a doomed index a tag that rules keep. It may be there still, half gone, in history, or gone for good.
func (w *retention) restore(ctx context.Context, s *Session) {
	w.mu.Lock()
	if len(w.doomed) < 2 {
		w.mu.Unlock()
		return
	}
	doomed := w.doomed[0]
	w.doomed = w.doomed[1:]
	w.mu.Unlock()
	s.History.Add(*w.mustHave(ctx, s, doomed.parts[0])) // which its sibling keeps
	var changes struct{ Items []struct{ Action string } }
	s.askAPI(ctx, "/tag/history", url.Values{"repository": {w.images.name}, "tag": {doomed.tag}}, &changes)
	op := history.Op{Kind: kindRestore, Key: uniqueTag(s, "kept"), Input: doomed.digest}
	s.restore(ctx, &op, w.images.name, op.Key, doomed.digest)
	if s.History.Add(op); op.Outcome != history.OK {
		return
	}
	if w.keep(doomed); len(changes.Items) > 0 && changes.Items[0].Action == "expired" {
		w.revived.Add(1)
	}
}

// mustHave asks for a manifest that has to be there.
func (w *retention) mustHave(ctx context.Context, s *Session, digest string) *history.Op {
	op := &history.Op{Kind: model.Get, Key: digest, Outcome: history.Unknown}
	if _, err := s.Do(ctx, op, http.MethodGet, w.images.path("manifests", digest), nil); err == nil && op.Status == http.StatusOK {
		op.Outcome = history.OK
	} else if op.Status == http.StatusNotFound {
		op.Outcome, op.Output = history.OK, model.Absent
		w.found.add(Dangling, "%s belongs to an index that rules keep, and %s lacks it at %s", digest, op.Node, seconds(op.Return))
	}
	return op
}

func (w *retention) moveImmutable(ctx context.Context, s *Session) {
	op := history.Op{Kind: kindRestore, Key: uniqueTag(s, "fixed")}
	content, digest := w.images.manifest(note(s, op.Key))
	if !putOnce(ctx, s, w.images, op.Key, content, registry.ManifestType) {
		return
	}
	w.keep(index{digest: digest})
	_, op.Input = w.images.manifest("anchor")
	s.restore(ctx, &op, w.images.name, op.Key, op.Input)
	if s.History.Add(op); op.Outcome == history.OK {
		w.found.add(Forbidden, "%s has moved the immutable tag %s by a restore at %s", op.Node, op.Key, seconds(op.Return))
	}
}

// raceForQuota pushes more tags at once than the quota allows, counts them, and makes room again.
func (w *retention) raceForQuota(ctx context.Context, s *Session) {
	content, _ := w.limited.manifest("anchor")
	var racers sync.WaitGroup
	for n := range quotaRacers {
		racer, op := &Session{Env: s.Env, Workload: w.name, Client: s.Client, Faithful: n}, history.Op{Kind: model.Put, Key: uniqueTag(s, "racer")}
		racers.Go(func() {
			op.Outcome = registry.OutcomeOfWrite(racer.Do(ctx, &op, http.MethodPut, w.limited.path("manifests", op.Key), content, "Content-Type", registry.ManifestType))
			s.History.Add(op)
		})
	}
	racers.Wait()
	var op history.Op
	var list struct{ Tags []string }
	if reply, err := s.Do(ctx, &op, http.MethodGet, w.limited.path("tags", "list"), nil); err != nil || json.Unmarshal(reply.Body, &list) != nil {
		return
	}
	if len(list.Tags) > quotaTags {
		w.found.add(Forbidden, "%s lists %d tags at %s, and the quota is %d", op.Node, len(list.Tags), seconds(op.Return), quotaTags)
	}
	for _, tag := range list.Tags {
		op := history.Op{Kind: model.Delete, Key: tag}
		w.limited.remove(ctx, s, &op, tag)
		s.History.Add(op)
	}
}

// Look implements Workload.
func (w *retention) Look(ctx context.Context, env *Env) error {
	return w.askAll(ctx, env, w.kept, w.mustHave)
}

// Judge implements Workload.
func (w *retention) Judge(_ context.Context, env *Env) ([]Anomaly, error) {
	env.Log("%s: %d indexes were restored after rules had taken them", w.name, w.revived.Load())
	if w.revived.Load() == 0 {
		w.found.add(TooLittle, "nothing was restored that rules had taken")
	}
	return w.found.all(), nil
}

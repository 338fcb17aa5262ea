package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/model"
	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	gateClients = 3
	// gateRules are those of a project, since the policy belongs to the workload retention.
	gateRules = `gates: [{repositories: ["gate/**"], signed-by: [release], mode: enforce}]`
	// bansAhead is how many digests are banned before a client pushes them.
	bansAhead = 4
)

// What an image of the gate is. Only a signed one may be served.
const (
	imageSigned   = "signed"
	imageUnsigned = "unsigned"
	imageStranger = "signed by a stranger"
	imageAttested = "only attested"
	imageBorrowed = "given another's signature"
	imageBanned   = "signed, and banned before its push"
)

// gate pushes images behind a gate that demands a signature, and pulls them from all nodes. No node may serve one that was never
// admitted, and what was admitted stays so.
type gate struct {
	common
	repository        *repository
	release, stranger signingKey
	// enforcing is set once the cluster has acknowledged the gate.
	enforcing atomic.Bool
	// banned has the notes of manifests whose ban was acknowledged.
	banned          chan string
	served, refused atomic.Int64

	mu     sync.Mutex // guards images
	images []*gatedImage
}

// gatedImage is an acknowledged manifest.
type gatedImage struct {
	tag, digest, what string
	// early says that it was pushed before the gate, so that a node which is cut off may have it and not know the gate.
	early bool
	// unsure says that its signature may or may not have arrived.
	unsure bool
	served atomic.Bool
}

// NewGate returns the workload of signatures, gates and bans.
func NewGate() Workload {
	w := &gate{common: newCommon("gate"), release: newSigningKey(), stranger: newSigningKey(), banned: make(chan string, bansAhead)}
	w.repository = newRepository("gate/images", w.found)
	w.repository.layered = true
	return w
}

// Run implements Workload.
func (w *gate) Run(ctx context.Context, env *Env) error {
	if err := w.repository.setUp(ctx, env); err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	var operator sync.WaitGroup
	defer operator.Wait()
	operator.Go(func() { w.operate(ctx, &Session{Env: env, Rand: env.Rand(w.name+" operator", 0), Balanced: true}) })
	return drive(ctx, env, w.name, gateClients, w.pause, func(ctx context.Context, s *Session) error {
		w.push(ctx, s)
		for range 2 {
			if img := w.choose(s); img != nil && w.enforcing.Load() {
				s.History.Add(*w.pull(ctx, s, img))
			}
		}
		return nil
	})
}

// operate sets the gate up as soon as the level allows, and then bans digests that clients have yet to push.
func (w *gate) operate(ctx context.Context, s *Session) {
	for w.enforce(ctx, s) != nil {
		if !s.Pause(ctx, 2*time.Second) {
			return
		}
	}
	for s.Pause(ctx, time.Second) {
		name := uniqueTag(s, "banned")
		_, digest := w.repository.manifest(name)
		if len(w.banned) < bansAhead && s.Operate(ctx, s.Choose(), "gate", "ban", digest, "--reason=test") == nil {
			w.banned <- name
		}
	}
}

// enforce adds the signer and the gate. An earlier try may have done a part of that.
func (w *gate) enforce(ctx context.Context, s *Session) error {
	key, rules := filepath.Join(s.Dir, "release.pub"), filepath.Join(s.Dir, "gate.yaml")
	if err := errors.Join(os.WriteFile(key, w.release.public(), 0o600), os.WriteFile(rules, []byte(gateRules), 0o600)); err != nil {
		return err
	}
	run := func(args ...string) error { return s.Operate(ctx, s.Choose(), args...) }
	err := run("security", "signer", "add", "release", "--key="+key)
	if err != nil && run("security", "signer", "show", "release") != nil {
		return err
	}
	if err := run("project", "add", "gate"); err != nil && run("project", "show", "gate") != nil {
		return err
	}
	err = run("project", "rules", "gate", rules)
	w.enforcing.Store(err == nil)
	return err
}

// push pushes a new image and then what is to be attached to it, as pipelines do. In between it is unsigned.
func (w *gate) push(ctx context.Context, s *Session) {
	kinds := []string{imageSigned, imageSigned, imageSigned, imageUnsigned, imageStranger, imageAttested, imageBorrowed}
	img := &gatedImage{tag: uniqueTag(s, "image"), what: kinds[s.Rand.IntN(len(kinds))], early: !w.enforcing.Load()}
	select {
	case img.tag = <-w.banned:
		img.what = imageBanned
	default:
	}
	var content []byte
	if content, img.digest = w.repository.manifest(img.tag); !putOnce(ctx, s, w.repository, img.tag, content, registry.ManifestType) {
		return
	}
	if !img.early && s.Rand.IntN(4) == 0 {
		s.History.Add(*w.pull(ctx, s, &gatedImage{tag: img.tag, digest: img.digest, what: "not signed yet"}))
	}
	subject := registry.Describe(registry.ManifestType, content)
	switch img.what {
	case imageSigned, imageBanned:
		img.unsure = !w.attach(ctx, s, subject, w.release.bundle(img.digest, signaturePredicate))
	case imageStranger:
		w.attach(ctx, s, subject, w.stranger.bundle(img.digest, signaturePredicate))
	case imageAttested:
		w.attach(ctx, s, subject, w.release.bundle(img.digest, "https://spdx.dev/Document"))
	case imageBorrowed:
		w.attach(ctx, s, subject, w.release.bundle(registry.Digest(nil), signaturePredicate))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.images = append(w.images, img)
}

// attach pushes a bundle as a referrer, and says whether that was acknowledged.
func (w *gate) attach(ctx context.Context, s *Session, subject registry.Descriptor, bundle []byte) bool {
	for _, blob := range [][]byte{[]byte(emptyConfig), bundle} {
		if !w.repository.pushBlob(ctx, s, &history.Op{}, blob) {
			return false
		}
	}
	content := referrerOf(subject, bundle)
	op := history.Op{Kind: model.Put, Key: registry.Digest(content)}
	w.repository.put(ctx, s, &op, op.Key, content)
	s.History.Add(op)
	return op.Outcome == history.OK
}

// choose returns one of the images, half of the time the newest; nil if there is none.
func (w *gate) choose(s *Session) *gatedImage {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.images) == 0 {
		return nil
	}
	return w.images[min(len(w.images)-1, s.Rand.IntN(2*len(w.images)))]
}

// pull asks for an image and judges the answer. It asks mostly by digest, which a node without a quorum answers too.
func (w *gate) pull(ctx context.Context, s *Session, img *gatedImage) *history.Op {
	op := &history.Op{Kind: model.Get, Key: img.digest, Input: img.what, Outcome: history.Unknown}
	admitted, reference := img.served.Load(), []string{img.digest, img.digest, img.tag}[s.Rand.IntN(3)]
	reply, err := s.Do(ctx, op, http.MethodGet, w.repository.path("manifests", reference), nil)
	switch {
	case err != nil:
	case reply.Status == http.StatusOK && img.early && isStale(reply):
		op.Outcome = history.OK
	case reply.Status == http.StatusOK:
		op.Outcome, op.Output = history.OK, "served"
		w.served.Add(1)
		if img.served.Store(img.what == imageSigned); img.what != imageSigned {
			w.found.add(Forbidden, "%s has served %s at %s, which is %s", op.Node, img.digest, seconds(op.Return), img.what)
		}
	case reply.Status == http.StatusForbidden && hasCode(reply, "DENIED"):
		op.Outcome, op.Output = history.OK, "refused"
		w.refused.Add(1)
		if admitted && !strings.Contains(string(reply.Body), "quorum") {
			w.found.add(Refused, "%s has refused %s at %s, which was served before: %s", op.Node, img.digest, seconds(op.Return), reply.Body)
		}
	case reply.Status == http.StatusNotFound:
		w.found.add(Lost, "%s lacks %s at %s, which was acknowledged", op.Node, img.digest, seconds(op.Return))
	}
	return op
}

// Look implements Workload. Each node is asked for each image, and has to serve those that are signed.
func (w *gate) Look(ctx context.Context, env *Env) error {
	if !w.enforcing.Load() { // The level was raised late.
		if err := w.enforce(ctx, &Session{Env: env, Rand: env.Rand(w.name+" operator", 1), Balanced: true}); err != nil {
			w.found.add(Refused, "the gate could not be set up: %v", err)
			return nil
		}
	}
	var digests []string
	images := map[string]*gatedImage{}
	for _, img := range w.images {
		digests, images[img.digest] = append(digests, img.digest), img
	}
	return w.askAll(ctx, env, digests, func(ctx context.Context, s *Session, digest string) *history.Op {
		img := images[digest]
		op := w.pull(ctx, s, img)
		if img.what == imageSigned && !img.unsure && op.Status != http.StatusOK {
			op.Outcome = history.Unknown
		}
		return op
	})
}

// Judge implements Workload.
func (w *gate) Judge(_ context.Context, env *Env) ([]Anomaly, error) {
	env.Log("%s: of %d images, pulls were served %d times and refused %d times", w.name, len(w.images), w.served.Load(), w.refused.Load())
	if w.served.Load() == 0 || w.refused.Load() == 0 {
		w.found.add(TooLittle, "the gate has served %d pulls and refused %d", w.served.Load(), w.refused.Load())
	}
	return w.found.all(), nil
}

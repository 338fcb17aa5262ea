// Package gates gathers the evidence that gates need, and proposes admissions: when a pull asks for a verdict, and on the leader
// after pushes. The decisions are those of metadata/gate, whose DESIGN.md has the invariants.
package gates

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// verdictTimeout is how long a request waits for a verdict. containerd and proxies give up on an answer after 30 s.
	verdictTimeout = 10 * time.Second
	// judgeTimeout bounds the work on one verdict, which goes on without the request. Most of it is for layers from an upstream.
	judgeTimeout = 10 * time.Minute
	// maxPending bounds the verdicts that requests have asked for and that are under way, and maxVerifying those that use the processor.
	maxPending   = 256
	maxVerifying = 4
)

// waitPauses are those between two looks at a manifest whose evidence is on its way.
var waitPauses = loop.Backoff{First: 100 * time.Millisecond, Max: time.Second}

var errBusy = errors.New("too many verdicts are under way")

// Config is what a Keeper needs.
type Config struct {
	Store     *metadata.Store
	Blobs     smallblob.Source
	Upstreams *upstream.Upstreams
	Mirrors   *mirror.Mirrors
	Verify    Verify
	Scan      Scan
	// Trusting returns those two as they would be with other signers.
	Trusting func(signers []*proto.Signer) (Verify, Scan)
	// CannotScan says why no image can be scanned, and what to do; empty if they can.
	CannotScan func() string
	// Hurry has an image scanned before others.
	Hurry func(repository, digest string)
	// FlushPulls puts the pulls on record that the nodes have gathered.
	FlushPulls func(context.Context) error
	// OnPanic, if set, is told of a panic in a verdict, which then ends only that.
	OnPanic func(*loop.Panic)
	Log     zerolog.Logger
}

// Keeper judges manifests. It is safe for concurrent use.
type Keeper struct {
	Config
	metrics metrics
	// verifying and reading bound the verdicts that are being worked out, and the blobs that are being read.
	verifying, reading *share.Pool
	// kinds has the answers of isOfKind.
	kinds *lru.Cache[string, bool]
	// pending are the verdicts that requests have asked for.
	pending loop.Flights[verdictKey, *gate.Verdict]
}

// New returns a Keeper, which must be closed.
func New(cfg Config) *Keeper {
	k := &Keeper{
		Config: cfg, metrics: newMetrics(),
		pending: loop.Flights[verdictKey, *gate.Verdict]{
			Background: loop.NewBackground(cfg.OnPanic), Timeout: judgeTimeout, Name: "verdicts", Max: maxPending, Busy: func() error { return errBusy },
		},
		verifying: share.NewPool("verifications for gates", maxVerifying), reading: share.NewPool("reads for gates", maxVerifying),
	}
	k.kinds = bounded.Cache[string, bool](knownKinds)
	return k
}

// Close ends the verdicts that are under way.
func (k *Keeper) Close() error {
	k.pending.Background.Close()
	return nil
}

// Look implements gateway.Gates. It is on the path of every pull, and reads a record only where a gate enforces or a ban may apply.
func (k *Keeper) Look(repository, digest string) (c *gate.Case, passes bool, err error) {
	gates := enforcing(k.Store.LocalPolicy().Gates(repository))
	if rulings := k.Store.LocalRulings(); len(gates) == 0 && !rulings.HasBans() {
		return nil, true, nil
	}
	enough := func(c *gate.Case) bool {
		passes = allOf(gates, c.Passes)
		return passes
	}
	if c, err = k.Store.LocalCase(repository, digest, enough); err != nil {
		return nil, false, err
	}
	if passes = passes && c.Ban() == nil; passes && len(gates) == 0 {
		return nil, true, nil
	}
	return c, passes, nil
}

func enforcing(gates []*policy.Gate) []*policy.Gate {
	return slices.DeleteFunc(gates, func(g *policy.Gate) bool { return !g.GetEnforce() })
}

// RecordPulls puts the pulls of all nodes on record, for a trace.
func (k *Keeper) RecordPulls(ctx context.Context) error { return k.FlushPulls(ctx) }

// CurrentImage asks the source of a repository with a minimum age for the digest of a tag. It is empty for other repositories.
func (k *Keeper) CurrentImage(ctx context.Context, repository, tag string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, verdictTimeout)
	defer cancel()
	if k.Store.LocalPolicy().Cached(repository) {
		return k.Upstreams.CurrentImage(ctx, repository, tag)
	}
	return k.Mirrors.CurrentImage(ctx, repository, tag)
}

// FirstPusher implements gateway.Gates.
func (k *Keeper) FirstPusher(repository string, manifest *proto.Manifest) (string, error) {
	return k.Store.LocalFirstPusher(repository, manifest)
}

// Exempt implements gateway.Gates.
func (k *Keeper) Exempt(ctx context.Context, c *gate.Case, account string, byRight bool) error {
	err := k.Store.NoteExemptRead(ctx, c, account, byRight)
	if err == nil {
		k.metrics.exemptReads.WithLabelValues(exemptionName(byRight)).Inc()
	}
	return err
}

// Decide implements gateway.Gates.
func (k *Keeper) Decide(ctx context.Context, c *gate.Case, cutOff bool) (string, error) {
	if ban := c.Ban(); ban != nil {
		return k.refuse(refusedBanned, gate.ExplainBan(c.Repository, c.Digest, ban))
	}
	if cutOff {
		return k.refuse(refusedCutOff, k.explainUndecided(c, "this node has no quorum or is behind its cluster, so it can't judge it: try another node, or again later"))
	}
	s := subject{repository: c.Repository, from: c.Repository, digest: c.Digest, fetch: fetchLayers, enforcedOnly: true, byReader: true}
	return k.decide(ctx, c, s)
}

// CheckCopy returns the sentence with which the gates of the repository to would refuse a manifest of the repository from, or an
// empty string. It records nothing.
func (k *Keeper) CheckCopy(ctx context.Context, from, to, digest string) (string, error) {
	if err := k.Store.CatchUp(ctx); err != nil {
		return "", err
	}
	c, passes, err := k.Look(to, digest)
	if err != nil || passes {
		return "", err
	}
	return k.decide(ctx, c, subject{repository: to, from: from, digest: digest, fetch: fetchPlatforms, enforcedOnly: true, dry: true})
}

// decide waits for a verdict, but not for long.
func (k *Keeper) decide(ctx context.Context, c *gate.Case, s subject) (string, error) {
	verdict, err := k.awaitVerdict(ctx, s)
	switch {
	case isGone(err) && k.Store.LocalPolicy().Cached(s.from):
		if k.Store.IsFrozen() {
			return k.refuse(refusedNotAdmitted, k.explainUndecided(c, "the cache judges only what it keeps, and keeps nothing new while the registry is frozen"))
		}
		if !k.Store.IsPrimary() {
			return k.refuse(refusedNotAdmitted, k.explainUndecided(c, "a standby judges only what its primary has cached: pull it there first"))
		}
		return k.refuse(refusedNotAdmitted, k.explainUndecided(c, "the cache could not keep it, and judges only what it keeps: ask an operator to check its quota and the free space"))
	case err != nil:
		return "", err
	case verdict == nil:
		return k.refuse(refusedWaiting, k.explainUndecided(c, "it is being checked: try again in a minute"))
	case verdict.Refusal() == "":
		return "", nil
	case verdict.Ban != nil:
		return k.refuse(refusedBanned, verdict.Refusal())
	case verdict.Waiting():
		return k.refuse(refusedWaiting, verdict.Refusal())
	}
	return k.refuse(refusedNotAdmitted, verdict.Refusal())
}

func (k *Keeper) refuse(reason, sentence string) (string, error) {
	k.metrics.refusals.WithLabelValues(reason).Inc()
	return sentence, nil
}

// explainUndecided returns the sentence for a manifest without a verdict.
func (k *Keeper) explainUndecided(c *gate.Case, reason string) string {
	name := "a gate"
	gates := enforcing(k.Store.LocalPolicy().Gates(c.Repository))
	if i := slices.IndexFunc(gates, func(g *policy.Gate) bool { return !c.Passes(g) }); i >= 0 {
		name = gates[i].String()
	}
	return fmt.Sprintf("%s has not admitted %s@%s: %s", name, c.Repository, c.Digest, reason)
}

// awaitVerdict returns a verdict that waits for nothing, or else the last one after verdictTimeout. That may be nil.
func (k *Keeper) awaitVerdict(ctx context.Context, s subject) (last *gate.Verdict, _ error) {
	s.awaited = true
	bounded, cancel := context.WithTimeout(ctx, verdictTimeout)
	defer cancel()
	for pause := waitPauses.First; ; pause = waitPauses.Next(pause) {
		verdict, err := k.joinVerdict(bounded, s)
		if err != nil || verdict != nil && !verdict.Waiting() {
			return verdict, err
		}
		last = cmp.Or(verdict, last)
		if loop.Sleep(bounded, pause) != nil {
			return last, ctx.Err()
		}
	}
}

// verdictKey has the log index, so that no request gets a verdict that was begun before a signature which it has seen.
type verdictKey struct {
	subject
	logIndex uint64
}

// joinVerdict judges a subject once for all who ask meanwhile. It returns nil, without an error, if ctx ends first or too many verdicts
// are under way.
func (k *Keeper) joinVerdict(ctx context.Context, s subject) (*gate.Verdict, error) {
	flight := k.pending.JoinFor(share.PartyOf(ctx), verdictKey{s, k.Store.NewestPlace().LogIndex}, func(ctx context.Context) (*gate.Verdict, error) {
		return k.judge(ctx, k.termsInForce(), s)
	})
	verdict, err := flight.Wait(ctx)
	if ctx.Err() != nil || errors.Is(err, errBusy) {
		return nil, nil
	}
	return verdict, err
}

package gates

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// sweepInterval is the least time between two slow sweeps over all gated images. A new feed can admit an image, too.
	sweepInterval = 15 * time.Minute
	// A slow sweep rests for slowRest after slowBatch manifests, so it costs the same in each minute however many there are.
	slowBatch = 100
	slowRest  = 4 * time.Second
	// inheritedEntries is how far back in the log a new leader looks for pushes that the last one may not have judged.
	inheritedEntries = 2000
)

// basis is what verdicts depend on, apart from the images and the feed.
type basis struct {
	rules   *policy.Compiled
	signers []*proto.Signer
	rulings *gate.Rulings
	// obstacle is why no image can be scanned.
	obstacle string
}

func (k *Keeper) currentBasis() basis {
	return basis{k.Store.LocalPolicy(), k.Store.LocalSigners(), k.Store.LocalRulings(), k.CannotScan()}
}

// reach says which manifests of a repository a sweep judges: all, or those with some digests.
type reach func(repository string) (all bool, digests []string)

// reachSince returns the manifests whose verdicts may differ from those by an older basis, or nil if there are none.
func (b basis) reachSince(old basis) reach {
	if b.obstacle != old.obstacle || !slices.EqualFunc(b.signers, old.signers, func(x, y *proto.Signer) bool { return x == y || pb.Equal(x, y) }) {
		return everything
	}
	sameGate := func(x, y *policy.Gate) bool { return x.Project == y.Project && pb.Equal(x.Gate, y.Gate) }
	sameGates := b.rules == old.rules || slices.EqualFunc(b.rules.AllGates(), old.rules.AllGates(), func(x, y policy.Gate) bool { return sameGate(&x, &y) })
	added := slices.DeleteFunc(onlyIn(b.rulings, old.rulings), (*proto.Ruling).GetBan) // A ban admits nothing.
	rulings := slices.Concat(added, onlyIn(old.rulings, b.rulings))
	if sameGates && len(rulings) == 0 {
		return nil
	}
	return func(repository string) (all bool, digests []string) {
		for _, ruling := range rulings {
			if scope, err := policy.ParseRepositories(ruling.GetRepositories()); err == nil && scope.Has(repository) {
				digests = append(digests, ruling.GetDigest())
			}
		}
		return slices.Contains(digests, "") || !slices.EqualFunc(b.rules.Gates(repository), old.rules.Gates(repository), sameGate), digests
	}
}

func everything(string) (all bool, digests []string) { return true, nil }

// onlyIn returns the rulings that the others lack.
func onlyIn(these, others *gate.Rulings) []*proto.Ruling {
	if these == others {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(these.All()), func(r *proto.Ruling) bool { return pb.Equal(r, others.Find(r.GetId())) })
}

// followBasis judges the last pushes before a place, and then what each change of the basis reaches, until ctx ends.
func (k *Keeper) followBasis(ctx context.Context, last basis, elected metadata.ChangePlace) {
	w := &worker{Keeper: k, yields: true, waiting: map[subject]bool{}}
	if len(last.rules.AllGates()) > 0 {
		from := metadata.ChangePlace{LogIndex: elected.LogIndex - min(elected.LogIndex, inheritedEntries)}
		k.warn(ctx, w.follow(ctx, from, elected))
	}
	for changed := k.Store.MoreChanges(); ctx.Err() == nil; changed = k.awaitChanges(ctx, changed) {
		w.retry(ctx)
		current := k.currentBasis()
		if reached := current.reachSince(last); reached != nil {
			if err := k.sweep(ctx, reached, w.try); err != nil {
				k.warn(ctx, err)
				continue
			}
		}
		last = current
	}
}

// sweepSlowly judges all gated images again and again, until ctx ends.
func (k *Keeper) sweepSlowly(ctx context.Context) {
	w := &worker{Keeper: k, yields: true}
	for ctx.Err() == nil {
		began, judged := time.Now(), 0
		k.warn(ctx, k.sweep(ctx, everything, func(ctx context.Context, s subject) {
			w.try(ctx, s)
			if judged++; judged%slowBatch == 0 {
				_ = loop.Sleep(ctx, slowRest) // The sweep notices the end.
			}
		}))
		_ = loop.Sleep(ctx, sweepInterval-time.Since(began))
	}
}

// sweep visits manifests in gated repositories. It begins at any repository, so that each has its turn though leaders change.
func (k *Keeper) sweep(ctx context.Context, reached reach, visit func(context.Context, subject)) error {
	if len(k.Store.LocalPolicy().AllGates()) == 0 {
		return nil
	}
	names, err := k.Store.RepositoryNames(ctx)
	if err != nil {
		return err
	}
	first := rand.N(len(names) + 1)
	for _, name := range slices.Concat(names[first:], names[:first]) {
		if len(k.Store.LocalPolicy().Gates(name)) == 0 {
			continue
		}
		if err := k.sweepRepository(ctx, name, reached, visit); err != nil {
			return err
		}
	}
	return nil
}

func (k *Keeper) sweepRepository(ctx context.Context, name string, reached reach, visit func(context.Context, subject)) error {
	visitAll := func(digests []string) error {
		for _, digest := range digests {
			if err := ctx.Err(); err != nil {
				return err
			}
			visit(metadata.WithBarrier(ctx), subject{repository: name, from: name, digest: digest})
		}
		return nil
	}
	if all, digests := reached(name); !all {
		return visitAll(digests)
	}
	if err := k.eachPage(ctx, name, false, visitAll); err != nil {
		return err
	}
	return k.eachPage(ctx, name, true, visitAll) // Most parts were admitted with their indexes, and need no verdict of their own.
}

// eachPage visits those manifests of a repository that are parts of an index, or the others.
func (k *Keeper) eachPage(ctx context.Context, repository string, parts bool, visit func(digests []string) error) error {
	for after := ""; ; {
		ctx := metadata.WithBarrier(ctx)
		digests, more, err := k.Store.Manifests(ctx, repository, after, page)
		if err != nil {
			return err
		}
		var chosen []string
		for _, digest := range digests {
			indexes, _, err := k.Store.IndexesOf(ctx, repository, digest, "", 1)
			if err != nil {
				return err
			}
			if isPart := len(indexes) > 0; isPart == parts {
				chosen = append(chosen, digest)
			}
			after = digest
		}
		if err := visit(chosen); err != nil || !more {
			return err
		}
	}
}

package gatekeeper

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// gatherPause lets the changes of one push come together, and retryInterval is the time between two looks at manifests that wait.
	gatherPause   = 250 * time.Millisecond
	retryInterval = 3 * time.Second
	// sweepInterval is the longest time between two looks at all that is not admitted. A new feed can admit an image, too.
	sweepInterval = 15 * time.Minute
	// maxWaiting bounds the manifests whose evidence is on its way. Others are left to the next sweep.
	maxWaiting = 1000
	// leadTimeout bounds the leader's work on one manifest.
	leadTimeout = time.Minute
	// page is how many changes or manifests are read at a time.
	page = 500
)

// leader is what the leader remembers between two rounds.
type leader struct {
	*Keeper
	// rules, signers, rulings and basis are what the last sweep went by.
	rules   *policy.Compiled
	signers []*proto.Signer
	rulings *gate.Rulings
	basis   string
	// obstacle is why no image could be scanned then.
	obstacle string
	swept    time.Time
	// place is the last change that was looked at.
	place   metadata.ChangePlace
	waiting map[subject]bool
	retried time.Time
}

// Lead admits what is pushed or signed until ctx ends, also where gates only report. So an image has its admission before the first
// pull, which then needs no quorum, and before the next advisory.
func (k *Keeper) Lead(ctx context.Context) {
	l := &leader{Keeper: k, waiting: map[subject]bool{}}
	for loop.Sleep(ctx, gatherPause) == nil {
		changed := k.Store.MoreChanges()
		if err := l.round(ctx); err != nil && ctx.Err() == nil {
			k.Log.Warn().Err(err).Msg("cannot go over the gated repositories, will try again")
			l.swept, changed = time.Time{}, nil
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(retryInterval):
		}
	}
}

func (l *leader) round(ctx context.Context) error {
	newest := l.Store.NewestPlace()
	changed := l.noteBasis()
	switch {
	case l.basis == "":
		clear(l.waiting)
		return nil
	case changed || l.CannotScan() != l.obstacle || time.Since(l.swept) > sweepInterval:
		l.place, l.obstacle = newest, l.CannotScan()
		err := l.sweep(ctx)
		l.swept = time.Now()
		return err
	case time.Since(l.retried) > retryInterval:
		for _, s := range slices.Collect(maps.Keys(l.waiting)) {
			l.try(ctx, s)
		}
		l.retried = time.Now()
	}
	return l.follow(ctx)
}

// noteBasis reports whether gates, signers or rulings have changed. The basis is empty while there is no gate.
func (l *leader) noteBasis() (changed bool) {
	rules, rulings := l.Store.LocalPolicy(), l.Store.LocalRulings()
	signers := l.Store.LocalSigners()
	if rules == l.rules && rulings == l.rulings && slices.Equal(signers, l.signers) {
		return false
	}
	l.signers = signers
	var basis strings.Builder
	for _, g := range rules.AllGates() {
		fmt.Fprintln(&basis, g.Project, g.Gate)
	}
	if basis.Len() > 0 {
		for _, signer := range signers {
			fmt.Fprintln(&basis, signer.GetName(), signer.GetRevision())
		}
	}
	changed = basis.String() != l.basis || rulings != l.rulings
	l.rules, l.rulings, l.basis = rules, rulings, basis.String()
	return changed
}

// sweep judges all manifests in gated repositories. For one that is admitted, that reads one record.
func (l *leader) sweep(ctx context.Context) error {
	names, err := l.Store.RepositoryNames(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if len(l.rules.Gates(name)) == 0 {
			continue
		}
		ctx := metadata.WithBarrier(ctx)
		inventory, err := l.Store.Inventory(ctx, name)
		if err != nil {
			return err
		}
		for _, image := range indexesFirst(inventory) {
			began := time.Now()
			l.try(ctx, subject{repository: name, from: name, digest: image.Digest})
			if err := loop.Sleep(ctx, time.Since(began)); err != nil { // Pushes and pulls get at least half of the time.
				return err
			}
		}
	}
	return nil
}

// indexesFirst orders a repository's manifests so that parts are admitted with their indexes, and need no verdict of their own.
func indexesFirst(inventory *metadata.Inventory) []metadata.ImageFacts {
	return slices.SortedStableFunc(slices.Values(inventory.Images), func(a, b metadata.ImageFacts) int {
		return cmp.Compare(min(len(b.Children), 1), min(len(a.Children), 1))
	})
}

// follow judges the manifests that changes are about.
func (l *leader) follow(ctx context.Context) error {
	for more := true; more && ctx.Err() == nil; {
		changes, to, left, err := l.Store.ChangesAfter(l.place, page)
		if err != nil {
			return err
		}
		tried := map[subject]bool{}
		for _, change := range slices.Backward(changes) { // An index is pushed after its parts.
			for _, digest := range l.concerned(ctx, change.Change) {
				s := subject{repository: change.GetRepository(), from: change.GetRepository(), digest: digest, fetch: fetchSignatures}
				if digest != "" && !tried[s] {
					tried[s] = true
					l.try(ctx, s)
				}
			}
		}
		l.place, more = to, left
	}
	return nil
}

// concerned returns the digests that a change may have got admitted: what it has pushed, and what that is attached to. Some may be empty.
func (l *leader) concerned(ctx context.Context, change *proto.Change) []string {
	switch {
	case len(l.rules.Gates(change.GetRepository())) == 0:
		return nil
	case change.GetAction() == proto.ChangeAction_CHANGE_ACTION_TAG_MOVED:
		return []string{attachment.NamedAfter(change.GetTag())}
	case change.GetAction() == proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED:
		manifest, _ := l.Store.Manifest(ctx, change.GetRepository(), change.GetNewDigest()) // The next sweep finds what this misses.
		return []string{change.GetNewDigest(), manifest.GetSubject()}
	}
	return nil
}

// try judges a manifest, and remembers it if the verdict is not final.
func (l *leader) try(ctx context.Context, s subject) {
	bounded, cancel := context.WithTimeout(ctx, leadTimeout)
	defer cancel()
	verdict, err := l.judge(bounded, l.Store.LocalPolicy(), s)
	if err != nil && !isGone(err) && ctx.Err() == nil {
		l.Log.Warn().Err(err).Str("repository", s.repository).Str("digest", s.digest).Msg("cannot judge a manifest, a pull or the next sweep will")
	}
	s.fetch = fetchNothing
	delete(l.waiting, s)
	if err == nil && verdict.Waiting() && len(l.waiting) < maxWaiting {
		l.waiting[s] = true
	}
}

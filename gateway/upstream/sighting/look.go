package sighting

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxDigests bounds the images in a tag's record. keptDigests of them precede the newest ripe one, to tell when the tag moves back.
	maxDigests  = 32
	keptDigests = 4
	// maxTags bounds the tags in an image's record.
	maxTags = 8
)

// look is one visit to a source, with the records that it reads and changes. A tag's record is read before the source is asked, so its
// revision keeps an old answer from replacing a newer one.
type look struct {
	Repository
	now     time.Time
	rulings *gate.Rulings
	// stored and current have the records by reference.
	stored, current map[string]*proto.Sighting
	// damage is the first error of this node's state.
	damage error
}

func (r Repository) newLook() *look {
	return &look{
		Repository: r, now: r.Store.AgreedTime(), rulings: r.Store.LocalRulings(),
		stored: map[string]*proto.Sighting{}, current: map[string]*proto.Sighting{},
	}
}

// record returns the record of a tag or digest, to read or change.
func (l *look) record(reference string) *proto.Sighting {
	if l.current[reference] == nil {
		stored, err := l.Store.LocalSighting(l.Name, reference, l.Source)
		l.damage = cmp.Or(l.damage, err)
		stored.Remote = l.Remote
		l.stored[reference] = stored
		l.current[reference] = pb.CloneOf(stored)
	}
	return l.current[reference]
}

func (l *look) changes() (changed []*proto.Sighting) {
	for _, reference := range slices.Sorted(maps.Keys(l.current)) {
		if record := l.current[reference]; record.GetSeenUnixMs() != 0 && !pb.Equal(record, l.stored[reference]) {
			changed = append(changed, record)
		}
	}
	return changed
}

func (l *look) isRipe(image *proto.Sighting) bool { return l.IsRipe(image, l.rulings, l.now) }

// underTag returns the record of an image to judge it by for one tag: its age counts from that tag's move.
func (l *look) underTag(tag, digest string) *proto.Sighting {
	image := pb.CloneOf(l.record(digest))
	if moved := l.record(tag).GetMovedUnixMs()[digest]; moved > image.GetSeenUnixMs() {
		image.SeenUnixMs = moved
		image.Served = false
	}
	return image
}

// sight returns the record of an image that the source has. Its age begins now, or when it was stored here.
func (l *look) sight(ctx context.Context, digest string) *proto.Sighting {
	image := l.record(digest)
	if image.GetSeenUnixMs() == 0 {
		stored, _ := l.Store.Manifest(ctx, l.Name, digest) // In doubt it is young.
		image.SeenUnixMs = cmp.Or(stored.GetCreatedUnixMs(), l.now.UnixMilli())
	}
	return image
}

// sightUnder is sight for the image of a tag, which it adds to the tag's record.
func (l *look) sightUnder(ctx context.Context, tag *proto.Sighting, digest string) *proto.Sighting {
	image := l.sight(ctx, digest)
	if !slices.Contains(image.GetTags(), tag.GetReference()) && len(image.GetTags()) < maxTags {
		image.Tags = append(image.Tags, tag.GetReference())
	}
	if !slices.Contains(tag.GetDigests(), digest) { // The oldest stay, or a tag that moves very often would never advance.
		tag.Digests = append(tag.Digests[:min(len(tag.Digests), maxDigests-1)], digest)
		l.noteMove(tag, digest)
	}
	tag.SeenUnixMs = cmp.Or(tag.GetSeenUnixMs(), l.now.UnixMilli())
	return image
}

// noteMove records that a tag has moved to an image now, and forgets its moves to those that it no longer has.
func (l *look) noteMove(tag *proto.Sighting, digest string) {
	moves := map[string]int64{}
	maps.Copy(moves, tag.GetMovedUnixMs())
	maps.DeleteFunc(moves, func(earlier string, _ int64) bool { return !slices.Contains(tag.GetDigests(), earlier) })
	moves[digest] = l.now.UnixMilli()
	tag.MovedUnixMs = moves
}

// revive ends a withdrawal. An image that went while it waited begins anew, or an attacker could let it age out of sight.
func (l *look) revive(image *proto.Sighting) {
	if l.wentYoung(image) && !image.GetServed() {
		image.SeenUnixMs = l.now.UnixMilli()
	}
	image.WithdrawnUnixMs = 0
	image.TakenBack = false
}

func (l *look) withdraw(image *proto.Sighting) {
	image.WithdrawnUnixMs = cmp.Or(image.GetWithdrawnUnixMs(), l.now.UnixMilli())
}

// resolve asks the source. The request may have waited for its pace, which must not count for the age of what it finds.
func (l *look) resolve(ctx context.Context, reference string) (string, error) {
	digest, err := l.From.Resolve(ctx, reference)
	l.now = l.Store.AgreedTime()
	return digest, err
}

// confirm asks whether a digest still resolves, and withdraws it if not. One that came under a tag goes by that tag alone, since some
// registries forget a digest when its tag moves forward.
func (l *look) confirm(ctx context.Context, digest string) (bool, error) {
	image := l.record(digest)
	_, err := l.resolve(ctx, digest)
	switch {
	case image.GetTakenBack(), isWithdrawn(image) && errors.Is(err, ErrGone):
		return false, nil
	case err == nil:
		l.revive(image)
		return true, nil
	case !errors.Is(err, ErrGone):
		return false, err
	}
	if err = l.checkGone(ctx, digest, err); err == nil && len(image.GetTags()) == 0 {
		l.withdraw(image)
	}
	return false, err
}

// takeBack withdraws the images that a tag has lost by a deletion or a move backwards, unless another tag has them. Many registries
// keep such digests resolving.
func (l *look) takeBack(ctx context.Context, tag string, digests []string) (doubt error) {
	for _, digest := range digests {
		stillHas := func(other string) bool {
			if other == tag {
				return false
			}
			current, err := l.From.Resolve(ctx, other)
			if !errors.Is(err, ErrGone) {
				doubt = cmp.Or(doubt, err)
			}
			return current == digest
		}
		if image := l.record(digest); !slices.ContainsFunc(image.GetTags(), stillHas) && doubt == nil {
			l.withdraw(image)
			image.TakenBack = true
		}
	}
	return doubt
}

// noteDeleted takes back a deleted tag's last image, and those that still wait for their release.
func (l *look) noteDeleted(ctx context.Context, tag *proto.Sighting) {
	isSettled := func(image *proto.Sighting) bool {
		return !l.Holds || image.GetServed() || l.now.Sub(l.Due(image)) > soon
	}
	lost := tag.GetDigests()
	for len(lost) > 1 && isSettled(l.record(lost[0])) {
		lost = lost[1:]
	}
	if l.takeBack(ctx, tag.GetReference(), lost) == nil { // Otherwise the next look tries again.
		tag.Digests = nil
	}
}

// noteReturned gives a deleted tag that is back with its last image the others that its deletion took back.
func (l *look) noteReturned(ctx context.Context, tag, last *proto.Sighting) {
	all, err := l.records(ctx)
	l.damage = cmp.Or(l.damage, err)
	slices.SortFunc(all, func(a, b *proto.Sighting) int { return cmp.Compare(a.GetSeenUnixMs(), b.GetSeenUnixMs()) })
	for _, image := range all {
		wentWithIt := image.GetWithdrawnUnixMs() == last.GetWithdrawnUnixMs() && slices.Contains(image.GetTags(), tag.GetReference())
		if wentWithIt && image.GetReference() != last.GetReference() {
			l.revive(l.sightUnder(ctx, tag, image.GetReference()))
		}
	}
}

// follow brings a tag's record up to date, and returns the image that this source has given the tag here; empty for none.
func (l *look) follow(ctx context.Context, name string) (here string, _ error) {
	own, err := l.Store.TagRecord(ctx, l.Name, name)
	if err != nil {
		return "", err
	}
	if own.GetAccount() == l.Source || l.Store.LocalPolicy().Cached(l.Name) {
		here = own.GetDigest()
	}
	tag := l.record(name)
	if tag.GetRevision() == 0 && here != "" {
		l.sightUnder(ctx, tag, here).Served = true
		delete(tag.MovedUnixMs, here)
	}
	current, err := l.resolve(ctx, name)
	known := tag.GetDigests()
	if len(known) > 0 && errors.Is(err, ErrGone) {
		if doubt := l.checkGone(ctx, name, err); doubt != nil {
			return "", doubt
		}
		l.noteDeleted(ctx, tag)
	}
	if err != nil {
		return "", err
	}
	if at := slices.Index(known, current); at >= 0 {
		if err := l.takeBack(ctx, name, known[at+1:]); err != nil {
			return "", err
		}
		tag.Digests = known[:at+1]
		if _, neverServed := tag.GetMovedUnixMs()[current]; neverServed && at < len(known)-1 {
			l.noteMove(tag, current)
		}
	} else if image := l.record(current); len(known) == 0 && image.GetTakenBack() {
		l.noteReturned(ctx, tag, image)
		if image.GetServed() && slices.Contains(image.GetTags(), name) { // That is no move.
			tag.Digests = append(tag.Digests, current)
		}
	}
	l.revive(l.sightUnder(ctx, tag, current))
	for len(tag.Digests) > keptDigests+1 && l.isRipe(l.underTag(name, tag.Digests[keptDigests+1])) {
		tag.Digests = tag.Digests[1:]
	}
	return here, nil
}

// choose returns the newest image of a tag that is ripe and that the source confirms, or else the one that is here.
func (l *look) choose(ctx context.Context, tag string) (choice Choice, _ error) {
	here, err := l.follow(ctx, tag)
	if err != nil {
		return choice, err
	}
	record := l.record(tag)
	digests := slices.Clone(record.GetDigests())
	current := digests[len(digests)-1]
	next := l.underTag(tag, current) // the first that will be ripe
	for at, digest := range slices.Backward(digests) {
		image := l.underTag(tag, digest)
		fits := false
		switch {
		case l.Holds && l.rulings.Ban(l.Name, digest, l.now) != nil:
		case digest == here:
			fits = !l.wentYoung(image)
		case isWithdrawn(image):
		case l.isRipe(image) && digest == current:
			fits = true
		case l.isRipe(image):
			if fits, err = l.confirm(ctx, digest); !fits && err == nil {
				record.Digests = slices.Delete(record.Digests, at, at+1)
			}
		default:
			next = image
			choice.Wait = l.Due(image).Sub(l.now)
		}
		if fits || err != nil {
			return Choice{digest, choice.Wait}, err
		}
	}
	if choice.Digest = here; here != "" {
		return choice, nil
	}
	if ban := l.rulings.Ban(l.Name, next.GetReference(), l.now); ban != nil {
		return choice, HeldError{gate.ExplainBan(l.Name, next.GetReference(), ban)}
	}
	return choice, l.refuse(next, l.now)
}

package sighting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// These bound one review: its looks at new tags that nobody has pulled, and those at the other such tags, and likewise at untagged
// images. Each review draws others.
const (
	firstLooks   = 200
	routineLooks = 50
)

// maxWitnesses bounds the tags of a list, and those on record, that are asked for to tell a deletion from an outage.
// maxWitnessLooks bounds the repositories that are searched for them.
const maxWitnesses, maxWitnessLooks = 3, 100

var errOutage = errors.New("its other images are absent too, which counts as an outage")

// Review looks at some tags, and at the images that came without one. Of the routine tags, it takes a sample.
// It ends when the source is away.
func (r Repository) Review(ctx context.Context, tags, routine []string) error {
	records := r.newLook()
	var unseen, seenBefore []string
	for _, tag := range routine {
		if digests := records.record(tag).GetDigests(); len(digests) == 0 {
			unseen = append(unseen, tag)
		} else {
			seenBefore = append(seenBefore, tag)
		}
	}
	for _, tag := range slices.Concat(tags, sample(unseen, firstLooks), sample(seenBefore, routineLooks)) {
		if attachment.NamedAfter(tag) != "" || !reference.ValidTag(tag) {
			continue
		}
		err := r.look(ctx, func(l *look) error {
			_, err := l.follow(ctx, tag)
			return err
		})
		if isAway(err) {
			return err
		}
	}
	return r.reviewUntagged(ctx)
}

// isAway tells an error of the whole source from one that is about a single name.
func isAway(err error) bool {
	status := outbound.Status(err)
	ofAllNames := status == 0 || status == http.StatusUnauthorized || status == http.StatusTooManyRequests || status >= http.StatusBadGateway
	return errors.Is(err, errOutage) || err != nil && !errors.Is(err, ErrGone) && ofAllNames
}

// checkGone takes an ErrGone for a tag or digest, and returns nil if the source says it again after it has shown something else.
// A registry that has lost its storage says it of every name.
func (r Repository) checkGone(ctx context.Context, reference string, absence error) error {
	if !r.showsOtherImages(ctx) {
		return fmt.Errorf("%w (%w)", absence, errOutage)
	}
	if _, err := r.From.Resolve(ctx, reference); !errors.Is(err, ErrGone) {
		return cmp.Or(err, absence)
	}
	return nil
}

// showsOtherImages reports whether the source has another tag of this repository, or else tags of most of some other repositories.
// If there are none of those, an empty list will do.
func (r Repository) showsOtherImages(ctx context.Context) bool {
	listed, listErr := r.From.FirstTags(ctx)
	resolves := func(tag string) bool {
		_, err := r.From.Resolve(ctx, tag)
		return err == nil
	}
	own := listed
	if listErr != nil {
		own, _ = r.Vanished(ctx, nil) // In doubt it is an outage.
	}
	if slices.ContainsFunc(sample(own, maxWitnesses), resolves) {
		return true
	}
	witnesses, found := r.witnesses(ctx), 0
	for _, tag := range witnesses {
		if _, err := r.From.At(tag).Resolve(ctx, tag.GetReference()); err == nil {
			found++
		}
	}
	return 2*found > len(witnesses) || len(witnesses) == 0 && listErr == nil && len(listed) == 0
}

// witnesses returns a recorded tag of some other repositories of the source. Those are always the same, or enough looks would find the
// few that an outage has spared.
func (r Repository) witnesses(ctx context.Context) (found []*proto.Sighting) {
	names, _ := r.Store.RepositoryNames(ctx) // In doubt it is an outage.
	project, _, _ := strings.Cut(r.Name, "/")
	first, _ := slices.BinarySearch(names, project+"/") // A source's repositories mostly lie together.
	for i := 0; i < min(len(names), maxWitnessLooks) && len(found) < maxWitnesses; i++ {
		if name := names[(first+i)%len(names)]; name != r.Name {
			all, _ := Repository{Store: r.Store, Name: name, Source: r.Source}.records(ctx)
			tags := slices.DeleteFunc(all, func(seen *proto.Sighting) bool { return len(seen.GetDigests()) == 0 })
			found = append(found, sample(tags, 1)...)
		}
	}
	return found
}

func sample[T any](names []T, size int) []T {
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:min(len(names), size)]
}

// records returns all that this source has shown.
func (r Repository) records(ctx context.Context) ([]*proto.Sighting, error) {
	all, err := r.Store.LocalSightings(ctx, r.Name)
	return slices.DeleteFunc(all, func(seen *proto.Sighting) bool { return seen.GetSource() != r.Source }), err
}

// Vanished returns the tags on record that a list of the source lacks.
func (r Repository) Vanished(ctx context.Context, listed []string) (tags []string, _ error) {
	all, err := r.records(ctx)
	listed = slices.Sorted(slices.Values(listed))
	for _, seen := range all {
		if _, isListed := slices.BinarySearch(listed, seen.GetReference()); !isListed && len(seen.GetDigests()) > 0 {
			tags = append(tags, seen.GetReference())
		}
	}
	return tags, err
}

func (r Repository) reviewUntagged(ctx context.Context) error {
	all, err := r.records(ctx)
	if err != nil {
		return err
	}
	var recent, old []string
	for _, image := range all {
		digest := image.GetReference()
		switch {
		case !isDigest(digest), image.GetTakenBack(), isWithdrawn(image) && time.Since(time.UnixMilli(image.GetWithdrawnUnixMs())) > soon:
		case len(image.GetTags()) > 0 && !isWithdrawn(image):
		case time.Since(r.Due(image)) < soon:
			recent = append(recent, digest)
		case image.GetServed():
			old = append(old, digest)
		}
	}
	for _, digest := range slices.Concat(sample(recent, routineLooks), sample(old, routineLooks)) {
		err := r.look(ctx, func(l *look) error {
			_, err := l.confirm(ctx, digest)
			return err
		})
		if isAway(err) {
			return err
		}
	}
	return nil
}

func isDigest(reference string) bool { return strings.Contains(reference, ":") }

// AdoptUntagged records the images that were cached by their digests before there were records.
func (r Repository) AdoptUntagged(ctx context.Context) error {
	images, _, err := r.Store.UntaggedImages(ctx, r.Name, "", math.MaxInt32)
	if metadata.IsAbsent(err) {
		return nil
	}
	records := r.newLook()
	for _, image := range images {
		if err == nil && image.Kind == artifact.Image && records.record(image.Digest).GetRevision() == 0 {
			err = r.look(ctx, func(l *look) error {
				adopted := l.sight(ctx, image.Digest)
				adopted.Served = l.isRipe(adopted)
				return nil
			})
		}
	}
	return err
}

// Asked returns the repositories of a source that NoteAsked has named lately.
func Asked(store *metadata.Store, source string, minAge time.Duration) (names []string, _ error) {
	err := store.EachSighting(metadata.ByAsked, time.Now().Add(-minAge-soon), "", func(_ string, asked *proto.Sighting) bool {
		if asked.GetSource() == source {
			names = append(names, asked.GetRepository())
		}
		return true
	})
	return names, err
}

// RemoteNames returns what a source calls the repositories with a prefix that it has shown. Its catalog lacks those that it has deleted.
func RemoteNames(ctx context.Context, store *metadata.Store, source, prefix string) (names []string, _ error) {
	for local := prefix; ; {
		var err error
		if local, err = store.LocalSightedAfter(local); err != nil || local == "" || !strings.HasPrefix(local, prefix) {
			return names, err
		}
		all, err := Repository{Store: store, Name: local, Source: source}.records(ctx)
		if err != nil {
			return nil, err
		}
		if len(all) > 0 {
			names = append(names, all[0].GetRemote())
		}
	}
}

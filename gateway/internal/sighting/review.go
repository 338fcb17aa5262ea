package sighting

import (
	"context"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/gateway/reference"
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

// Review looks at some tags, and at the images that no tag has any more. Of the routine tags, it takes a sample.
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
	return err != nil && !errors.Is(err, ErrGone) && ofAllNames
}

func sample(names []string, size int) []string {
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:min(len(names), size)]
}

// records returns all that this source has shown, and the digests that its tags have now, by tag.
func (r Repository) records(ctx context.Context) (all []*proto.Sighting, tagged map[string]string, err error) {
	all, err = r.Store.LocalSightings(ctx, r.Name)
	all = slices.DeleteFunc(all, func(seen *proto.Sighting) bool { return seen.GetSource() != r.Source })
	tagged = map[string]string{}
	for _, seen := range all {
		if digests := seen.GetDigests(); len(digests) > 0 {
			tagged[seen.GetReference()] = digests[len(digests)-1]
		}
	}
	return all, tagged, err
}

// Vanished returns the tags on record that a list of the source lacks.
func (r Repository) Vanished(ctx context.Context, listed []string) ([]string, error) {
	_, tagged, err := r.records(ctx)
	for _, tag := range listed {
		delete(tagged, tag)
	}
	return slices.Sorted(maps.Keys(tagged)), err
}

func (r Repository) reviewUntagged(ctx context.Context) error {
	all, tagged, err := r.records(ctx)
	if err != nil {
		return err
	}
	var recent, old []string
	for _, image := range all {
		digest := image.GetReference()
		switch {
		case !isDigest(digest), image.GetTakenBack(), isWithdrawn(image) && time.Since(time.UnixMilli(image.GetWithdrawnUnixMs())) > soon:
		case slices.ContainsFunc(image.GetTags(), func(tag string) bool { return tagged[tag] == digest }):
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
		all, _, err := Repository{Store: store, Name: local, Source: source}.records(ctx)
		if err != nil {
			return nil, err
		}
		if len(all) > 0 {
			names = append(names, all[0].GetRemote())
		}
	}
}

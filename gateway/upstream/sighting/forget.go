package sighting

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// keptFor is how long a record stays at least, and importsKeptFor how long that of an import does.
const (
	keptFor        = 90 * 24 * time.Hour
	importsKeptFor = 3 * 365 * 24 * time.Hour
)

// Forget removes the old records of what neither this cluster nor the source has any more.
func Forget(ctx context.Context, store *metadata.Store) error {
	for name := ""; store.UnfinishedRestore() == nil; {
		var err error
		if name, err = store.LocalSightedAfter(name); err != nil || name == "" {
			return err
		}
		unused, err := unusedIn(metadata.WithBarrier(ctx), store, name)
		if err != nil {
			return err
		}
		for batch := range slices.Chunk(unused, metadata.MaxSightingsAtOnce) {
			if err := store.NoteSightings(ctx, &proto.NoteSightings{Remove: batch}); err != nil && !errors.Is(err, metadata.ErrChanged) {
				return err
			}
		}
	}
	return nil
}

func unusedIn(ctx context.Context, store *metadata.Store, repository string) (unused []*proto.Sighting, _ error) {
	exists, existsErr := store.HasRepository(ctx, repository)
	all, err := store.LocalSightings(ctx, repository)
	if err := cmp.Or(existsErr, err); err != nil {
		return nil, err
	}
	atSource := map[string]bool{}
	for _, tag := range all {
		for _, digest := range tag.GetDigests() {
			atSource[tag.GetReference()], atSource[digest] = true, true
		}
	}
	for _, seen := range all {
		rule, followed := RuleFor(store, seen)
		age := store.AgreedTime().Sub(time.UnixMilli(max(seen.GetSeenUnixMs(), seen.GetWithdrawnUnixMs())))
		isRecent := age < rule.MinAge+keptFor || seen.GetSource() == metadata.ImportSource && age < importsKeptFor
		if isRecent || exists && followed && atSource[seen.GetReference()] {
			continue
		}
		if here, err := store.LocalManifestsOf(repository, seen.GetReference()); err != nil {
			return nil, err
		} else if len(here) == 0 {
			unused = append(unused, seen)
		}
	}
	return unused, nil
}

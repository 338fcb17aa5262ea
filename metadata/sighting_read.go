package metadata

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// These reads answer from this node's state. Below SightingsLevel, nothing was seen.

// AgreedTime returns a time that most nodes' clocks have passed, or this node's while too few have told theirs.
func (s *Store) AgreedTime() time.Time {
	if now, known := s.cfg.Passed(); known {
		return now
	}
	return s.cfg.Now()
}

// LocalSighting returns a record, or a new one with revision 0. It is never nil.
func (s *Store) LocalSighting(repository, reference, source string) (*proto.Sighting, error) {
	sighting := &proto.Sighting{Repository: repository, Reference: reference, Source: source}
	stored, err := s.readLocal(func(v view) (*proto.Sighting, error) {
		return v.findRecord[*proto.Sighting](bucketSightings, sightingKey(sighting))
	})
	return cmp.Or(stored, sighting), err
}

// LocalSightings returns those of a repository, or without one all.
func (s *Store) LocalSightings(ctx context.Context, repository string) (all []*proto.Sighting, _ error) {
	var prefix []byte
	if repository != "" {
		prefix = keyOf(repository, "")
	}
	err := s.eachRecord(ctx, bucketSightings, prefix, decoding(bucketSightings, func(_ view, _ string, sighting *proto.Sighting) error {
		all = append(all, sighting)
		return nil
	}))
	return all, err
}

// LocalSightedAfter returns the next repository that has sightings; empty at the end.
func (s *Store) LocalSightedAfter(repository string) (string, error) {
	return s.readLocal(func(v view) (string, error) {
		keys, _, err := v.Suffixes(bucketSightings, span{After: behindKeysOf(repository)}, 1)
		next, _ := splitRepositoryKey(cmp.Or(keys...))
		return next, err
	})
}

// EachSighting visits those of an order since a time, the oldest first, while visit returns true. It begins behind a place that an
// earlier call has given to visit, unless that is empty.
func (s *Store) EachSighting(order SightingOrder, since time.Time, after string, visit func(place string, sighting *proto.Sighting) bool) error {
	after = max(after, string(timeKey(since.UnixMilli(), "")))
	for more := true; more; {
		var places []string
		var page []*proto.Sighting
		err := s.machine.view(func(v view) (err error) {
			places, more, err = v.Suffixes(bucketSightingsByTime, span{Prefix: []byte(order), After: []byte(after)}, pageRecords)
			if err != nil {
				return err
			}
			for i, place := range places {
				page = append(page, &proto.Sighting{})
				_, key, err := splitTimeKey([]byte(place))
				if err != nil {
					return err
				}
				if err := v.MustRecord(bucketSightings, []byte(key), page[i]); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		for i, sighting := range page {
			if after = places[i]; !visit(after, sighting) {
				return nil
			}
		}
	}
	return nil
}

func (v view) isWithdrawn(repository, digest string) (bool, error) {
	if level, err := v.Level(); err != nil || level < SightingsLevel {
		return false, err
	}
	all, err := v.recordsIn[*proto.Sighting](bucketSightings, span{Prefix: keyOf(repository, digest, "")})
	return slices.ContainsFunc(all, func(s *proto.Sighting) bool { return s.GetWithdrawnUnixMs() != 0 }), err
}

// LocalIsWithdrawn reports whether the upstream of an image, or the source of its mirror, has withdrawn it.
func (s *Store) LocalIsWithdrawn(repository, digest string) (bool, error) {
	return s.readLocal(func(v view) (bool, error) { return v.isWithdrawn(repository, digest) })
}

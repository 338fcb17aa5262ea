package edge

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// reviewEvery is how often an edge reviews without being told to.
	reviewEvery = time.Hour
	// reviewRest lies between two reviews, so that a long deletion does not keep all edges asking.
	reviewRest = 4 * time.Second
	// reviewTimeout bounds one call, which may have to wait for those of all other edges.
	reviewTimeout = 2 * time.Minute
)

func (s *session) wantReview() { loop.Nudge(s.reviewDue) }

// keepReviewed runs a whole review after each wish for one.
func (s *session) keepReviewed(ctx context.Context) {
	failures := 0
	for await.Signal(ctx, s.reviewDue, reviewEvery) {
		if err := s.review(ctx); err == nil {
			failures = 0
		} else if ctx.Err() == nil && s.connected.Load() { // Otherwise its return brings the next one.
			failures++
			s.cfg.Log.Warn().Err(err).Msg("the edge can't learn what it must drop, and tries again")
			s.wantReview()
		}
		_ = pause(ctx, max(reviewRest, retries.After(failures)))
	}
}

// review tells the cluster all that the edge holds, and drops what the cluster names.
func (s *session) review(ctx context.Context) error {
	blobs, manifests := s.blobs.Digests(), s.manifests.held()
	var doomed, wanted []string
	defer func() {
		replace(s.doomed, doomed)
		replace(s.wanted, wanted)
	}()
	for len(blobs)+len(manifests) > 0 {
		held := edgewire.Holdings{Blobs: blobs[:min(len(blobs), edgewire.MaxHoldings)], Manifests: manifests[:min(len(manifests), edgewire.MaxHoldings)]}
		var drop edgewire.Holdings
		if err := s.call(ctx, reviewTimeout, edgewire.PathReview, held, &drop); err != nil {
			return err
		}
		s.manifests.reviewed(held.Manifests, drop.Manifests)
		wanted = append(wanted, drop.Wanted...)
		if doomed = append(doomed, drop.Blobs...); len(drop.Manifests) > 0 {
			s.cfg.Log.Info().Int("manifests", len(drop.Manifests)).Msg("the edge has dropped manifests that are deleted, banned or no longer open")
		}
		blobs, manifests = blobs[len(held.Blobs):], manifests[len(held.Manifests):]
	}
	return nil
}

// replace replaces the blobs that wait in a channel. Each whole review names all that are left.
func replace(waiting chan []string, blobs []string) {
	select {
	case <-waiting:
	default:
	}
	if len(blobs) > 0 {
		waiting <- blobs
	}
}

// keepDropping deletes blobs apart from the reviews, so that an edge whose disk hangs still learns of bans.
func (s *session) keepDropping(ctx context.Context) {
	for {
		select {
		case blobs := <-s.doomed:
			for _, digest := range blobs {
				s.blobs.Drop(digest)
			}
			s.cfg.Log.Info().Int("blobs", len(blobs)).Msg("the edge has dropped blobs that are deleted")
		case <-ctx.Done():
			return
		}
	}
}

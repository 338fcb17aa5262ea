package edge

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/node/internal/edgewire"
)

const (
	// reviewEvery is how often an edge reviews without being told to.
	reviewEvery = time.Hour
	// reviewRest lies between two reviews, so that a long deletion does not keep all edges asking.
	reviewRest = 4 * time.Second
	// reviewTimeout bounds one call, which may have to wait for those of all other edges.
	reviewTimeout = 2 * time.Minute
)

func (s *session) wantReview() {
	select {
	case s.reviewDue <- struct{}{}:
	default:
	}
}

// keepReviewed runs a whole review after each wish for one.
func (s *session) keepReviewed(ctx context.Context) {
	for failures := 0; ; {
		select {
		case <-s.reviewDue:
		case <-time.After(reviewEvery):
		case <-ctx.Done():
			return
		}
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
	for len(blobs)+len(manifests) > 0 {
		held := edgewire.Holdings{Blobs: blobs[:min(len(blobs), edgewire.MaxHoldings)], Manifests: manifests[:min(len(manifests), edgewire.MaxHoldings)]}
		var drop edgewire.Holdings
		if err := s.call(ctx, reviewTimeout, edgewire.PathReview, held, &drop); err != nil {
			return err
		}
		s.manifests.reviewed(held.Manifests, drop.Manifests)
		for _, digest := range drop.Blobs {
			s.blobs.Drop(digest)
		}
		if len(drop.Blobs)+len(drop.Manifests) > 0 {
			s.cfg.Log.Info().Int("blobs", len(drop.Blobs)).Int("manifests", len(drop.Manifests)).Msg("the edge has dropped what is deleted or no longer open")
		}
		blobs, manifests = blobs[len(held.Blobs):], manifests[len(held.Manifests):]
	}
	return nil
}

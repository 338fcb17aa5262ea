package standby

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A site that may lack any part of the primary's trail reads all of it, since deletions are known by it. It skips what it has.

// changeID is the same at all sites.
type changeID [16]byte

func idOf(c *proto.Change) changeID {
	sum := sha256.Sum256(fmt.Appendln(nil, c.GetTimeUnixMs(), c.GetAction(), c.GetRepository(), c.GetTag(), c.GetOldDigest(), c.GetNewDigest(), c.GetSubject()))
	return changeID(sum[:])
}

func (s *Site) ownTrail(ctx context.Context) (map[changeID]bool, error) {
	known := map[changeID]bool{}
	for query := (metadata.TrailQuery{Limit: recordsAtOnce}); ; {
		changes, err := s.Store.Trail(ctx, query)
		for _, change := range changes {
			known[idOf(change.Change)] = true
			query.Before = change.Place
		}
		if err != nil || len(changes) < query.Limit {
			return known, err
		}
	}
}

// newChanges returns what this site lacks of an answer's trail.
func (f *follower) newChanges(answer *proto.RecordsAnswer) []*proto.Change {
	changes := slices.DeleteFunc(answer.GetTrail(), func(change *proto.Change) bool { return len(f.knownTrail) > 0 && f.knownTrail[idOf(change)] })
	if f.progress.GetCompleteIndex() > 0 {
		f.knownTrail = nil
	}
	return changes
}

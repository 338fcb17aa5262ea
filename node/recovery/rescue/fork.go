package rescue

import (
	"context"
	"iter"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// trailPage is how many changes are read at once.
const trailPage = 500

// fork has the changes of two histories since they parted, oldest first.
type fork struct {
	// lost are those of the old state, and since those of the cluster.
	lost, since []*proto.Change
	// uncertain says that the cluster has dropped a part of since from its record. Then lost may begin too early.
	uncertain bool
}

// trail yields a record of changes, newest first.
type trail = iter.Seq2[metadata.RecordedChange, error]

func readFork(ctx context.Context, old, cluster *metadata.Store) (fork, error) {
	bounds, err := cluster.FeedBounds()
	if err != nil {
		return fork{}, err
	}
	return findFork(trailOf(ctx, old), trailOf(ctx, cluster), bounds.LastSerial)
}

func trailOf(ctx context.Context, store *metadata.Store) trail {
	return func(yield func(metadata.RecordedChange, error) bool) {
		for query := (metadata.TrailQuery{Limit: trailPage}); ; {
			page, err := store.Trail(ctx, query)
			if err != nil {
				yield(metadata.RecordedChange{}, err)
			}
			if err != nil || len(page) == 0 {
				return
			}
			for _, change := range page {
				if !yield(change, nil) {
					return
				}
				query.Before = change.Place
			}
		}
	}
}

// findFork goes back through two records to the newest change that is in both. The histories have used the same serials and log
// indexes for different changes since, so whole changes are compared, times included. lastSerial is that of the cluster's newest
// change, which may be off the record too.
func findFork(old, cluster trail, lastSerial uint64) (f fork, err error) {
	nextOfCluster, stop := iter.Pull2(cluster)
	defer stop()
	theirs, theirErr, more := nextOfCluster()
	dropped := lastSerial // the cluster's changes up to this serial were not seen
	takeTheirsAfter := func(serial uint64) {
		for ; more && theirErr == nil && theirs.GetSerial() > serial; theirs, theirErr, more = nextOfCluster() {
			f.since, dropped = append(f.since, theirs.Change), theirs.GetSerial()-1
		}
	}
	met := false
	for own, err := range old {
		if err != nil {
			return fork{}, err
		}
		takeTheirsAfter(own.GetSerial())
		if met = own.Place == theirs.Place && pb.Equal(own.Change, theirs.Change); met {
			f.uncertain = own.GetSerial()+uint64(len(f.since)) < lastSerial // Some were evicted.
			break
		}
		f.lost = append(f.lost, own.Change)
	}
	slices.Reverse(f.lost)
	if !met {
		takeTheirsAfter(0)
		f.uncertain = dropped > 0 && (len(f.lost) == 0 || dropped >= f.lost[0].GetSerial())
	}
	slices.Reverse(f.since)
	return f, theirErr
}

// Package retention looks after what the cluster holds: it applies the rules of retention, lets history give way before
// disks are full, and reports pulls and usage. What may go is decided in metadata/retention, and checked again by the
// state machine.
package retention

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/metadata"
)

const (
	// pullsInterval is how often a node writes down the pulls that it has counted.
	pullsInterval = time.Minute
	// plansAtOnce bounds the plans that requests make: each holds the records of a repository in memory.
	plansAtOnce = 2
)

// Keeper looks after the cluster's space from one node.
type Keeper struct {
	// Unaccounted is that of blobstore.Store. With nil, evictions are not checked.
	Unaccounted func() map[string]int64
	// FlushPulls puts the last pulls on record. New sets one for this node's, which a node replaces by one for those of all.
	FlushPulls func(context.Context) error

	store *metadata.Store
	blobs Blobs
	log   zerolog.Logger
	plans *share.Pool
	// looks belong to Round, by repository. So does the last look for untagged images, with the repositories that it has found.
	looks        map[string]look
	untaggedLook look
	untagged     map[string]bool
	// tags and images count what rules have taken through this node, gaveWay the bytes of history that it has dropped.
	tags, images, gaveWay atomic.Uint64
	// fault says why the last round of the rules failed, while this node leads.
	fault atomic.Pointer[error]
	// evictionNote is nil unless history has been evicted in vain.
	evictionNote atomic.Pointer[string]
	// left has the repositories that the rules have left alone, each with the log index that the standbys must reach.
	left   map[string]uint64
	leftMu sync.Mutex
}

// New returns a node's Keeper.
func New(store *metadata.Store, log zerolog.Logger) *Keeper {
	return &Keeper{
		FlushPulls: store.FlushPulls, store: store, log: log, plans: share.NewPool("retention plans", plansAtOnce), left: map[string]uint64{},
	}
}

// ReportPulls writes down this node's pulls until ctx ends.
func (k *Keeper) ReportPulls(ctx context.Context) error {
	for loop.Sleep(ctx, pullsInterval) == nil {
		if err := k.store.FlushPulls(ctx); err != nil && ctx.Err() == nil {
			k.log.Warn().Err(err).Msg("could not save pull counts")
		}
	}
	return nil
}

// maxQuotaNotes bounds the quotas that Notes names.
const maxQuotaNotes = 10

// Notes returns what operators should know about retention, and about quotas outside projects. It needs no quorum.
func (k *Keeper) Notes() (notes []string) {
	for _, quota := range k.store.LocalPolicy().QuotasIn("") {
		used, err := k.store.LocalUsage(quota.String())
		if err != nil || !quota.Warns(used) {
			continue
		}
		if len(notes) == maxQuotaNotes {
			notes = append(notes, "more quotas are nearly used up: 'atoll repository usage' shows all")
			break
		}
		notes = append(notes, quota.Describe(used)+": raise it in the policy, or delete images that have no immutable tag")
	}
	if k.store.LocalSettings().GetRetentionPaused() {
		notes = append(notes, errPaused.Error())
	}
	if err := explainLeft(k.stillLeft()); err != nil {
		notes = append(notes, err.Error())
	}
	if fault := k.fault.Load(); fault != nil {
		notes = append(notes, "retention has failed, and will try again: "+(*fault).Error())
	}
	return append(notes, k.EvictionNotes()...)
}

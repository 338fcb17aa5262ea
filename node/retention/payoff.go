package retention

import (
	"fmt"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// judgedBytes is how much must have been evicted to tell its effect from that of other writes.
	judgedBytes = 16 << 20
	// After an eviction in vain, the next waits for firstPatience, and then ten times as long each time. Another program may just
	// have taken the space, and a snapshot may have only some of the history.
	firstPatience, lastPatience = time.Minute, 24 * time.Hour
)

// payoff checks that evicted history frees space. It does not while a snapshot of the file system holds the shards.
type payoff struct {
	// before has each node's unaccounted space from before the evictions that are being judged, and evicted their bytes.
	before  map[string]int64
	evicted uint64
	// vainSince is when they were found to be in vain; zero if they were not.
	vainSince time.Time
	patience  time.Duration
}

// allows reports whether history may be evicted, given the space on each node that is neither free nor taken by shards.
func (p *payoff) allows(now time.Time, unaccounted map[string]int64) bool {
	switch {
	case p.evicted > 0 && p.evicted < judgedBytes:
		return true
	case p.evicted == 0:
	case p.growth(unaccounted) < int64(p.evicted/4*3):
		p.patience = 0
	case p.vainSince.IsZero():
		p.vainSince, p.patience = now, min(max(firstPatience, 10*p.patience), lastPatience)
		return false
	case now.Sub(p.vainSince) < p.patience:
		return false
	}
	*p = payoff{before: unaccounted, patience: p.patience}
	return true
}

// growth leaves out the nodes that have not answered both times.
func (p *payoff) growth(unaccounted map[string]int64) (bytes int64) {
	for node, now := range unaccounted {
		if before, known := p.before[node]; known {
			bytes += now - before
		}
	}
	return bytes
}

func (p *payoff) note() string {
	return fmt.Sprintf("evicting %s of history has freed no space, so the rest is kept for now and pushes may be refused: "+
		"delete snapshots of the data folders' file systems, or add space", policy.FormatBytes(p.evicted))
}

// EvictionNotes says why history does not give way, while this node leads.
func (k *Keeper) EvictionNotes() []string {
	if note := k.evictionNote.Load(); note != nil {
		return []string{*note}
	}
	return nil
}

// mayEvict is payoff.allows for the present.
func (k *Keeper) mayEvict(p *payoff) bool {
	if k.Unaccounted == nil || p.allows(time.Now(), k.Unaccounted()) {
		k.evictionNote.Store(nil)
		return true
	}
	if k.evictionNote.Swap(new(p.note())) == nil {
		k.log.Warn().Msg(p.note())
	}
	return false
}

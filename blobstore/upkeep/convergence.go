package upkeep

import (
	"fmt"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// alignLevel is the level from which existing extents are brought into line with the zone rule. Below it, nodes of a
// release that ignores zones may be given the work, and the upgrade may still be taken back.
const alignLevel = 3

// alignment is the state of the search for extents that are out of line with the zone rule. No record lists them, since
// that depends on the nodes and the settings, so the search goes through all extents again and again.
type alignment struct {
	// pass is the current pass, and last the one before it.
	pass, last alignmentPass
	notBefore  time.Time
}

// alignmentPass is one pass over all extents.
type alignmentPass struct {
	// after is the id of the last extent that it has looked at, and looked counts them.
	after  []byte
	looked int
	// found counts the extents out of line, planned those of them that got a job, and waiting those for which there is none.
	found, planned, waiting int
	// why says what the last of the waiting extents waits for.
	why error
}

// mayAlign reports whether this is a time to bring extents into line.
func (r *Repairer) mayAlign(v *layout.Survey) bool {
	return v.MayAlign() && (r.Level == nil || r.Level() >= alignLevel)
}

// planAlignment goes on with the search for extents that are out of line, and returns jobs for them.
func (r *Repairer) planAlignment(v *layout.Survey, idle map[string]bool) (map[string][]layout.Job, error) {
	if r.now().Before(r.alignment.notBefore) {
		return nil, nil
	}
	pass, b := &r.alignment.pass, newBatches(idle)
	for limit := pass.looked + scanExtents; pass.looked < limit && !b.full(); {
		extents, err := r.Catalog.Extents(pass.after, scanPage)
		if err != nil {
			return nil, fmt.Errorf("list extents: %w", err)
		}
		for _, extent := range extents {
			pass.after = extent.GetId()
			pass.looked++
			switch todo, why := v.Align(extent, r.failed[keyOfExtent(extent)]); {
			case why != nil:
				pass.found, pass.waiting, pass.why = pass.found+1, pass.waiting+1, why
			case todo != nil:
				pass.found++
				if r.mayTry(extent) && idle[todo.Node] {
					pass.planned++
					b.add(*todo)
				}
			}
			if b.full() {
				break
			}
		}
		if len(extents) < scanPage && !b.full() {
			r.endAlignmentPass()
			break
		}
	}
	return b.cut(), nil
}

// endAlignmentPass logs what has changed since the last pass. After a pass without work the search rests, and longer the
// more extents there are, so that it takes the same small share of the leader's time in any cluster.
func (r *Repairer) endAlignmentPass() {
	done, last := r.alignment.pass, r.alignment.last
	switch {
	case done.found == 0 && last.found > 0:
		r.Log.Info().Msg("all extents are spread over the zones")
	case done.waiting > 0 && last.waiting == 0:
		r.Log.Warn().Int("extents", done.waiting).Str("reason", waitingFor(done.why)).
			Msg("cannot spread all extents over the zones now; add space or nodes if this lasts beyond the next sweep")
	}
	r.alignment = alignment{last: done}
	if done.planned == 0 {
		r.alignment.notBefore = r.now().Add(improveRest * time.Duration(1+done.looked/scanExtents))
	}
}

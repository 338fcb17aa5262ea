// Package mirror keeps up copies between this cluster and other registries.
//
// The leader runs each mirror. A run compares all that the mirror names, and copies what differs (run.go); it alone deletes
// (deletions.go), and overwrites tags or moves them back (moves.go). Between runs and beside them, the source's events say what to
// copy at once (follow.go). Events only make it sooner: what they miss or fail at, a run does.
// Copies can be cut off and repeated, so the next leader just goes on.
package mirror

import (
	"context"
	"fmt"
	"net/http"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Mirrors are a cluster's, as one node has them.
type Mirrors struct {
	Store *metadata.Store
	// Registry is this node's handler, and Node its name.
	Registry http.Handler
	Node     string
	Guard    *outbound.Guard
	Paces    *outbound.Paces
	Log      zerolog.Logger
	// Passwords has the files that mirrors name.
	Passwords outbound.PasswordFolder
}

// Lead runs the mirrors that are not paused until ctx ends, which must be when this node no longer leads. When a mirror changes,
// its runner ends before the next one starts.
func (m *Mirrors) Lead(ctx context.Context) {
	frozen := func() map[bool]any { return map[bool]any{m.Store.IsFrozen(): nil} }
	loop.ForEach(outbound.InBackground(ctx), m.Store.FreezeChanged, frozen, func(phase context.Context, _ any) {
		loop.ForEach(phase, m.Store.MirrorsChanged, m.active, func(current context.Context, mirror *proto.Mirror) { m.keep(current, ctx, mirror) })
	})
}

// Rests reports whether a mirror waits for a promotion or for the end of a freeze, which stops only those that copy into the cluster.
func Rests(store *metadata.Store, mirror *proto.Mirror) bool {
	return !store.IsPrimary() || store.IsFrozen() && !mirror.GetPushes()
}

// active returns the mirrors that are neither paused nor resting, by name and revision.
func (m *Mirrors) active() map[string]*proto.Mirror {
	mirrors := map[string]*proto.Mirror{}
	for _, mirror := range m.Store.LocalMirrors() {
		if !mirror.GetPaused() && !Rests(m.Store, mirror) {
			mirrors[fmt.Sprint(mirror.GetName(), " ", mirror.GetRevision())] = mirror
		}
	}
	return mirrors
}

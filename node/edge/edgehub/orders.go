package edgehub

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxWarm bounds the images that a group keeps warm.
	maxWarm = 200
	// Plans are made after each change, with a rest of at least planRest, and every planEvery for what has expired.
	planRest  = 200 * time.Millisecond
	planEvery = time.Minute
)

// plan has the orders of a group. They follow from the state, so all nodes arrive at the same ones.
type plan struct {
	orders edgewire.Orders
	images []edges.WarmImage
	// cutShort says that the rules want more than maxWarm images.
	cutShort bool
	basis    basis
	// outdated is closed when there are other orders.
	outdated chan struct{}
}

// basis is what a plan depends on.
type basis struct {
	revision, reviews uint64
	changes           metadata.ChangePlace
	period            time.Time
}

func warms(group *proto.EdgeGroup) bool { return len(group.GetRules())+len(group.GetImages()) > 0 }

func (h *Hub) lastPlan(group string) *plan {
	stored, _ := h.plans.Load(group)
	last, _ := stored.(*plan)
	return last
}

// plan returns orders that are no older than the call, so that an edge never goes back to earlier ones when it changes nodes.
func (h *Hub) plan(ctx context.Context, name string) (*plan, error) {
	store := h.cfg.Store
	ctx = metadata.WithBarrier(ctx) // Nothing waits for the leader under the lock.
	if err := store.CatchUp(ctx); err != nil {
		return nil, err
	}
	h.planning.Lock()
	defer h.planning.Unlock()
	last, group := h.lastPlan(name), store.LocalEdgeGroup(name)
	if group == nil {
		if h.plans.Delete(name); last != nil {
			close(last.outdated)
		}
		return nil, errUnknown
	}
	next := &plan{basis: basis{group.GetRevision(), store.LocalEdgeReviews(), store.NewestPlace(), time.Now().Truncate(planEvery)}, outdated: make(chan struct{})}
	if last != nil && last.basis == next.basis {
		return last, nil
	}
	if err := next.fill(ctx, store, group); err != nil {
		return nil, fmt.Errorf("find what group %s keeps warm: %w", name, err)
	}
	if last != nil && last.orders.Version == next.orders.Version {
		next.outdated = last.outdated
	} else if last != nil {
		defer close(last.outdated)
	}
	h.plans.Store(name, next)
	return next, nil
}

func (p *plan) fill(ctx context.Context, store *metadata.Store, group *proto.EdgeGroup) error {
	repositories, err := store.RepositoryNames(ctx)
	if err != nil {
		return err
	}
	records, err := store.LocalWarmImages(group, repositories, maxWarm+1)
	p.cutShort = len(records) > maxWarm
	open := versionOf(group.GetOpen(), group.GetOfflineMs())
	p.orders = edgewire.Orders{OfflineSeconds: group.GetOfflineMs() / 1000, Epoch: group.GetEpoch(), Open: open, Review: versionOf(p.basis.reviews, open)}
	p.orders.Issuer = issuerOf(store, group)
	p.orders.Upstreams = upstream.Names(store.LocalUpstreams()).Hosts()
	for _, record := range records[:min(len(records), maxWarm)] {
		image := edges.ShowImage(record)
		p.images = append(p.images, image)
		p.orders.Warm = append(p.orders.Warm, edgewire.Image{ID: image.ID, Repository: image.Repository, Tag: image.Tag, Digest: image.Digest})
	}
	// By the revision, a removal ends the wait of its edge.
	p.orders.Version = versionOf(p.basis.revision, p.orders.Review, p.orders.Warm, p.orders.Upstreams)
	return err
}

func versionOf(parts ...any) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendln(nil, parts...)))
}

// Warm implements edges.Fleet.
func (h *Hub) Warm(ctx context.Context, group string) ([]edges.WarmImage, error) {
	p, err := h.plan(ctx, group)
	if err != nil {
		return nil, err
	}
	return p.images, nil
}

// Run keeps the plans up to date, and forgets the edges that are gone, until ctx ends.
func (h *Hub) Run(ctx context.Context) error {
	tick := time.NewTicker(planEvery)
	defer tick.Stop()
	for {
		changed, pushed := h.cfg.Store.EdgesChanged(), h.cfg.Store.MoreChanges()
		if !slices.ContainsFunc(h.cfg.Store.LocalEdgeGroups(), warms) {
			pushed = nil
		}
		began := time.Now()
		planned := h.planAll(ctx)
		if loop.Sleep(ctx, max(planRest, time.Since(began))) != nil {
			return nil
		}
		if !planned {
			continue
		}
		select {
		case <-changed:
		case <-pushed:
		case <-ctx.Done():
		case now := <-tick.C:
			h.presence.forget(now)
		}
	}
}

// planAll renews the plans of all groups, drops those of groups that are gone, and reports whether that has worked.
func (h *Hub) planAll(ctx context.Context) bool {
	names := map[string]bool{}
	for _, group := range h.cfg.Store.LocalEdgeGroups() {
		names[group.GetName()] = true
	}
	for name := range h.plans.Range {
		names[fmt.Sprint(name)] = true
	}
	for name := range names {
		if _, err := h.plan(ctx, name); err != nil {
			h.cfg.Log.Debug().Err(err).Str("group", name).Msg("no orders for edges")
			return false
		}
	}
	return true
}

// report notes what an edge says of itself, and answers once there are new orders. While there are none, it asks no other node.
func (h *Hub) report(w http.ResponseWriter, r *http.Request) error {
	ctx, pass := r.Context(), r.Header.Get(headers.EdgePass)
	caller, err := h.identifyQuickly(ctx, pass)
	if err != nil {
		return err
	}
	var in edgewire.Report
	if err := edgewire.ReadJSON(w, r, &in); err != nil {
		return err
	}
	seen, err := h.presence.note(caller, api.ClientOf(ctx).Address, in, time.Now())
	if err != nil {
		return err
	}
	if last := h.lastPlan(caller.Group); last != nil && last.orders.Version == in.Orders && (in.Prompt || !h.hold(ctx, last)) {
		if ctx.Err() != nil {
			h.presence.hungUp(seen, time.Now())
			return ctx.Err()
		}
		return edgewire.WriteJSON(w, edgewire.Orders{Version: in.Orders, Issuer: last.orders.Issuer})
	}
	current, err := h.plan(ctx, caller.Group)
	if err != nil {
		return err
	}
	if _, err := h.identifyLocally(pass); err != nil {
		return err
	}
	return edgewire.WriteJSON(w, current.orders)
}

// hold waits for a while, and reports whether a plan has become outdated.
func (h *Hub) hold(ctx context.Context, p *plan) bool {
	select {
	case <-p.outdated:
		return true
	case <-time.After(edgewire.Hold):
	case <-h.ended:
	case <-ctx.Done():
	}
	return false
}

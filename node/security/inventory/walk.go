package inventory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
)

// maxWalked is how many manifests one walk reads.
const maxWalked = 10_000

// walk goes through the images of some repositories, those that run or were pulled last first. If they are few, it reads and sorts
// them at once, whatever the size of the cluster. Otherwise it follows the order that the state has.
type walk struct {
	*Inventory
	repositories []string
	wished       []filterKey
	// pending were read, and not yet taken. The others follow unread, which is nil if there are none.
	pending []Image
	unread  *metadata.ImagePlace
	// sorted says that all were read at once. Otherwise read counts the manifests so far.
	sorted bool
	read   int
	// place is where another walk can go on. It also tells which of the two orders to follow.
	place string
}

// newWalk begins after a place, or at the first image if that is empty. Errors: packages.ErrPlace, metadata.ErrUnavailable.
func (i *Inventory) newWalk(ctx context.Context, query Query, place string) (*walk, error) {
	repositories, err := i.Repositories(ctx, query)
	if err != nil {
		return nil, err
	}
	w := &walk{Inventory: i, repositories: repositories, wished: query.wished, place: place}
	if place != "" {
		return w, w.resume(ctx)
	}
	ordered, err := i.store.HasPullOrder()
	if err != nil {
		return nil, err
	}
	if !ordered || w.hasFew() {
		return w, w.sortAll(ctx)
	}
	w.unread = new(metadata.FirstImagePlace())
	return w, nil
}

// hasFew reports whether the repositories are known to have no more manifests than a walk reads.
func (w *walk) hasFew() bool {
	manifests := 0
	for _, repository := range w.repositories {
		usage, err := w.store.LocalUsage(repository)
		manifests += max(1, int(usage.GetImages()))
		if err != nil || manifests > w.maxWalked {
			return false
		}
	}
	return true
}

func (w *walk) sortAll(ctx context.Context) error {
	judge := w.newJudge()
	err := w.store.EachLayeredImage(ctx, w.repositories, func(layered metadata.LayeredImage) {
		w.pending = append(w.pending, imageOf(judge, layered, w.wished))
	})
	slices.SortFunc(w.pending, compareImages)
	w.sorted = true
	return err
}

// used returns an image's last pull, or a time after all pulls if it runs.
func (i Image) used() time.Time {
	if i.Running {
		return time.UnixMilli(i.place.PulledUnixMs)
	}
	return i.Pulled
}

func compareImages(a, b Image) int {
	if order := cmp.Or(b.used().Compare(a.used()), b.Pushed.Compare(a.Pushed)); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.Repository, b.Repository), strings.Compare(a.Digest, b.Digest))
}

// sortedPlace and statePlace spell the places of the two orders. Only the first has a number in its second field.
func sortedPlace(i Image) string {
	return fmt.Sprintf("%d,%d,%s,%s", i.used().UnixMilli(), i.Pushed.UnixMilli(), i.Repository, i.Digest)
}

func statePlace(p metadata.ImagePlace) string {
	return fmt.Sprintf("%d,@%s,%s,%s", p.PulledUnixMs, p.Through, p.Repository, p.Digest)
}

func (w *walk) resume(ctx context.Context) error {
	fields := strings.Split(w.place, ",")
	pulled, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil || len(fields) != 4 {
		return packages.ErrPlace
	}
	if through, ofState := strings.CutPrefix(fields[1], "@"); ofState {
		w.unread = &metadata.ImagePlace{PulledUnixMs: pulled, Through: through, Repository: fields[2], Digest: fields[3]}
		return nil
	}
	pushed, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return packages.ErrPlace
	}
	last := Image{Pulled: time.UnixMilli(pulled), Pushed: time.UnixMilli(pushed), Repository: fields[2], Digest: fields[3]}
	err = w.sortAll(ctx)
	w.pending = slices.DeleteFunc(w.pending, func(image Image) bool { return compareImages(image, last) <= 0 })
	return err
}

// ended reports whether all images were taken.
func (w *walk) ended() bool { return len(w.pending) == 0 && w.unread == nil }

// goesOn reports whether take may be called: the walk has neither ended nor read its share.
func (w *walk) goesOn() bool { return len(w.pending) > 0 || w.unread != nil && w.read < w.maxWalked }

// take returns at most limit further images. There may be none, though the walk goes on.
func (w *walk) take(ctx context.Context, limit int) ([]Image, error) {
	if len(w.pending) == 0 {
		slice, err := w.store.LocalImagesByPull(ctx, w.repositories, *w.unread)
		if err != nil {
			return nil, err
		}
		judge := w.newJudge()
		for _, layered := range slice.Images {
			w.pending = append(w.pending, imageOf(judge, layered, w.wished))
		}
		w.unread = slice.Next
		w.read += slice.Read
	}
	taken := w.pending[:min(limit, len(w.pending))]
	w.pending = w.pending[len(taken):]
	switch {
	case w.sorted:
		w.place = sortedPlace(taken[len(taken)-1])
	case len(w.pending) > 0:
		w.place = statePlace(taken[len(taken)-1].place)
	case w.unread != nil:
		w.place = statePlace(*w.unread)
	}
	return taken, ctx.Err()
}

// EachOfFirstPage visits the images that the first page of a search in all repositories can reach. Errors: metadata.ErrUnavailable,
// and those of visit.
func (i *Inventory) EachOfFirstPage(ctx context.Context, visit func(Image) error) error {
	w, err := i.newWalk(ctx, Query{}, "")
	if err != nil {
		return err
	}
	for seen := 0; seen < i.maxWalked && w.goesOn(); seen++ {
		images, err := w.take(ctx, 1)
		if err == nil && len(images) > 0 {
			err = visit(images[0])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

package inventory

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
)

const (
	// pageTime is the time after which a search returns what it has, with the place to go on from.
	pageTime = 2 * time.Second
	// pageBatch is how many images are looked into between two looks at the clock.
	pageBatch = 32
	// countsForm is how Counts follow the place in Page.Next.
	countsForm = "%d.%d.%d.%d.%d.%t.%t"
)

// Counts count the images that a search has looked into. Each page hands them on to the next, so that none has to read all images.
type Counts struct {
	Examined, Waiting, NotExamined int
	// Partly counts those of Examined that the search covers only in part, and Found the images that have what it looks for.
	Partly, Found int
	// Incomplete says that the images of some pages are not counted.
	Incomplete bool

	// final says that the first page has counted the images of all pages.
	final bool
}

// Add counts an image by its state.
func (c *Counts) Add(state packages.State) {
	switch state {
	case packages.Examined:
		c.Examined++
	case packages.Waiting:
		c.Waiting++
	default:
		c.NotExamined++
	}
}

// Look adds some images to the counts. They belong to the page if onPage is set, and otherwise to a later one.
type Look func(ctx context.Context, images []Image, counts *Counts, onPage bool) error

// Page is how far a search has come.
type Page struct {
	Counts
	// Next is empty on the last page.
	Next string
}

// Search looks into images, those that were pulled last first, until a page is full or has cost enough. Unless the query is partial,
// the first page goes on to count all others. Errors: packages.ErrPlace, metadata.ErrUnavailable, and those of look.
func (i *Inventory) Search(ctx context.Context, query Query, asked api.Page, look Look) (Page, error) {
	place, earlier, err := splitNext(asked.After)
	if err != nil {
		return Page{}, err
	}
	turn, err := i.searches.Acquire(ctx, 1)
	if err != nil {
		return Page{}, err
	}
	defer turn.Release()
	w, err := i.newWalk(ctx, query, place)
	if err != nil {
		return Page{}, err
	}
	counts := earlier
	step := func(limit int, onPage bool) error {
		images, err := w.take(ctx, limit)
		if err != nil {
			return err
		}
		return look(ctx, images, &counts, onPage)
	}
	began, full := time.Now(), counts.Found+asked.Limit
	countsAll := !query.Partial && asked.After == ""
	goesOn := func() bool { return !w.ended() && (countsAll || w.goesOn() && time.Since(began) < pageTime) }
	for goesOn() && counts.Found < full {
		if err := step(min(pageBatch, full-counts.Found), true); err != nil {
			return Page{}, err
		}
	}
	place, handedOn := w.place, counts
	for (countsAll || w.sorted) && goesOn() { // A sorted walk has read the others anyway.
		if err := step(pageBatch, false); err != nil {
			return Page{}, err
		}
	}
	isLast := w.ended() && counts.Found == handedOn.Found
	switch {
	case earlier.final:
		counts, handedOn = earlier, earlier
	case countsAll && !w.sorted:
		handedOn = counts
		handedOn.final = true
	case !w.ended():
		counts.Incomplete = true
	}
	if isLast {
		return Page{Counts: counts}, nil
	}
	return Page{counts, joinNext(place, handedOn)}, nil
}

func joinNext(place string, c Counts) string {
	return place + "!" + fmt.Sprintf(countsForm, c.Examined, c.Waiting, c.NotExamined, c.Partly, c.Found, c.Incomplete, c.final)
}

func splitNext(next string) (place string, c Counts, _ error) {
	place, counted, hasCounts := strings.Cut(next, "!")
	if !hasCounts {
		return place, Counts{Incomplete: place != ""}, nil
	}
	if _, err := fmt.Sscanf(counted, countsForm, &c.Examined, &c.Waiting, &c.NotExamined, &c.Partly, &c.Found, &c.Incomplete, &c.final); err != nil {
		return "", c, packages.ErrPlace
	}
	return place, c, nil
}

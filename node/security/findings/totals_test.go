package findings

import (
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/node/security/inventory"
)

func TestLateTotalsAreLeftToTheBackground(t *testing.T) {
	t.Parallel()
	r := storetest.Open(t)
	r.Image("app", "v1")
	r.Image("app", "v2")
	f := New(Config{Store: r.Store, Inventory: inventory.New(r.Store, nil), Now: time.Now})
	by := &feed{Matcher: advisories.NewMatcher(&advisories.Feed{}, nil), survey: newSurvey()}
	expect := func(left time.Duration, waiting, counted int, old bool) {
		t.Helper()
		totals, err := look{f, by, true}.addUp(t.Context(), []string{"app"}, time.Now().Add(left))
		r.Must(err)
		if c := totals.Coverage; c.Waiting != waiting || c.NotExamined != counted || c.Counted.IsZero() == old {
			t.Errorf("got %+v, want %d waiting and %d counted", c, waiting, counted)
		}
	}
	expect(-time.Hour, 2, 0, false)
	f.countOrdered(t.Context(), by)
	r.Image("app", "v3")
	expect(-time.Hour, 0, 2, true)
	if slices.Contains(by.survey.orderedSubtotals(), "app") {
		t.Error("a new subtotal was ordered again")
	}
	expect(time.Hour, 0, 3, false)
}

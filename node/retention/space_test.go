package retention

import (
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/retention"
)

func TestNothingIsDueBeforeItsNotice(t *testing.T) {
	t.Parallel()
	now := time.Now()
	v := &verdict{inventory: &metadata.Inventory{Now: now}, notice: 24 * time.Hour, decisions: []retention.Decision{
		{Tag: "old", Since: now.Add(-25 * time.Hour)}, {Tag: "new", Since: now.Add(-23 * time.Hour)},
	}}
	if due := v.references(false); !slices.Equal(due, []string{"old"}) {
		t.Errorf("%q are due by old rules", due)
	}
	v.inForce = now.Add(-23 * time.Hour)
	if due, all := v.references(false), v.references(true); len(due) != 0 || len(all) != 2 {
		t.Errorf("%q of %q are due by new rules", due, all)
	}
}

package retention

import (
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
)

func TestOutageCountsForNoRuleOrNotice(t *testing.T) {
	t.Parallel()
	r := storetest.Open(t)
	now := time.Now()
	r.Store = metadata.NewStore(r.Log.Machine, r.Log, metadata.StoreConfig{KeepsTime: true, Notice: 3 * time.Minute, Now: func() time.Time { return now }})
	r.SetPolicy(`retention: [{repositories: ["**"], keep: {pushed-within: 1h}}]`)
	r.Image("app", "production")
	for _, step := range []struct {
		minutes    int
		shown, due bool
	}{{59, false, false}, {2, true, false}, {1, true, false}, {2, true, true}} {
		now = now.Add(45 * 24 * time.Hour)
		for range step.minutes + 1 {
			now = now.Add(time.Minute)
			r.Must(r.Store.Checkpoint(t.Context(), 1, nil))
		}
		v, err := New(r.Store, zerolog.Nop()).judge(t.Context(), r.Store.Inventory, "app", false)
		r.Must(err)
		if shown, due := len(v.references(true)) > 0, len(v.references(false)) > 0; shown != step.shown || due != step.due {
			t.Errorf("%+v: shown %v, due %v", step, shown, due)
		}
	}
}

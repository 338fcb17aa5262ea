package retention

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
)

// A restored tag takes the place of no newer one, and stays for a week all the same.
func TestRestoredTagsKeepTheirRank(t *testing.T) {
	t.Parallel()
	r, now := storetest.Open(t), time.Now()
	r.Store = metadata.NewStore(r.Log.Machine, r.Log, metadata.StoreConfig{
		Now: func() time.Time { return now }, HistoryAge: metadata.DefaultHistoryAge, TrailAge: metadata.DefaultTrailAge,
	})
	expect := func(when string, want ...string) {
		t.Helper()
		v, err := New(r.Store, zerolog.Nop()).judge(t.Context(), r.Store.Inventory, "web", true)
		r.Must(err)
		var going []string
		for _, d := range v.decisions {
			if d.Tag != "" {
				going = append(going, d.Tag)
			}
		}
		if slices.Sort(going); !slices.Equal(going, want) {
			t.Errorf("%s, %q go, want %q", when, going, want)
		}
	}
	for i := 1; i <= 5; i++ {
		r.Image("web", fmt.Sprint("build-", i))
		now = now.Add(time.Minute)
	}
	r.SetPolicy("retention: [{repositories: [web], keep: {newest: 2}}]")
	old := []string{"build-1", "build-2", "build-3"}
	expect("at first", old...)
	for _, tag := range old {
		r.Must(r.Store.DeleteTag(t.Context(), "web", tag, nil))
	}
	for _, tag := range old[:2] {
		now = now.Add(time.Minute)
		_, err := r.Store.RestoreTag(t.Context(), metadata.TagRestore{Repository: "web", Tag: tag})
		r.Must(err)
	}
	expect("after the restore")
	now = now.Add(8 * 24 * time.Hour)
	expect("eight days later", old[:2]...)
}

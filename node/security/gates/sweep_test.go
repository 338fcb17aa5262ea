package gates

import (
	"fmt"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

func TestOldImagesHoldUpNoAdmission(t *testing.T) {
	run(t, "after a change of leader", requireClean, func(f *fixture) {
		f.set(f.image, facts{delay: leadTimeout})
		defer loop.Start(f.Context(), f.keeper.Lead)()
		time.Sleep(time.Second)
		pushed := f.Image(app, "v2")
		time.Sleep(time.Second)
		f.expectAdmitted(pushed, true)
	})
}

func TestAChangeCostsWhatItReaches(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*fixture)
		want   int32
	}{
		{"a ban", func(f *fixture) { f.Ban(f.image) }, 0},
		{"a ban that is lifted", func(f *fixture) {
			f.Ban(f.image)
			time.Sleep(time.Minute)
			f.Must(f.Store.DeleteRuling(f.Context(), f.image.Digest.Encoded()[:8]))
		}, 1},
		{"an exception for one repository", func(f *fixture) { f.except(cve) }, 2},
		{"a gate for one repository", func(f *fixture) {
			f.SetPolicy(requireSignature[:len(requireSignature)-1] + `, {repositories: [prod/other], signed-by: [release], mode: report}]`)
		}, 1},
		{"a signer", func(f *fixture) {
			f.Must(f.Store.PutSigner(f.Context(), &proto.Signer{Name: "other", Key: "other"}, 0))
		}, 3},
	} {
		run(t, test.name, requireSignature, func(f *fixture) {
			f.Image(app, "v2")
			f.Image("prod/other", "v3")
			defer loop.Start(f.Context(), f.keeper.Lead)()
			time.Sleep(time.Minute)
			f.lookups.Store(0)
			test.change(f)
			time.Sleep(time.Minute)
			if got := f.lookups.Load(); got != test.want {
				f.Errorf("%d images were judged, want %d", got, test.want)
			}
		})
	}
}

func TestSlowSweepKeepsItsPace(t *testing.T) {
	run(t, "one image more than a batch", requireSignature, func(f *fixture) {
		for n := range slowBatch {
			f.Image(app, fmt.Sprint("old", n))
		}
		defer loop.Start(f.Context(), f.keeper.sweepSlowly)()
		for _, want := range []int32{slowBatch, slowBatch + 1} {
			time.Sleep(slowRest - time.Second)
			if got := f.lookups.Load(); got != want {
				f.Errorf("%d images were judged, want %d", got, want)
			}
		}
	})
}

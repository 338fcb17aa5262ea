package gates

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata/gate"
)

func TestLeaderAdmitsWithoutAPull(t *testing.T) {
	unread := facts{scan: gate.Scan{Unknown: "a layer is yet to be read", Waiting: true}}
	becomeClean := func(f *fixture) { f.set(f.image, facts{}) }
	for _, test := range []struct {
		name, policy string
		before       facts
		change       func(*fixture)
		within       time.Duration
	}{
		{"a signature is pushed as a referrer", reportSignature, facts{}, func(f *fixture) {
			f.sign(f.image)
			f.attach("signature")
		}, time.Second},
		{"a signature is pushed under a tag", reportSignature, facts{}, func(f *fixture) {
			f.sign(f.image)
			f.Image(app, "sha256-"+f.image.Digest.Encoded()+".sig")
		}, time.Second},
		{"the signer gets the right key", reportSignature, facts{}, func(f *fixture) {
			f.setKey("second")
			f.sign(f.image)
		}, 2 * retryInterval},
		{"the gate changes", requireSignature, facts{}, func(f *fixture) { f.SetPolicy(requireClean) }, 2 * retryInterval},
		{"a vulnerability is excepted", requireClean, vulnerable, func(f *fixture) { f.except(cve) }, 2 * retryInterval},
		{"the layers have been read", requireClean, unread, becomeClean, 2 * retryInterval},
		{"an advisory is withdrawn", requireClean, vulnerable, becomeClean, sweepInterval},
	} {
		run(t, test.name, test.policy, func(f *fixture) {
			f.set(f.image, test.before)
			defer loop.Start(f.Context(), f.keeper.Lead)()
			time.Sleep(time.Minute)
			f.expectAdmitted(f.image, false)
			test.change(f)
			time.Sleep(test.within)
			f.expectAdmitted(f.image, true)
		})
	}
}

func TestLeaderJudgesRepositoriesSideBySide(t *testing.T) {
	run(t, "a slow verdict", requireClean, func(f *fixture) {
		defer loop.Start(f.Context(), f.keeper.Lead)()
		time.Sleep(time.Minute + time.Second)
		f.set(f.Image("prod/before", "slow"), facts{delay: leadTimeout / 2})
		quick := f.Image(app, "quick")
		f.set(f.Image("prod/after", "slow"), facts{delay: leadTimeout / 2})
		time.Sleep(time.Second)
		f.expectAdmitted(quick, true)
	})
}

package gatekeeper

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/gates"
)

func TestCheck(t *testing.T) {
	for _, test := range []struct {
		name, policy string
		wait         bool
		want         string
	}{
		{"a page does not wait", requireClean, false, gates.StateWaiting},
		{"a command waits", requireClean, true, gates.StateAdmitted},
		{"the gate enforces", requireSignature, true, gates.StateRefused},
		{"the gate reports", reportSignature, true, gates.StateWouldRefuse},
	} {
		run(t, test.name, test.policy, func(f *fixture) {
			f.set(f.image, facts{delay: 5 * time.Second})
			manifest, err := f.Store.Manifest(f.Context(), app, f.image.Digest.String())
			f.Must(err)
			verdict, err := f.keeper.Check(f.Context(), app, manifest, test.wait)
			f.Must(err)
			f.expect(verdict.State, test.want)
		})
	}
}

func TestReport(t *testing.T) {
	run(t, "pages have each image once, and no evidence", reportSignature, func(f *fixture) {
		f.attach("signature")
		f.sign(f.Image(app, "signed"))
		f.Image(app, "v2")
		f.Image("prod/web", "v3")
		f.Image("dev/app", "ungated")
		var refused []string
		var passed int
		for after := ""; ; {
			page, err := f.keeper.Report(f.Context(), []string{"dev/app", app, "prod/web"}, after, 1)
			f.Must(err)
			if len(page.Images) > 0 {
				refused = append(refused, page.Images[0].Tags...)
			}
			passed += page.Passed
			if page.Next == "" {
				break
			}
			after = page.Next
		}
		slices.Sort(refused)
		if passed != 1 || !slices.Equal(refused, []string{"v1", "v2", "v3"}) {
			f.Errorf("%d images have passed, and %q have not", passed, refused)
		}
	})
}

func TestImagesThatAnEnforcedSignatureWouldStop(t *testing.T) {
	for _, test := range []struct {
		name, policy string
		afterPull    func(*fixture)
		want         string
	}{
		{"unsigned", reportSignature, func(*fixture) {}, unsigned},
		{"not judged in time", reportSignature, func(f *fixture) { f.set(f.image, facts{delay: time.Minute}) }, "could not be judged"},
		{"signed", reportSignature, func(f *fixture) { f.sign(f.image) }, ""},
		{"refused already", requireProvenance, func(*fixture) {}, ""},
		{"pulled long ago", reportSignature, func(f *fixture) {
			f.Must(f.Store.FlushPulls(f.Context()))
			time.Sleep(31 * 24 * time.Hour)
		}, ""},
	} {
		run(t, test.name, test.policy, func(f *fixture) {
			f.Store.CountPull("user:ann", app, "v1", f.image.Digest.String())
			test.afterPull(f)
			lines, err := f.keeper.Stops(f.Context(), f.Policy(requireSignature))
			f.Must(err)
			if test.want == "" && len(lines) > 0 {
				f.Errorf("the change would stop %q, want nothing", lines)
			}
			f.expect(strings.Join(lines, "\n"), test.want)
			f.expectAdmitted(f.image, false)
		})
	}
}

package gates

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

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
			effects, err := f.keeper.Preview(f.Context(), gates.Change{Policy: f.Policy(requireSignature)})
			f.Must(err)
			lines := effects.Stopped
			if test.want == "" && len(lines) > 0 {
				f.Errorf("the change would stop %q, want nothing", lines)
			}
			f.expect(strings.Join(lines, "\n"), test.want)
			f.expectAdmitted(f.image, false)
		})
	}
}

func TestPreview(t *testing.T) {
	warnings := func(f *fixture, change gates.Change) string {
		effects, err := f.keeper.Preview(f.Context(), change)
		f.Must(err)
		return strings.Join(effects.Warnings(), "\n")
	}
	run(t, "it names only what the caller may see", requireSignature, func(f *fixture) {
		f.Image("prod/secret", "v2")
		text := warnings(f, gates.Change{Policy: f.Policy(""), Visible: func(name string) bool { return name == app }})
		f.expect(text, "lets clients pull prod/app:v1")
		if strings.Contains(text, "secret") {
			f.Errorf("the preview says %q", text)
		}
	})
	run(t, "an urgent change does not wait for slow evidence", requireSignature, func(f *fixture) {
		f.set(f.image, facts{delay: time.Hour})
		began := time.Now()
		f.expect(warnings(f, gates.Change{Policy: f.Policy(""), Urgent: true}), "1 of the images could not be judged")
		if waited := time.Since(began); waited > urgentTime {
			f.Errorf("the preview took %s", waited)
		}
	})
	run(t, "a platform is in use without its index", reportSignature, func(f *fixture) {
		platform := f.Manifest(app, v1.Manifest{})
		f.Store.CountPull("user:ann", app, "", platform.Digest.String())
		f.Must(f.Store.FlushPulls(f.Context()))
		f.Index(app, platform)
		f.expect(warnings(f, gates.Change{Policy: f.Policy(requireSignature)}), "on its platform "+platform.Digest.String())
	})
}

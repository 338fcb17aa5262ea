package webtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// pages is where the browser finds the pages.
const pages = "http://registry.example.com:5000/ui/"

// stepTimeout bounds one step in the browser.
const stepTimeout = 60 * time.Second

type browser struct {
	*browsertest.Window
	t *testing.T
	// walked has the pages that the Tab key has gone through.
	walked map[string]bool
}

func startBrowser(t *testing.T, m *nodetest.Member) *browser {
	t.Helper()
	started := browsertest.StartFor(t, "MAP registry.example.com:5000 "+m.Config.Registry.Listen)
	return &browser{browsertest.Open(t, started, strings.TrimSuffix(pages, "ui/")), t, map[string]bool{}}
}

// step fails the test unless something works in time.
func (b *browser) step[T any](do func(context.Context) (T, error)) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.Context, stepTimeout)
	defer cancel()
	result, err := do(ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	return result
}

func (b *browser) run[T any](action chromedp.Action[T]) T {
	b.t.Helper()
	return b.step(func(ctx context.Context) (T, error) { return chromedp.Run(ctx, action) })
}

func (b *browser) call[P any](method cdp.Command[P, cdp.Empty], parameters P) {
	b.t.Helper()
	b.step(func(ctx context.Context) (cdp.Empty, error) {
		return chromedp.Call[P, cdp.Empty](ctx, method, parameters)
	})
}

// follow does what leads to another page, and waits for that.
func (b *browser) follow(action chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	b.step(func(ctx context.Context) (*network.Response, error) { return chromedp.RunResponse(ctx, action) })
}

// logIn logs in as a user, or out if the name is empty.
func (b *browser) logIn(user string) {
	b.t.Helper()
	b.follow(chromedp.Navigate(pages + "login"))
	if user == "" {
		b.follow(chromedp.Click(chromedp.CSS(".who button")))
		return
	}
	b.run(chromedp.SetValue(chromedp.CSS("[name=name]"), user))
	b.run(chromedp.SetValue(chromedp.CSS("[name=password]"), password))
	b.follow(chromedp.Click(chromedp.CSS("main button")))
}

// inspect loads a page once, and looks at it on a phone and on a desk, in the dark and in the light.
func (b *browser) inspect(stage, address string) {
	b.t.Helper()
	if !regexp.MustCompile(*only).MatchString(address) {
		return
	}
	b.follow(chromedp.Navigate(pages + address))
	told := map[string]bool{}
	tell := func(how string, faults []string) {
		for _, fault := range faults {
			if !told[fault] {
				told[fault] = true
				b.t.Errorf("%q, %s: %s", shorten(address), how, fault)
			}
		}
	}
	for _, width := range []int64{390, 1280} {
		b.run(chromedp.EmulateViewport(width, 800))
		for _, scheme := range []string{"dark", "light"} {
			b.call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
			form := fmt.Sprintf("%d-%s", width, scheme)
			if *pictures != "" {
				b.takePicture(filepath.Join(*pictures, form), stage, address)
			}
			tell(form, b.run(chromedp.Evaluate[[]string](browsertest.FindFaults)))
		}
	}
	tell("by keyboard", b.useKeyboard(address))
	tell("in the console", b.TakeFaults())
}

var (
	longRun   = regexp.MustCompile(`m{9,}|[0-9a-f]{56}`)
	notInName = regexp.MustCompile(`(%[0-9A-Fa-f]{2}|[^\w.=])+`)
)

func shorten(address string) string { return longRun.ReplaceAllString(address, "") }

func (b *browser) takePicture(folder, stage, address string) {
	b.t.Helper()
	if address == "" || address[0] == '?' {
		address = "home" + address
	}
	name := notInName.ReplaceAllString(shorten(address), "-") + "." + stage + ".png"
	err := os.MkdirAll(folder, 0o755)
	if err == nil {
		err = os.WriteFile(filepath.Join(folder, name), b.run(chromedp.FullScreenshot(100)), 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

package webtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// pages is where the browser finds the pages.
const pages = "http://registry.example.com:5000/ui/"

// stepTimeout bounds one step in the browser.
const stepTimeout = 60 * time.Second

type browser struct {
	t   *testing.T
	ctx context.Context
	// walked has the pages that the Tab key has gone through.
	walked map[string]bool

	mu         sync.Mutex // guards complaints
	complaints []string   // errors of scripts, breaches of the Content-Security-Policy, and requests to others
}

func startBrowser(t *testing.T, m *nodetest.Member) *browser {
	t.Helper()
	started, stop, err := browsertest.Start(t.Context(), t.Logf, "MAP registry.example.com:5000 "+m.Config.Registry.Listen)
	if errors.Is(err, browsertest.ErrNoBrowser) {
		needtest.Missing(t, err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	b := &browser{t: t, walked: map[string]bool{}}
	window, cancel := chromedp.NewContext(started, chromedp.WithNewBrowserContext(), chromedp.WithListener(b.watch))
	t.Cleanup(cancel)
	if err := chromedp.Do(window); err != nil { // The window lives as long as this first context.
		t.Fatal(err)
	}
	b.ctx = window
	return b
}

// watch takes down what a page must not do.
func (b *browser) watch(event any) {
	complaint := ""
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		complaint = e.ExceptionDetails.Text + " " + e.ExceptionDetails.Exception.Description
	case *log.EventEntryAdded:
		if e.Entry.Source != log.EntrySourceNetwork && e.Entry.Level == log.EntryLevelError { // A page may well answer 404.
			complaint = e.Entry.Text
		}
	case *network.EventRequestWillBeSent:
		if !strings.HasPrefix(e.Request.URL, strings.TrimSuffix(pages, "ui/")) && !strings.HasPrefix(e.Request.URL, "data:") {
			complaint = "request to " + e.Request.URL
		}
	}
	if complaint != "" {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.complaints = append(b.complaints, complaint)
	}
}

func (b *browser) takeComplaints() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	complaints := b.complaints
	b.complaints = nil
	return complaints
}

// step fails the test unless something works in time.
func (b *browser) step[T any](do func(context.Context) (T, error)) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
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
	tell("in the console", b.takeComplaints())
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

package browsertest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// StartFor is Start for a browser that ends with a test.
func StartFor(t *testing.T, rules ...string) context.Context {
	t.Helper()
	browser, stop, err := Start(t.Context(), t.Logf, rules...)
	if errors.Is(err, ErrNoBrowser) {
		needtest.Missing(t, err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return browser
}

// Window has cookies of its own, and takes down what its pages must not do: errors of scripts, breaches of the
// Content-Security-Policy, and requests to other sites.
type Window struct {
	Context context.Context
	site    string

	mu     sync.Mutex // guards faults
	faults []string
}

// Open opens a window for the pages below a URL, until the test ends.
func Open(t *testing.T, browser context.Context, site string) *Window {
	t.Helper()
	return open(t, browser, site, chromedp.WithNewBrowserContext())
}

// OpenTab opens another tab, with the same cookies.
func (w *Window) OpenTab(t *testing.T) *Window {
	t.Helper()
	return open(t, w.Context, w.site)
}

func open(t *testing.T, parent context.Context, site string, options ...chromedp.ContextOption) *Window {
	t.Helper()
	w := &Window{site: site}
	ctx, cancel := chromedp.NewContext(parent, append(options, chromedp.WithListener(w.watch))...)
	t.Cleanup(cancel)
	// The window lives as long as the context of its first action.
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(1280, 900)); err != nil {
		t.Fatal(err)
	}
	w.Context = ctx
	return w
}

func (w *Window) watch(event any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		w.faults = append(w.faults, e.ExceptionDetails.Text+" "+e.ExceptionDetails.Exception.Description)
	case *log.EventEntryAdded:
		// A page may well answer 404, and Chromium's hints for password managers are verbose.
		if e.Entry.Source != log.EntrySourceNetwork && e.Entry.Level != log.EntryLevelVerbose {
			w.faults = append(w.faults, e.Entry.Text)
		}
	case *network.EventRequestWillBeSent:
		if !strings.HasPrefix(e.Request.URL, w.site) && !strings.HasPrefix(e.Request.URL, "data:") {
			w.faults = append(w.faults, "request to "+e.Request.URL)
		}
	}
}

// TakeFaults returns what was taken down since the last call.
func (w *Window) TakeFaults() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	faults := w.faults
	w.faults = nil
	return faults
}

// AllowRequestsTo takes out of the faults that the window has been at another address.
func (w *Window) AllowRequestsTo(address string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults = slices.DeleteFunc(w.faults, func(fault string) bool {
		return strings.HasPrefix(fault, "request to "+address)
	})
}

package nodetest

import (
	"context"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

// screenshots has the tests write the pages that they inspect, such as those after a form:
//
//	go test ./node/nodetest -run TestPages -screenshots "$PWD/shots"
var screenshots = flag.String("screenshots", "", "an existing folder for screenshots of the pages")

// pageTimeout bounds one step in the browser.
const pageTimeout = 60 * time.Second

// visitor is somebody who looks at the pages, with cookies of their own.
type visitor struct {
	*browsertest.Window
	t    *testing.T
	base string
}

// newVisitor opens a window on the pages at an address.
func newVisitor(t *testing.T, browser context.Context, base string) *visitor {
	t.Helper()
	return &visitor{browsertest.Open(t, browser, base), t, base}
}

func (v *visitor) do(steps ...chromedp.Action[chromedp.Void]) {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.Context, pageTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		v.t.Fatalf("%v; the page says:\n%s", err, v.text())
	}
}

// follow does what leads to another page and waits for that. It returns the page's status.
func (v *visitor) follow(steps ...chromedp.Action[chromedp.Void]) int64 {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.Context, pageTimeout)
	defer cancel()
	response, err := chromedp.RunResponse(ctx, steps...)
	if err != nil {
		v.t.Fatalf("%v; the page says:\n%s", err, v.text())
	}
	return response.Status
}

func (v *visitor) open(page string) int64 {
	v.t.Helper()
	return v.follow(chromedp.Navigate(v.base + "/ui/" + page))
}

// press presses a button and waits for the next page.
func (v *visitor) press(button string) int64 {
	v.t.Helper()
	return v.follow(v.click(button))
}

// revealScript opens the menus and dialogs around an element, by the buttons that people have for that.
const revealScript = `(function reveal(e) {
	const around = e?.parentElement.closest("[popover]:not(:popover-open, [open]), details:not([open])");
	if (!around) return;
	if (e.closest("summary")?.parentElement === around) return reveal(around);
	const opener = around.querySelector(":scope > summary") ?? document.querySelector("[popovertarget='" + around.id + "']:not([popovertargetaction=hide])");
	if (!opener) throw new Error("no button opens " + around.id);
	reveal(opener);
	opener.click();
	reveal(around);
})(document.querySelector(%q))`

// reveal opens the menus and dialogs that hide something of the open page. click and press do that by themselves.
func (v *visitor) reveal(selector string) {
	v.t.Helper()
	v.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(revealScript, selector)))
}

// rowWith is a selector for the row of a table whose menu has a label.
func rowWith(label string) string { return "tr:has([aria-label='" + label + "'])" }

// click clicks on something of the open page once it is visible. A page that renews itself may replace it between finding it and a
// click of the mouse, so there a script does both at once.
func (v *visitor) click(selector string) chromedp.Action[chromedp.Void] {
	v.t.Helper()
	v.reveal(selector)
	if !v.evaluate[bool](`document.querySelector("[data-live]") !== null`) {
		return chromedp.Click(chromedp.CSS(selector))
	}
	return chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`(function look() {
		const found = document.querySelector(%q);
		if (found?.checkVisibility()) found.click(); else setTimeout(look, 50);
	})()`, selector))
}

// fill types into fields, given as selector and text in turn.
func (v *visitor) fill(pairs ...string) {
	v.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		v.do(chromedp.SetValue(chromedp.CSS(pair[0]), pair[1]))
	}
}

// text is what the page shows.
func (v *visitor) text() string {
	ctx, cancel := context.WithTimeout(v.Context, pageTimeout)
	defer cancel()
	text, err := chromedp.Run(ctx, chromedp.Evaluate[string](`document.body.innerText`))
	if err != nil {
		return err.Error()
	}
	return text
}

// want fails unless the page has a status and shows all texts.
func (v *visitor) want(status, got int64, texts ...string) {
	v.t.Helper()
	shown := v.text()
	for _, text := range texts {
		if !strings.Contains(shown, text) {
			v.t.Fatalf("the page does not say %q:\n%s", text, shown)
		}
	}
	if got != status {
		v.t.Fatalf("status %d, want %d:\n%s", got, status, shown)
	}
}

func (v *visitor) evaluate[T any](script string) T {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.Context, pageTimeout)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](script))
	if err != nil {
		v.t.Fatal(err)
	}
	return value
}

// logIn logs in with the password that the tests give everybody.
func (v *visitor) logIn(name string) {
	v.t.Helper()
	v.open("login")
	v.fill("[name=name]", name, "[name=password]", "password of "+name)
	v.want(200, v.press("main button"), name, "Log out")
}

// inspect looks at the open page in all ways, and keeps a picture of it if that is asked for.
func (v *visitor) inspect(name string) {
	v.t.Helper()
	for _, way := range []struct {
		scheme string
		width  int64
	}{{"dark", 390}, {"light", 1280}} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: way.scheme}}}
		_, err := chromedp.Call[emulation.SetEmulatedMediaParams, cdp.Empty](v.Context, emulation.SetEmulatedMedia, media)
		if err != nil {
			v.t.Fatal(err)
		}
		v.do(chromedp.EmulateViewport(way.width, 900))
		for _, fault := range v.evaluate[[]string](browsertest.FindFaults) {
			v.t.Errorf("%s, %s, %d pixels wide: %s", name, way.scheme, way.width, fault)
		}
		if *screenshots != "" {
			picture, err := chromedp.Run(v.Context, chromedp.FullScreenshot(100))
			if err == nil {
				err = os.WriteFile(filepath.Join(*screenshots, fmt.Sprintf("%s-%s.png", url.PathEscape(name), way.scheme)), picture, 0o644)
			}
			if err != nil {
				v.t.Error(err)
			}
		}
	}
	for _, fault := range v.TakeFaults() {
		v.t.Errorf("%s: %s", name, fault)
	}
}

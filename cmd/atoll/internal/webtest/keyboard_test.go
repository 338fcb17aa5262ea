package webtest

import (
	"fmt"
	"strings"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// maxStops bounds how often the Tab key is pressed on a page. The rows of a long table are alike.
const maxStops = 30

// beginWalk has the page take down where the focus goes, and where it can't be seen. Its value is how many stops follow the first.
// It goes through the part that a selector names. A page that renews itself gets new elements, so the stops are counted anew each time.
const beginWalk = `(() => {
	const stops = () => [...document.querySelector(%q).querySelectorAll("a[href], button, input, select, textarea, summary")].
		filter((e) => e.checkVisibility() && !e.matches(":disabled, [type=radio]:not(:checked)"));
	const name = (e) => e.outerHTML.slice(0, 80), reached = new Set([0]), faults = [];
	stops()[0]?.focus();
	document.addEventListener("focusin", ({ target }) => {
		reached.add(stops().indexOf(target));
		const style = getComputedStyle(target), box = target.getBoundingClientRect();
		if (style.outlineStyle === "none" || parseFloat(style.outlineWidth) < 1 || box.right <= 0 || box.width < 2) faults.push("the focus can't be seen on " + name(target));
	});
	window.endWalk = () => faults.concat(stops().slice(0, Math.max(...reached)).filter((e, i) => !reached.has(i)).map((e) => "Tab skips " + name(e)),
		reached.size < Math.min(stops().length, 5) ? ["Tab leads nowhere"] : []);
	return Math.max(stops().length - 1, 0);
})()`

// useKeyboard goes through the open page with the Tab key, once for each page. It opens and closes its first menu and dialog, with
// and without scripts.
func (b *browser) useKeyboard(address string) (faults []string) {
	b.t.Helper()
	if page, _, _ := strings.Cut(address, "?"); !b.walked[page] {
		part := "main"
		if len(b.walked) == 0 { // The frame is the same everywhere.
			part = "body"
		}
		b.walked[page] = true
		b.press(strings.Repeat(kb.Tab, min(maxStops, b.run(chromedp.Evaluate[int](fmt.Sprintf(beginWalk, part))))))
		faults = b.run(chromedp.Evaluate[[]string](`endWalk()`))
	}
	hasMenu, hasDialog := b.has(menuButton), b.has(dialogButton)
	for _, scripts := range []bool{false, true} {
		b.call(emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: !scripts})
		want := func(what, selector string) {
			if !b.has(selector) {
				faults = append(faults, fmt.Sprintf("%s (scripts: %t)", what, scripts))
			}
		}
		if hasMenu {
			b.useMenu(scripts, want)
		}
		if hasDialog {
			b.useDialog(want)
		}
	}
	return faults
}

const (
	menuButton   = ".menu > summary"
	dialogButton = "[popovertarget]:not(dialog *)"
)

func (b *browser) useMenu(scripts bool, want func(what, selector string)) {
	b.t.Helper()
	b.focus(menuButton)
	b.press(kb.Enter + kb.Tab)
	want("Enter and Tab don't lead into a menu", ".menu[open] > div :focus")
	if scripts {
		b.press(kb.Escape)
	} else {
		b.focus(menuButton)
		b.press(kb.Enter)
	}
	want("a menu does not close", ".menu:not([open]) > summary:focus")
}

func (b *browser) useDialog(want func(what, selector string)) {
	b.t.Helper()
	b.focus(dialogButton)
	b.press(kb.Enter)
	want("Enter does not lead into a dialog", "dialog:popover-open:focus-within")
	b.press(kb.Escape)
	want("Escape does not lead back from a dialog", "main:not(:has(:popover-open)) :focus:not(dialog *)")
	b.run(chromedp.Evaluate[chromedp.Void](`document.querySelector(".menu[open]")?.removeAttribute("open")`))
}

// focus puts the focus on the first element that matches, and opens the menu that it is in.
func (b *browser) focus(selector string) {
	b.t.Helper()
	b.run(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`{
		const e = document.querySelector(%q);
		e.closest("details > :not(summary)")?.parentElement.setAttribute("open", "");
		e.focus({ focusVisible: true });
	}`, selector)))
}

func (b *browser) press(keys string) {
	b.t.Helper()
	b.run(chromedp.KeyEvent(keys))
}

func (b *browser) has(selector string) bool {
	b.t.Helper()
	return b.run(chromedp.Evaluate[bool](fmt.Sprintf(`document.querySelector(%q) !== null`, selector)))
}

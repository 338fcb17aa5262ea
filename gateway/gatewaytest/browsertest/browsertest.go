// Package browsertest starts Chromium for tests of the pages, and for the pictures of them in the manual.
package browsertest

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"github.com/chromedp/chromedp"
)

// ErrNoBrowser says that there is no Chromium.
var ErrNoBrowser = errors.New("there is no chromium: install the package chromium of Debian")

// FindFaults is a script whose value lists what is wrong with the open page in its present width and colours: text with too little
// contrast, what does not fit, and fields, buttons and dialogs without a name.
//
//go:embed faults.js
var FindFaults string

// Start starts Chromium, which ends with ctx or stop. It resolves no name but those that rules map, as its flag host-resolver-rules has
// them, so that it reaches nobody but this machine, and trusts any certificate there.
func Start(ctx context.Context, complain func(string, ...any), rules ...string) (browser context.Context, stop func(), err error) {
	path, err := exec.LookPath("chromium")
	if err != nil {
		return nil, nil, ErrNoBrowser
	}
	rules = append(rules, "MAP * ~NOTFOUND", "EXCLUDE 127.0.0.1")
	allocated, free := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox,
		chromedp.Flag("host-resolver-rules", strings.Join(rules, ", ")), chromedp.Flag("ignore-certificate-errors", true))...)
	browser, end := chromedp.NewContext(allocated, chromedp.WithErrorf(complain))
	stop = func() {
		end()
		free()
	}
	if err := chromedp.Do(browser); err != nil {
		stop()
		return nil, nil, fmt.Errorf("start %s: %w", path, err)
	}
	return browser, stop, nil
}

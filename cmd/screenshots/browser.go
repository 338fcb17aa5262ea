package main

import (
	"context"
	"fmt"
	"net/http"
	"os"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

// picture is a picture of a page.
type picture struct {
	// file is its name, page the address below /ui/.
	file, page    string
	width, height int64
	dark          bool
}

// quality is that of the pictures, in percent. Text stays sharp.
const quality = int64(75)

// shownHost is the registry's name in the pictures.
const shownHost = "registry.example.com"

type browser struct {
	ctx  context.Context
	stop func()
}

// openBrowser starts a browser and logs in as admin.
func openBrowser(ctx context.Context, c *cluster) (*browser, error) {
	started, stop, err := browsertest.Start(ctx, func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) },
		"MAP "+shownHost+":443 "+c.address)
	if err != nil {
		return nil, err
	}
	b := &browser{started, stop}
	err = b.open("login")
	if err == nil {
		err = chromedp.Do(started, chromedp.SetValue(chromedp.CSS("[name=name]"), "admin"), chromedp.SetValue(chromedp.CSS("[name=password]"), c.password))
	}
	if err == nil {
		_, err = chromedp.RunResponse(started, chromedp.Click(chromedp.CSS("main button")))
	}
	if err != nil {
		stop()
		return nil, fmt.Errorf("log in: %w", err)
	}
	return b, nil
}

func (b *browser) open(page string) error {
	response, err := chromedp.RunResponse(b.ctx, chromedp.Navigate("https://"+shownHost+"/ui/"+page))
	if err == nil && response.Status != http.StatusOK {
		err = fmt.Errorf("the page %q has the status %d", page, response.Status)
	}
	return err
}

func (b *browser) take(p picture) ([]byte, error) {
	scheme := "light"
	if p.dark {
		scheme = "dark"
	}
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	if _, err := chromedp.Call[emulation.SetEmulatedMediaParams, cdp.Empty](b.ctx, emulation.SetEmulatedMedia, media); err != nil {
		return nil, err
	}
	if err := chromedp.Do(b.ctx, chromedp.EmulateViewport(p.width, p.height)); err != nil {
		return nil, err
	}
	if err := b.open(p.page); err != nil {
		return nil, err
	}
	best := quality
	taken, err := chromedp.Call[page.CaptureScreenshotParams, page.CaptureScreenshotResult](b.ctx, page.CaptureScreenshot,
		page.CaptureScreenshotParams{Format: page.CaptureScreenshotFormatWebp, Quality: &best})
	if err != nil {
		return nil, err
	}
	return taken.Data, nil
}

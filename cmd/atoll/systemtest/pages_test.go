package systemtest

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

// TestPagesOutliveNodes looks at the pages by the balancer of 'atoll dev' while each node is killed in turn.
func TestPagesOutliveNodes(t *testing.T) {
	alone(t) // Chromium gives up its page whenever another test makes a network for its containers.
	browser := browsertest.StartFor(t)
	c := startDev(t, filepath.Join(t.TempDir(), "data"))
	image := makeImage(t, 1<<20)
	cranePush(t, c.host(""), "team/app:v0", image)
	text := func() string {
		text, err := chromedp.Run(browser, chromedp.Evaluate[string](`document.body.innerText`))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	open := func(page string, want ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(browser, proctest.ReadyTimeout)
		defer cancel()
		response, err := chromedp.RunResponse(ctx, chromedp.Navigate("http://"+c.host("")+"/ui/"+page))
		if err != nil {
			t.Fatalf("%s: %v", page, err)
		}
		for _, part := range want {
			if shown := text(); response.Status != 200 || !strings.Contains(shown, part) {
				t.Errorf("%s has the status %d and does not say %q:\n%s", page, response.Status, part, shown)
			}
		}
	}
	for i, id := range []string{"n1", "n2", "n3"} {
		c.waitHealthy()
		open("", "team/app")
		open("repository?name=team/app", fmt.Sprint("v", i))
		c.kill(id)
		// What is pushed meanwhile comes by itself.
		next := fmt.Sprint("v", i+1)
		cranePush(t, c.host(""), "team/app:"+next, image)
		pushed := time.Now()
		proctest.Eventually(t, proctest.ReadyTimeout, "the page shows "+next, func() bool { return strings.Contains(text(), next) })
		t.Logf("without %s, the page shows a push after %s", id, time.Since(pushed).Round(time.Millisecond))
		open("", "team/app")
		open("image?repository=team/app&reference="+next, "docker pull")
		c.restart(id)
	}
}

package nodetest

import (
	"errors"
	"strings"

	"github.com/chromedp/chromedp"
)

// testLive looks at pages that change while somebody looks at them.
func testLive(v *visitor, c *Cluster) {
	v.logIn("root")
	wait := func(text string) {
		v.t.Helper()
		c.Eventually(pageTimeout, "the page says "+text, func() error {
			if shown := v.text(); !strings.Contains(shown, text) {
				return errors.New(shown)
			}
			return nil
		})
	}
	push := func(tag string) {
		v.t.Helper()
		if _, err := c.PushImage("team/live", tag, [][]byte{[]byte(tag)}, c.Members...); err != nil {
			v.t.Fatal(err)
		}
	}
	push("one")
	v.want(200, v.open(""), "Recently pushed", "team/live")
	push("two")
	wait("two")
	v.want(200, v.open("repository?name=team/live"), "two")
	push("three")
	wait("three")
	// Who is in the middle of something is left alone.
	v.do(v.click("td summary"))
	push("four")
	v.do(v.click("td summary"))
	wait("four")
	for _, fault := range v.TakeFaults() {
		v.t.Error(fault)
	}
}

// testWithoutQuorum: an operator who has logged in before sees what is wrong, and nothing that they can't change.
func testWithoutQuorum(v *visitor) {
	v.open("cluster")
	v.do(chromedp.WaitVisible(chromedp.CSS(".health.unavailable"))) // For some seconds, it may still be an election.
	v.want(200, v.open("cluster"), "Unavailable", "What to do", "unreachable")
	if v.evaluate[bool](`Boolean(document.querySelector("main button"))`) {
		v.t.Error("there are buttons for what can't be done")
	}
	v.inspect("cluster-read-only")
	if status := v.open(""); status == 200 || !strings.Contains(v.text(), "Unavailable") {
		v.t.Errorf("the first page has the status %d:\n%s", status, v.text())
	}
}

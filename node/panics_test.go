package node

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPanicOfOptionalWorkShowsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, runs := &core{}, 0
		once := func(context.Context) {
			if runs++; runs == 1 {
				panic("an odd header")
			}
		}
		c.contained("mirrors", capability{lead: []func(context.Context){once}}).lead[0](t.Context())
		if problem := c.panics.problem(); runs != 2 || !strings.Contains(problem, "mirrors") || !strings.Contains(problem, "an odd header") {
			t.Errorf("after %d runs, the problem is %q", runs, problem)
		}
		time.Sleep(panicLasts)
		if problem := c.panics.problem(); problem != "" {
			t.Errorf("the problem stays: %s", problem)
		}
	})
}

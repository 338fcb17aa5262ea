package loop

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPollsWakeTogether(t *testing.T) {
	const ms = time.Millisecond
	for _, test := range []struct{ begins, pause, ends time.Duration }{
		{3 * ms, time.Second, time.Second},
		{499 * ms, time.Second, time.Second},
		{999 * ms, time.Second, 2 * time.Second},
		{760 * ms, 250 * ms, time.Second},
		{40100 * ms, time.Minute, 100 * time.Second},
		{7 * ms, 0, 7 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			midnight := time.Now()
			<-time.After(test.begins)
			if err := Poll(t.Context(), test.pause); err != nil || time.Since(midnight) != test.ends {
				t.Errorf("%+v ends after %s: %v", test, time.Since(midnight), err)
			}
		})
	}
}

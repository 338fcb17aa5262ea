package bench

import (
	"net/http"
	"testing"
	"time"
)

// Of two clients, the one at the second node loses its connection. That is excused only if this very node dies.
func TestCrowdExcusesOnlyTheDyingNode(t *testing.T) {
	for _, test := range []struct {
		avoided        int
		dying          bool
		failed, broken int
	}{{1, true, 0, 1}, {1, false, 1, 0}, {2, true, 1, 0}} {
		fake, urls := newFake(t, 3)
		crowds := make(chan *Crowd, 1)
		fake.before = func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodGet && "http://"+r.Host == urls[1] {
				(<-crowds).Avoid(urls[test.avoided], test.dying)
				panic(http.ErrAbortHandler)
			}
			return false
		}
		crowd, err := NewCrowd(t.Context(), Registry{URLs: urls}, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		crowds <- crowd
		layers, err := crowd.Store(t.Context(), 2, 1000)
		if err != nil {
			t.Fatal(err)
		}
		got := crowd.Burst(t.Context(), crowd.Pull(layers), 2, 2)
		if got.Failed != test.failed || got.Broken != test.broken || got.Done != 2-test.failed {
			t.Errorf("%+v: %+v", test, got)
		}
	}
}

package limit

import (
	"errors"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

func newTestRate(perSecond, burst int) *Rate {
	return NewRate(perSecond, burst, testMetrics())
}

func TestRequestRate(t *testing.T) {
	q := newTestRate(2, 3)
	start := time.Unix(1000, 0)
	a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	take := func(client netip.Addr, after time.Duration, want int) {
		t.Helper()
		err := q.Take(client, start.Add(after))
		var told *refusal.Refusal
		switch {
		case want == 0 && err != nil:
			t.Errorf("%s after %s: %v", client, after, err)
		case want > 0 && (!errors.Is(err, ErrTooFast) || !errors.As(err, &told) || told.RetryAfter != want):
			t.Errorf("%s after %s: %v, want a refusal for %d s", client, after, err, want)
		}
	}
	for range 3 {
		take(a, 0, 0)
	}
	take(a, 0, 1)
	take(a, 499*time.Millisecond, 1) // a refusal costs no token,
	take(a, 500*time.Millisecond, 0) // so the next request comes in time
	take(a, 501*time.Millisecond, 1)
	take(b, 501*time.Millisecond, 0) // others have their own bucket
	take(a, time.Hour, 0)

	slow := newTestRate(1, 1)
	slow.limit = 0.1
	q = slow
	take(a, 0, 0)
	take(a, time.Second, 9)
}

// TestRatedClients: what counts as one client.
func TestRatedClients(t *testing.T) {
	q := newTestRate(1, 1)
	for _, test := range []struct {
		a, b string
		same bool
	}{
		{"192.0.2.1", "192.0.2.1", true},
		{"192.0.2.1", "192.0.2.2", false},
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"2001:db8::1", "2001:db8::ffff:ffff:ffff:ffff", true},
		{"2001:db8::1", "2001:db8:0:1::1", false},
		{"fe80::1%eth0", "fe80::1%eth1", true},
	} {
		if same := q.bucket(netip.MustParseAddr(test.a)) == q.bucket(netip.MustParseAddr(test.b)); same != test.same {
			t.Errorf("%s and %s: same is %v", test.a, test.b, same)
		}
	}
	if q.bucket(netip.Addr{}) == nil {
		t.Error("a client without an address has no bucket")
	}
	for i := range 2 * maxRatedClients {
		q.bucket(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}))
	}
	if n := q.clients.Len(); n != maxRatedClients {
		t.Errorf("%d clients are remembered", n)
	}
	if newTestRate(0, 5) != nil {
		t.Error("no rate is a bound")
	}
	if burst := newTestRate(7, 0).burst; burst != 70 {
		t.Errorf("burst %d", burst)
	}
}

// TestRateIsExact: concurrent requests do not get more than the limit.
func TestRateIsExact(t *testing.T) {
	q := newTestRate(1, 100)
	now := time.Unix(1000, 0)
	var group sync.WaitGroup
	granted := make(chan bool, 1000)
	for range 10 {
		group.Go(func() {
			for range 100 {
				granted <- q.Take(netip.MustParseAddr("192.0.2.1"), now) == nil
			}
		})
	}
	group.Wait()
	close(granted)
	count := 0
	for ok := range granted {
		if ok {
			count++
		}
	}
	if count != 100 {
		t.Errorf("%d of 100 tokens were given out", count)
	}
}

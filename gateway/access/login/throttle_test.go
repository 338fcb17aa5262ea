package login

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// TestThrottle: one address fails with many names, and memory stays bounded.
func TestThrottle(t *testing.T) {
	start := time.Now()
	at := func(after time.Duration) func() time.Time { return func() time.Time { return start.Add(after) } }
	th := newThrottle(testMetrics())
	here, there := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	try := func(client netip.Addr, name string, after time.Duration, failed bool) error {
		leave, err := th.enter(client, name, at(after))
		if err == nil {
			leave(failed)
		}
		return err
	}
	for i := range addressFailuresPerMinute {
		if err := try(here, string(rune('a'+i)), 0, true); err != nil {
			t.Fatalf("failure %d: %v", i, err)
		}
	}
	if err := try(here, "new", 0, false); !errors.Is(err, ErrThrottled) {
		t.Errorf("the address: %v", err)
	}
	if err := try(there, "new", 0, false); err != nil {
		t.Errorf("another address: %v", err)
	}
	if err := try(here, "new", time.Minute, false); err != nil {
		t.Errorf("later: %v", err)
	}
	for range FailuresPerMinute {
		if err := try(there, "alice", 0, true); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"alice", "Alice", "ALICE "} {
		if err := try(there, name, 0, false); !errors.Is(err, ErrThrottled) {
			t.Errorf("%q: %v", name, err)
		}
	}
	th.succeeded(there, "alice")
	if err := try(there, "alice", 0, false); err != nil {
		t.Errorf("after the right password: %v", err)
	}
	if n := len(th.trying); n != 0 {
		t.Errorf("%d checks go on", n)
	}
	th.failures.Resize(10)
	for i := range 100 {
		if err := try(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), strings.Repeat("x", 1<<20), 0, true); err != nil {
			t.Error(err)
		}
	}
	if n := th.failures.Len(); n > 10 {
		t.Errorf("%d are remembered", n)
	}
	for _, key := range th.failures.Keys() {
		if len(key.name) > 2*MaxNameBytes {
			t.Errorf("a name of %d bytes is remembered", len(key.name))
		}
	}
}

func TestFailuresOfOthersAtOneAddress(t *testing.T) {
	now := time.Now()
	th := newThrottle(testMetrics())
	office := netip.MustParseAddr("192.0.2.1")
	mayTry := func(name string, fails bool) bool {
		leave, err := th.enter(office, name, func() time.Time { return now })
		if err == nil {
			leave(fails)
		}
		return err == nil
	}
	for i := range 2000 {
		mayTry(fmt.Sprint("job", i%40), true)
	}
	if mayTry("job0", true) || !mayTry("lea", true) || !mayTry("lea", false) {
		t.Fatal("jobs with wrong passwords must be throttled, and not somebody who mistypes once")
	}
	th.succeeded(office, "lea")
	guesses := 0
	for i := range 2000 {
		if mayTry(fmt.Sprint("guess", i), true) {
			guesses++
		}
	}
	if guesses >= addressFailuresPerMinute/2 {
		t.Errorf("%d further guesses were checked", guesses)
	}
	if th.partyOf(office, "lea") == th.partyOf(office, "job0") || !mayTry("lea", true) || !mayTry("Lea", true) || !mayTry("LEA", true) || mayTry("lea", true) {
		t.Error("who has logged in from here must have a share, and three tries, of their own")
	}
}

package login

import (
	"fmt"
	"math"
	"net/netip"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Limits on failed logins. Accounts are never locked for everybody: that would let strangers lock others out.
const (
	// FailuresPerMinute is per name and address.
	FailuresPerMinute = 10
	// addressFailuresPerMinute is per address, over all names. A whole company may share one: a single program with a
	// wrong password uses up a tenth of it.
	addressFailuresPerMinute = 100
	// yieldPerFailure is how many of an address's tries a name leaves to other names for each failure since its last login, up to half.
	yieldPerFailure = 5
	// familiarTries is how many tries a name has after each login from an address, whatever others there have used up.
	familiarTries = 3
	// maxThrottled is how many names and addresses are remembered, most recent failures first, in about 16 MB.
	maxThrottled = 1 << 16
)

// throttle slows down password guessing. It covers only checks that cost something: recently verified credentials pass,
// whatever others at the same address do. So do the first tries of a name that has logged in from there.
type throttle struct {
	metrics limit.Metrics

	mu       sync.Mutex // guards what follows
	failures *lru.Cache[throttleKey, *tries]
	// trying is the number of running checks. Each counts as failed while it runs: otherwise every open connection
	// could try a password before the first one fails.
	trying map[throttleKey]int
}

// tries are those that a key has left.
type tries struct {
	*rate.Limiter
	// failed counts the failures since the last login, and own is how many of them need no tries of the address.
	failed, own int
}

func newTries(perMinute int) *tries {
	return &tries{Limiter: rate.NewLimiter(rate.Limit(perMinute)/60, perMinute)}
}

// throttleKey is an address with a name, or an address alone.
type throttleKey struct {
	client netip.Prefix
	name   string
}

func newThrottle(m limit.Metrics) *throttle {
	failures := bounded.Cache[throttleKey, *tries](maxThrottled)
	return &throttle{failures: failures, trying: make(map[throttleKey]int), metrics: m}
}

// enter starts a check. After too many recent failures it fails with ErrThrottled and says how long to wait. The caller
// must call leave once, and tell whether the login has failed.
func (t *throttle) enter(client netip.Addr, name string, now func() time.Time) (leave func(failed bool), err error) {
	keys := throttleKeys(client, name)
	t.mu.Lock()
	defer t.mu.Unlock()
	ofName, known := t.failures.Get(keys[0])
	seconds := t.secondsUntil(keys[0], FailuresPerMinute, 1, now())
	if !known || ofName.failed+t.trying[keys[0]] >= ofName.own {
		needed := 1
		if known {
			needed += min(ofName.failed*yieldPerFailure, addressFailuresPerMinute/2)
		}
		seconds = max(seconds, t.secondsUntil(keys[1], addressFailuresPerMinute, needed, now()))
	}
	if seconds > 0 {
		t.metrics.Refused.Inc()
		return nil, refusal.For(ErrThrottled, seconds, fmt.Sprintf("too many failed logins: try again in %d s; the limit is fixed at %d a minute "+
			"for a name, and %d for an address", seconds, FailuresPerMinute, addressFailuresPerMinute))
	}
	for _, key := range keys {
		t.trying[key]++
	}
	return func(failed bool) { t.leave(keys, failed, now()) }, nil
}

// secondsUntil returns how long it takes until a key has so many tries left; 0 if it has.
func (t *throttle) secondsUntil(key throttleKey, perMinute, needed int, now time.Time) int {
	left := float64(perMinute)
	if bucket, found := t.failures.Get(key); found {
		left = bucket.TokensAt(now)
	}
	missing := max(0, float64(needed+t.trying[key])-left)
	return int(math.Ceil(missing * 60 / float64(perMinute)))
}

// partyOf returns whose share the check of a password counts for. Anybody can claim a name, so that is the address, unless the
// name has logged in from there.
func (t *throttle) partyOf(client netip.Addr, name string) share.Party {
	key := throttleKeys(client, name)[0]
	t.mu.Lock()
	defer t.mu.Unlock()
	if ofName, known := t.failures.Get(key); known && ofName.failed < ofName.own {
		return share.Party{Name: key.name}
	}
	return share.Party{Name: "address " + key.client.Addr().String()}
}

// leave ends a check. A failed one takes a token from the buckets of name and address.
func (t *throttle) leave(keys [2]throttleKey, failed bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, key := range keys {
		if t.trying[key]--; t.trying[key] == 0 {
			delete(t.trying, key)
		}
		if !failed {
			continue
		}
		bucket, found := t.failures.Get(key)
		if !found {
			bucket = newTries(throttleRates[i])
			t.failures.Add(key, bucket)
		}
		bucket.AllowN(now, 1)
		bucket.failed++
	}
}

// succeeded forgets the name's failures: whoever knows the password had mistyped it. The address's failures stay, since
// others may have caused them.
func (t *throttle) succeeded(client netip.Addr, name string) {
	keys := throttleKeys(client, name)
	t.mu.Lock()
	defer t.mu.Unlock()
	fresh := newTries(FailuresPerMinute)
	fresh.own = familiarTries
	t.failures.Add(keys[0], fresh)
}

// throttleRates are the failures per minute for the keys that throttleKeys returns.
var throttleRates = [2]int{FailuresPerMinute, addressFailuresPerMinute}

func throttleKeys(client netip.Addr, name string) [2]throttleKey {
	// Changing the case of a name gives no further tries.
	name, _ = policy.FoldName(name)
	// Bounded, so that nobody can fill the memory.
	name = name[:min(len(name), MaxNameBytes)]
	prefix := limit.Prefix(client)
	return [2]throttleKey{{prefix, "name " + name}, {client: prefix}}
}

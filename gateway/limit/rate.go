package limit

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

const (
	// maxRatedClients is how many clients are remembered, in about 16 MB. A forgotten one starts with a full bucket.
	maxRatedClients = 1 << 16
	// ipv6ClientBits is the prefix length that identifies an IPv6 client: whoever has one address has at least its /64.
	ipv6ClientBits = 64
	// burstSeconds is the default burst, in seconds' worth of requests: a pull is a burst by nature.
	burstSeconds = 10
)

// ErrTooFast refuses a client that exceeds its request rate.
var ErrTooFast = errors.New("too many requests")

// Rate is a token bucket for each client address.
type Rate struct {
	limit   rate.Limit
	burst   int
	clients *lru.Cache[netip.Prefix, *rate.Limiter]
	metrics Metrics
}

// NewRate returns a limit of requests per second and client; nil, which limits nothing, if perSecond is 0.
func NewRate(perSecond, burst int, m Metrics) *Rate {
	if perSecond <= 0 {
		return nil
	}
	clients := bounded.Cache[netip.Prefix, *rate.Limiter](maxRatedClients)
	if burst <= 0 {
		burst = burstSeconds * perSecond
	}
	return &Rate{limit: rate.Limit(perSecond), burst: burst, clients: clients, metrics: m}
}

// Take takes a token from the client's bucket. If it is empty, it fails with ErrTooFast and says how long to wait.
func (q *Rate) Take(client netip.Addr, now time.Time) error {
	bucket := q.bucket(client)
	if bucket.AllowN(now, 1) {
		return nil
	}
	q.metrics.Refused.Inc()
	seconds := math.Ceil((1 - bucket.TokensAt(now)) / float64(q.limit))
	return refusal.For(ErrTooFast, max(1, int(seconds)), fmt.Sprintf("more than %v requests per second: wait %.0f s", float64(q.limit), max(1, seconds)))
}

func (q *Rate) bucket(client netip.Addr) *rate.Limiter {
	key := Prefix(client)
	if bucket, found := q.clients.Get(key); found {
		return bucket
	}
	bucket := rate.NewLimiter(q.limit, q.burst)
	if before, found, _ := q.clients.PeekOrAdd(key, bucket); found {
		return before // a concurrent request was faster
	}
	return bucket
}

// Prefix returns the addresses that count as one client.
func Prefix(client netip.Addr) netip.Prefix {
	client = client.Unmap().WithZone("")
	bits := client.BitLen()
	if client.Is6() {
		bits = ipv6ClientBits
	}
	return netip.PrefixFrom(client, bits).Masked()
}

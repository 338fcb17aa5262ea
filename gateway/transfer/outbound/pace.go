package outbound

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// A 429 in the background doubles the gap between such requests, within these bounds. Each request takes a gapDecay-th off it.
	minGap, maxGap = 100 * time.Millisecond, time.Minute
	gapDecay       = 64
	// clientsFirst is how long nothing is sent in the background after a client's request has got 429.
	clientsFirst = 10 * time.Second
	// clientPatience bounds the pauses between the tries of a client's request.
	clientPatience = 5 * time.Second
)

type backgroundKey struct{}

// InBackground marks work for which no client waits. Its requests keep the registry's pace.
func InBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

// IsBackground reports whether ctx is from InBackground.
func IsBackground(ctx context.Context) bool { return ctx.Value(backgroundKey{}) != nil }

// Paces has a node's pace for each registry, and its quotas. The zero value is ready for use.
type Paces struct{ byHost, quotas sync.Map }

// pace spaces the requests in the background. It holds up none until the registry has answered with 429.
type pace struct {
	mu   sync.Mutex
	gap  time.Duration
	next time.Time
	// turnTaken says that a request has been sent since the gap last grew.
	turnTaken bool
}

// AwaitTurn returns when work in the background may send a request, and at once for other work.
func (c *Client) AwaitTurn(ctx context.Context) error {
	for IsBackground(ctx) {
		wait := c.transport.pace.takeTurn()
		if wait <= 0 {
			break
		}
		if err := loop.Sleep(ctx, wait); err != nil {
			return err
		}
	}
	return nil
}

// GiveWay pauses the requests in the background, since the registry has refused a client's.
func (c *Client) GiveWay() { c.transport.pace.pause(clientsFirst, false) }

// takeTurn takes the next turn, or returns the time until it comes.
func (p *pace) takeTurn() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := time.Until(p.next)
	if wait <= 0 {
		p.next = time.Now().Add(p.gap)
		p.gap -= p.gap / gapDecay
		p.turnTaken = true
	}
	return wait
}

// pause puts the next turn off after a 429. With widens, the gap grows too, but only once for requests that were under way together.
func (p *pace) pause(length time.Duration, widens bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if widens && p.turnTaken {
		p.gap = min(max(2*p.gap, minGap), maxGap)
		p.turnTaken = false
	}
	if end := time.Now().Add(max(length, p.gap)); end.After(p.next) {
		p.next = end
	}
}

// patient repeats a client's request after a 429 that is soon over, as when a request in the background has taken its turn.
// It repeats a HEAD only once, since the cache may have an answer for that client.
type patient struct{ *transport }

func (t patient) RoundTrip(r *http.Request) (*http.Response, error) {
	for waited := time.Duration(0); ; {
		response, err := t.transport.RoundTrip(r)
		if err != nil || response.StatusCode != http.StatusTooManyRequests || IsBackground(r.Context()) {
			return response, err
		}
		pause := max(RetryAfter(response.Header, time.Now()), time.Second)
		if waited+pause > clientPatience || waited > 0 && r.Method == http.MethodHead || r.Body != nil {
			if !strings.Contains(r.URL.Path, "/blobs/") { // The background may have begun the transfer of a blob.
				t.beginPause(response)
			}
			return response, nil
		}
		response.Body.Close()
		waited += pause
		if err := loop.Sleep(r.Context(), pause); err != nil {
			return nil, err
		}
	}
}

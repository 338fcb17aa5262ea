package outbound

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
)

// The pause between two looks at a quota that is half used has these bounds.
const minQuotaPause, maxQuotaPause = time.Second, 10 * time.Minute

// quota keeps half of the pulls that a registry announces for the clients of its cache. A pull is the GET of a manifest.
// Registries count for each login, so a node has one quota for each host and user.
type quota struct {
	// hasClients says that clients pull through a cache with that login.
	hasClients atomic.Bool

	mu        sync.Mutex
	announced Limits
	// booked counts the pulls in the background that the registry has not answered yet.
	booked int64
	// nextLook is when the background next asks what is left. Until then it waits, if that is in the future.
	nextLook time.Time
}

func (q *quota) note(announced Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.announced = announced
}

// book takes a pull from the background's half. If that is used up, it returns how long to wait, and whether to look first.
func (q *quota) book() (wait time.Duration, isToLook bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	known, window := q.announced, cmp.Or(q.announced.Window, time.Hour)
	spare := known.Remaining - known.Limit/2
	switch {
	case known.Limit == 0, time.Since(known.Seen) > window, spare > q.booked:
		q.booked++
		q.nextLook = time.Time{}
		return 0, false
	case spare > 0: // The answers that are under way will tell.
		return minPause, false
	case time.Now().Before(q.nextLook):
		return time.Until(q.nextLook), false
	}
	isToLook = !q.nextLook.IsZero()
	wait = min(max(2*(window/time.Duration(known.Limit)), minQuotaPause), maxQuotaPause) // Some registries count the looks.
	q.nextLook = time.Now().Add(wait)
	return wait, isToLook
}

func (q *quota) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.booked--
}

func (q *quota) waitsUntil() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.nextLook
}

// bookPull returns when work in the background may pull a manifest, and at once for other work. The caller calls release once the
// registry has answered. While it waits, it asks with HEAD what is left, which Docker Hub does not count.
func (c *Client) bookPull(ctx context.Context, repository, reference string) (release func(), err error) {
	shared := c.transport.quota
	if !IsBackground(ctx) || !shared.hasClients.Load() {
		return func() {}, nil
	}
	for {
		wait, isToLook := shared.book()
		switch {
		case wait == 0:
			return shared.release, nil
		case isToLook:
			c.look(ctx, repository, reference)
		default:
			if err := loop.Sleep(ctx, min(wait, minQuotaPause)); err != nil { // Another request may bring news.
				return nil, err
			}
		}
	}
}

// look has the registry announce its quota. After a failure, the next look tries again.
func (c *Client) look(ctx context.Context, repository, reference string) {
	head, err := http.NewRequestWithContext(ctx, http.MethodHead, c.URL()+"/v2/"+repository+"/manifests/"+reference, nil)
	if err != nil {
		return
	}
	head.Header.Set("Accept", "*/*")
	if response, err := c.send(head); err == nil {
		response.Body.Close()
	}
}

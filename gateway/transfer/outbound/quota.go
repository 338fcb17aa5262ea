package outbound

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// The pause between two looks at a quota that is half used has these bounds.
	minQuotaPause, maxQuotaPause = time.Second, 10 * time.Minute
	// maxQuotaWait is how long a pull waits in all, which is twice the window of Docker Hub.
	maxQuotaWait = 12 * time.Hour
)

var errQuotaInUse = errors.New("clients keep using more than half of that registry's rate limit: give this work another login, or raise the limit")

// quota keeps half of the pulls that a registry announces for the clients of its cache. A pull is the GET of a manifest.
// Registries count for each login, so a node has one quota for each host and user.
type quota struct {
	// hasClients says that clients pull through a cache with that login.
	hasClients atomic.Bool

	// notes counts the announcements that were taken.
	notes atomic.Uint64

	mu        sync.Mutex
	announced Limits
	// booked counts the pulls in the background that the registry has not answered yet.
	booked int64
	// nextLook is when the background next asks what is left. Until then it waits, if that is in the future.
	nextLook time.Time
}

// note takes the announcement in the answer to a request that was sent after so many notes. Answers overtake each other, so one
// whose request is older than the last note may have the older count, and can only lower what is left.
func (q *quota) note(announced Limits, sentAfter uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if sentAfter == q.notes.Load() || announced.Remaining < q.announced.Remaining {
		q.announced = announced
		q.notes.Add(1)
	}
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
	for began := time.Now(); time.Since(began) < maxQuotaWait; {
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
	return nil, errQuotaInUse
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

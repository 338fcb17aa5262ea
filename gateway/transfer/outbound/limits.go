package outbound

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// MaxRetryAfter bounds the pause that another server can ask for.
const MaxRetryAfter = time.Hour

// Limits is what a registry has last said about its rate limit.
type Limits struct {
	// Of Limit pulls in each Window, Remaining were left at Seen. Seen is zero if the registry names no limit.
	Limit, Remaining int64
	Window           time.Duration
	Seen             time.Time
	// Refused is the time of the last 429, and Pause what it has asked for. At an upstream, only those count that a client was told of.
	Refused time.Time
	Pause   time.Duration
}

// Limits returns what the registry has last said about its rate limit.
func (c *Client) Limits() Limits {
	c.transport.mu.Lock()
	defer c.transport.mu.Unlock()
	return c.transport.limits
}

// PausedUntil returns the end of the pause that the Client keeps after a 429, or that the background keeps for the sake of a cache's
// clients; the zero time if there is none.
func (c *Client) PausedUntil() time.Time {
	limits := c.Limits()
	if end := limits.Refused.Add(limits.Pause); c.transport.waits && time.Now().Before(end) {
		return end
	}
	if end := c.transport.quota.waitsUntil(); time.Now().Before(end) {
		return end
	}
	return time.Time{}
}

// pauseLeft returns what is left of the pause that the last 429 has asked for.
func (t *transport) pauseLeft() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Until(t.limits.Refused.Add(t.limits.Pause))
}

// noteLimits records what an answer says about the rate limit.
func (t *transport) noteLimits(response *http.Response, sentAfter uint64) {
	if remaining, _, ok := parseRate(response.Header.Get("Ratelimit-Remaining")); ok {
		limit, window, _ := parseRate(response.Header.Get("Ratelimit-Limit"))
		t.mu.Lock()
		t.limits.Limit, t.limits.Window, t.limits.Remaining, t.limits.Seen = limit, window, remaining, time.Now()
		t.quota.note(t.limits, sentAfter)
		t.mu.Unlock()
	}
	if response.StatusCode != http.StatusTooManyRequests {
		return
	}
	t.pace.pause(RetryAfter(response.Header, time.Now()), IsBackground(response.Request.Context()))
	if t.role != Upstream { // There, only the last try of a client's request begins a pause.
		t.beginPause(response)
	}
}

// beginPause records a 429, and tells onPause unless a pause is being kept already.
func (t *transport) beginPause(response *http.Response) {
	now := time.Now()
	pause := RetryAfter(response.Header, now)
	t.mu.Lock()
	pausing := now.Before(t.limits.Refused.Add(t.limits.Pause))
	t.limits.Refused, t.limits.Pause = now, pause
	t.mu.Unlock()
	if pause > 0 && !pausing && t.onPause != nil {
		t.onPause(pause)
	}
}

// parseRate reads "100;w=21600". The window may be missing. Some limiters count below zero, which is read as 0.
func parseRate(text string) (count int64, window time.Duration, ok bool) {
	number, rest, _ := strings.Cut(text, ";w=")
	count, err := strconv.ParseInt(number, 10, 64)
	seconds, _ := strconv.ParseUint(rest, 10, 32)
	return max(count, 0), time.Duration(seconds) * time.Second, err == nil
}

// RetryAfter reads Retry-After, in seconds or as a date; 0 for none.
func RetryAfter(header http.Header, now time.Time) (wait time.Duration) {
	text := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(text); err == nil {
		wait = at.Sub(now)
	}
	return max(0, min(wait, MaxRetryAfter))
}

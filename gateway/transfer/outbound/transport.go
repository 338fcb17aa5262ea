package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"

	"oras.land/oras-go/v2/registry/remote/retry"

	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// ErrStalled means that the registry was silent for Config.Stall.
var ErrStalled = errors.New("no answer")

// writePatience times Config.Stall is allowed for a write: registries hash or move a whole blob before they answer.
const writePatience = 10

// transport sends single requests: each redirect, retry and request for a token comes by.
type transport struct {
	next  *http.Transport
	guard *Guard
	stall time.Duration
	role  Role
	pace  *pace
	quota *quota
	// waits says that no request is sent during the pause that a 429 has asked for.
	waits      bool
	onPause    func(time.Duration)
	onResponse func(*http.Response)

	mu     sync.Mutex
	limits Limits
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := t.admit(r); err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	patience := t.stall
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		patience *= writePatience
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	watchdog := flow.NewWatchdog(nil, func() { cancel(fmt.Errorf("%w for %s", ErrStalled, patience)) })
	watchdog.Arm(patience)
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = sentBody{r.Body, watchdog, patience}
	}
	sentAfter := t.quota.notes.Load()
	response, err := t.next.RoundTrip(r)
	watchdog.Disarm()
	if err != nil {
		cancel(nil)
		return nil, err
	}
	t.noteLimits(response, sentAfter)
	if t.onResponse != nil {
		t.onResponse(response)
	}
	response.Body = receivedBody{watchdog.WatchReads(response.Body, patience), cancel}
	return response, nil
}

// pin has all connections to a registry go straight to one address.
func (t *transport) pin(registry *url.URL, address netip.Addr) {
	proxy, connect := t.next.Proxy, t.next.DialContext
	t.next.Proxy = func(r *http.Request) (*url.URL, error) {
		if sameOrigin(r.URL, registry) {
			return nil, nil
		}
		return proxy(r)
	}
	t.next.DialContext = func(ctx context.Context, network, to string) (net.Conn, error) {
		if _, port, err := net.SplitHostPort(to); err == nil && strings.EqualFold(to, HostPort(registry)) {
			to = net.JoinHostPort(address.String(), port)
		}
		return connect(ctx, network, to)
	}
}

// admit returns when a request may be sent, or why it may not.
func (t *transport) admit(r *http.Request) error {
	if t.guard != nil {
		if err := t.guard.CheckRequest(r, t.next.Proxy); err != nil {
			return err
		}
	}
	for t.waits && t.pauseLeft() > 0 {
		if err := loop.Sleep(r.Context(), t.pauseLeft()); err != nil {
			return err
		}
	}
	return nil
}

// sentBody lets the watchdog run only while it is the registry's turn.
type sentBody struct {
	io.ReadCloser
	watchdog *flow.Watchdog
	patience time.Duration
}

func (b sentBody) Read(p []byte) (int, error) {
	b.watchdog.Disarm()
	defer b.watchdog.Arm(b.patience)
	return b.ReadCloser.Read(p)
}

type receivedBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (b receivedBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}

func retryable(response *http.Response, err error) (bool, error) {
	if errors.Is(err, ErrStalled) || errors.Is(err, io.EOF) {
		return true, nil
	}
	return retry.DefaultPredicate(response, err)
}

package edge

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// How long each attempt waits for the cluster to begin its answer. Together that is less than the 30 s after which containerd gives up.
var (
	usualWaits = []time.Duration{5 * time.Second, 5 * time.Second, 15 * time.Second}
	// fallbackWaits are for a request that the edge could answer offline, and cutOffWaits for the others once it has lost touch.
	fallbackWaits = []time.Duration{4 * time.Second, 2 * time.Second, 2 * time.Second}
	cutOffWaits   = []time.Duration{2 * time.Second}
)

// stallTimeout is how long the cluster may be silent within an answer.
const stallTimeout = time.Minute

// versionHeader is in every answer of a node or an edge.
const versionHeader = "Docker-Distribution-Api-Version"

var errSilent = errors.New("it was silent for too long")

// Only these headers pass an edge, so that a client can neither speak as the edge nor see its grants.
var (
	requestHeaders = []string{"Accept", "Authorization", "If-None-Match", "If-Range", "Range", "User-Agent", "X-Request-Id"}
	answerHeaders  = []string{
		"Accept-Ranges", "Content-Length", "Content-Range", "Content-Type", "Docker-Content-Digest", "Etag",
		"Oci-Filters-Applied", "Retry-After", "Warning", "Www-Authenticate", "X-Request-Id",
	}
)

func copyHeaders(to, from http.Header, names ...string) {
	for _, name := range names {
		if values := from[name]; values != nil {
			to[name] = values
		}
	}
}

// isOutage includes the refusals that no node has made, such as the 404 of an ingress that has lost its route.
func isOutage(answer *http.Response) bool {
	return answer.StatusCode >= http.StatusBadGateway || answer.StatusCode >= http.StatusBadRequest && answer.Header.Get(versionHeader) == ""
}

// askCluster passes the client's request on. It tries again where another node may do better.
func (x *pull) askCluster(waits []time.Duration) (answer *http.Response, err error) {
	for _, wait := range waits {
		if answer != nil {
			answer.Body.Close()
		}
		if answer, err = x.askOnce(wait); err == nil && !isOutage(answer) || x.r.Context().Err() != nil {
			break
		}
	}
	return answer, err
}

func (x *pull) askOnce(wait time.Duration) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(x.r.Context()) // It ends with the request at the latest.
	watchdog := flow.NewWatchdog(nil, func() { cancel(errSilent) })
	watchdog.Arm(wait)
	defer watchdog.Disarm()
	target := url.URL{Path: x.r.URL.Path, RawQuery: x.r.URL.Query().Encode()}
	request, err := x.client.NewRequest(ctx, x.r.Method, target.RequestURI(), nil)
	if err != nil {
		return nil, err
	}
	copyHeaders(request.Header, x.r.Header, requestHeaders...)
	answer, err := x.client.Do(request)
	if err != nil {
		return nil, err
	}
	answer.Body = watchdog.WatchReads(answer.Body, stallTimeout)
	return answer, nil
}

// relay passes the cluster's answer on.
func (x *pull) relay(answer *http.Response, body io.Reader) error {
	copyHeaders(x.w.Header(), answer.Header, answerHeaders...)
	if _, next, found := strings.Cut(answer.Header.Get("Link"), "/v2/"); found { // The registry may have a prefix, but the edge has none.
		x.w.Header().Set("Link", "</v2/"+next)
	}
	return x.reply(answer.StatusCode, body)
}

package edge

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// writeTimeout is how long a client may take to receive one write.
const writeTimeout = time.Minute

// The results of requests, for the metrics.
const (
	resultServed  = "served"
	resultOffline = "offline"
	resultRefused = "refused"
	resultFailed  = "failed"
)

// pullPath matches all that an edge answers. Its groups are the repository, the kind of thing, and its reference.
var pullPath = regexp.MustCompile(`^/v2(?:/|/_catalog|/(.+)/(manifests|blobs|referrers|tags)/(\w[\w.:+=-]*))?$`)

// pull is one request of a client.
type pull struct {
	*session
	w http.ResponseWriter
	r *http.Request
	// These are empty for /v2/ and the catalog.
	repository, kind, reference string
	// status is 0 until the answer has begun.
	status  int
	offline bool
}

var errClientGone = errors.New("the client has stopped reading")

// servePull answers a client. A failure is a refusal, after which it goes to its next host, or else breaks the answer that has begun.
func (p *process) servePull(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(versionHeader, "registry/2.0")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "private, no-cache, no-transform")
	x := &pull{session: p.session.Load(), w: w, r: r}
	var err error
	switch path := pullPath.FindStringSubmatch(r.URL.Path); {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		_, registry, _ := strings.Cut(p.cfg.Join[0], "://")
		w.Header().Set("Allow", "GET, HEAD")
		x.refuse(http.StatusMethodNotAllowed, "UNSUPPORTED", "this is an edge, which only serves pulls: push to "+registry)
	case path == nil || path[1] != "" && !reference.ValidRepository(path[1]):
		x.refuse(http.StatusNotFound, "UNSUPPORTED", "this is an edge, which only serves pulls by valid names below /v2/: the registry is at "+p.cfg.Join[0])
	case x.session == nil:
		err = errors.New("it has not enrolled yet")
	default:
		x.repository, x.kind, x.reference = path[1], path[2], path[3]
		err = x.serve()
	}
	result, begun := resultServed, x.status != 0
	switch {
	case err != nil && r.Context().Err() == nil && !errors.Is(err, errClientGone), x.status >= http.StatusInternalServerError:
		result = resultFailed
		p.cfg.Log.Warn().Err(err).Int("status", cmp.Or(x.status, http.StatusServiceUnavailable)).Str("path", r.URL.Path).Msg("the edge could not serve a request")
	case x.status >= http.StatusBadRequest:
		result = resultRefused
	case x.offline:
		result = resultOffline
	}
	p.metrics.requests.WithLabelValues(result).Inc()
	if err != nil && begun {
		panic(http.ErrAbortHandler) // Only a broken connection tells the client that the answer is incomplete.
	} else if err != nil {
		x.refuse(http.StatusServiceUnavailable, "UNAVAILABLE", fmt.Sprintf("edge %s can't serve this: %v: try %s", p.cfg.Name, err, p.cfg.Join[0]))
	}
}

// serve lets the cluster decide. Only if that does not answer, it goes by what it last knew.
func (x *pull) serve() error {
	if grant, found := x.recentGrant(); found {
		return x.sendBlob(grant)
	}
	fallback, waits := x.offlineAnswer(), usualWaits
	switch cutOff := x.cutOff.Load(); {
	case fallback != nil && cutOff:
		return x.serveOffline(fallback)
	case cutOff:
		waits = cutOffWaits
	case fallback != nil:
		waits = fallbackWaits
	}
	answer, err := x.askCluster(waits)
	if err != nil {
		if x.r.Context().Err() != nil {
			return err
		}
		if x.inDoubt.Store(true); fallback != nil {
			return x.serveOffline(fallback)
		}
		return fmt.Errorf("the cluster does not answer (%w), and %s", err, x.whyNotOffline())
	}
	defer answer.Body.Close()
	switch {
	case answer.Header.Get(headers.EdgeRefused) != "":
		return errors.New("the cluster no longer accepts this edge, whose log says why")
	case isOutage(answer) && fallback != nil:
		return x.serveOffline(fallback)
	case x.kind == "blobs" && answer.StatusCode == http.StatusNoContent:
		return x.sendGranted(answer)
	case x.kind == "manifests" && !isOutage(answer):
		x.logins.note(x.r, x.repository, answer.StatusCode)
		return x.relayManifest(answer)
	}
	return x.relay(answer, answer.Body)
}

func (x *pull) begin(status int) {
	x.status = status
	x.w.WriteHeader(status)
}

func (x *pull) refuse(status int, code, message string) {
	x.w.Header().Set("Content-Type", "application/json")
	x.begin(status)
	_ = json.NewEncoder(x).Encode(map[string]any{"errors": []map[string]string{{"code": code, "message": message}}}) // The client may have gone.
}

// Write sends a part of the body.
func (x *pull) Write(p []byte) (int, error) {
	_ = http.NewResponseController(x.w).SetWriteDeadline(time.Now().Add(writeTimeout)) // It fails only if the write does, too.
	n, err := x.w.Write(p)
	if x.kind == "blobs" && x.status < http.StatusMultipleChoices {
		x.metrics.served.Add(uint64(n))
	}
	if err != nil {
		return n, fmt.Errorf("%w: %w", errClientGone, err)
	}
	return n, nil
}

func (x *pull) reply(status int, body io.Reader) (err error) {
	if x.begin(status); x.r.Method != http.MethodHead {
		_, err = io.Copy(x, body)
	}
	return err
}

package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
)

// statusClientGone is the status in logs and metrics if the client disconnected before the response. It is never sent.
const statusClientGone = 499

// ServeHTTP implements http.Handler: it serves one request, turns its error into the response, and logs it.
func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	start := g.now()
	x := g.newExchange(w, r)
	header := x.w.Header()
	// docker and others recognize a registry by this header.
	header.Set("Docker-Distribution-Api-Version", "registry/2.0")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("X-Request-Id", x.id)
	if g.cfg.Server != "" {
		header.Set("Server", g.cfg.Server)
	}
	g.ownHeaders(header)
	if connection.MayHideMore(r) || connection.IsScarce(r) {
		header.Set("Connection", "close")
	}

	err := g.run(r.Context(), x)
	if inprocess.IsTrial(r) {
		x.who = login.Identity{} // Nobody has logged in, and neither the log nor the account may say so.
	}
	g.auth.NoteUse(&x.who)
	if bodyErr := x.body.failed(); bodyErr != nil && !x.w.started() {
		// The missing body is the cause, whatever else failed.
		err = bodyErr
	}
	status, cut := g.conclude(x, err)
	took := g.now().Sub(start)
	g.metrics.observe(x, status, err, took)
	g.audit(x, status, err)
	g.checkProxies(x, status)
	if x.upload == "" && x.operation == opUpload {
		x.upload = clipText(x.reference)
	}
	event := g.logLevel(x.operation, status, cut)
	if span := trace.SpanFromContext(r.Context()); span.IsRecording() {
		x.describeSpan(span, status, cut)
		event.Stringer("trace_id", span.SpanContext().TraceID())
	}
	if x.origin.Client.IsValid() { // A client at the operator's socket has no address.
		event.Stringer("client", x.origin.Client)
	}
	event.Str("request_id", x.id).Str("method", clipText(r.Method)).Str("path", x.loggedPath()).Int("status", status).
		Str("operation", x.operation.String()).Str("repository", clipText(x.repository)).Str("reference", clipText(x.reference)).Str("upload", x.upload).
		Uint64("received", x.body.received).Uint64("sent", x.w.written).Dur("took", took).
		Str("redirect", string(x.redirected)).Str("subject", x.who.Name()).Str("token", x.who.TokenID).
		Str("remote", r.RemoteAddr).Str("agent", clipText(r.UserAgent())).Err(clipError(err)).Msg("request")
	if cut {
		// The response is incomplete, and only a broken connection tells the client so.
		panic(http.ErrAbortHandler)
	}
}

// describeSpan tells a trace what the request was. Who asked, and the text of an error, stay in the log.
func (x *exchange) describeSpan(span trace.Span, status int, cut bool) {
	// A text that is not UTF-8 would make the export of its whole batch of spans fail.
	path := strings.ToValidUTF8(string(metadata.HideSecrets([]byte(x.loggedPath()))), "")
	span.SetName(clipText(x.methodLabel) + " " + x.operation.String())
	span.SetAttributes(
		attribute.String("http.request.method", clipText(x.methodLabel)), attribute.String("url.path", path),
		attribute.Int("http.response.status_code", status), attribute.String("atoll.request_id", string(metadata.HideSecrets([]byte(x.id)))),
		attribute.Int64("http.request.body.size", int64(x.body.received)), attribute.Int64("http.response.body.size", int64(x.w.written)),
	)
	if status >= http.StatusInternalServerError || cut {
		span.SetStatus(codes.Error, "")
	}
}

// loggedPath returns the path for the log.
func (x *exchange) loggedPath() string {
	if x.operation == opAPI {
		_, path, _ := strings.Cut(x.pattern, " ") // GET /api/v1/status
		return cmp.Or(path, api.Prefix)
	}
	return clipText(x.r.URL.Path)
}

// Limits on what one request can add to the log: names from outside, and errors, which may quote them and include a
// panic's stack.
const (
	maxLoggedName  = 512
	maxLoggedError = 8 << 10
)

// clipText shortens text from outside. The logger escapes what is not printable.
func clipText(text string) string {
	return brief.Text(text, maxLoggedName, "...")
}

// clipError shortens an error for the log.
func clipError(err error) error {
	if err == nil || len(err.Error()) <= maxLoggedError {
		return err
	}
	return errors.New(brief.Text(err.Error(), maxLoggedError, "..."))
}

// logLevel returns a warning if the cluster could not serve the request, an error if atoll itself is at fault.
func (g *gateway) logLevel(o operation, status int, cut bool) *zerolog.Event {
	switch {
	case o == opEdge && (status < http.StatusBadRequest || status == statusClientGone):
		return g.cfg.Logger.Debug() // Thousands of edges report all the time.
	case status == http.StatusInternalServerError:
		return g.cfg.Logger.Error()
	case status >= http.StatusInternalServerError || cut:
		return g.cfg.Logger.Warn()
	default:
		return g.cfg.Logger.Info()
	}
}

// run dispatches the request and recovers a panic of its handler.
func (g *gateway) run(ctx context.Context, x *exchange) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("%w: %v\n%s", refusal.ErrPanic, value, debug.Stack())
		}
	}()
	return g.dispatch(ctx, x)
}

// dispatch finds and calls the handler. Unknown endpoints are reported before unknown methods, and those before
// malformed names.
func (g *gateway) dispatch(ctx context.Context, x *exchange) error {
	if g.allowOrigin(x) {
		x.route, x.methodLabel = route{operation: opPreflight}, x.r.Method
		return x.reply(http.StatusNoContent)
	}
	if beside := g.besides(x.operation); beside != nil {
		return g.serveBeside(ctx, x, beside)
	}
	if err := g.awaitLeader(ctx, x); err != nil {
		return err
	}
	if x.operation == opEdge {
		return g.serveEdge(ctx, x)
	}
	handlers, found := g.handlers[x.operation]
	if !found {
		return g.serveUnknownPath(x)
	}
	handle, found := handlers[x.r.Method]
	if !found {
		methods := slices.Sorted(maps.Keys(handlers))
		x.w.Header().Set("Allow", strings.Join(methods, ", "))
		return refusal.ErrMethod
	}
	x.methodLabel = x.r.Method
	if err := g.checkRate(x); err != nil {
		return err
	}
	if err := x.check(x.r.Method); err != nil {
		return err
	}
	leave, err := g.enterClient(ctx, x)
	if err != nil {
		return err
	}
	defer leave()
	if err := g.identifyEdge(ctx, x); err != nil {
		return err
	}
	ctx, err = g.authorize(ctx, x)
	if err != nil {
		return err
	}
	if err := g.checkAudit(x); err != nil {
		return err
	}
	if !isReading(x.r.Method) {
		ctx = g.asAuthor(ctx, x)
	}
	return handle(g.withParty(ctx, x), x)
}

// awaitLeader fails while the node's state may lack any number of revocations. The root and the pages' files tell nothing of that state.
func (g *gateway) awaitLeader(ctx context.Context, x *exchange) error {
	isStatic := x.operation == opRoot || x.operation == opPages && strings.Contains(x.r.URL.Path, "/static/") && isReading(x.r.Method)
	if g.cfg.AwaitLeader == nil || isStatic || isInside(x.r) {
		return nil
	}
	return g.cfg.AwaitLeader(ctx)
}

// conclude finishes the response. It returns the status for the log, and whether the connection must be cut.
func (g *gateway) conclude(x *exchange, err error) (status int, cut bool) {
	failed := err != nil || !x.w.started()
	// A broken body also cancels the context, but its client is still there and gets a response.
	cancelled := x.r.Context().Err() != nil && x.body.failed() == nil
	if x.w.err != nil || failed && cancelled {
		return statusClientGone, failed
	}
	if x.w.started() {
		return x.w.status, failed // The status is sent, so only a cut connection can tell of a failure.
	}
	g.replyRefusal(x, err)
	if x.w.err != nil {
		return statusClientGone, false
	}
	return x.w.status, false
}

// replyRefusal sends the refusal at once, even if the client is still sending its body.
func (g *gateway) replyRefusal(x *exchange, err error) {
	if err == nil {
		err = errors.New("handler wrote no reply")
	}
	// A client of HTTP/1 that is still sending could lose the response if the connection were closed at once. HTTP/2
	// ends such a stream by itself.
	linger := !x.body.ended() && x.r.ProtoMajor == 1
	if linger {
		// The rest of the body makes the connection unusable. Announcing its end keeps net/http from reading the body
		// before it sends the response.
		x.w.Header().Set("Connection", "close")
	}
	if encodeErr := x.replyError(g.explainQuota(x, err)); encodeErr != nil {
		panic(encodeErr) // unreachable: the errors are made of strings
	}
	if !linger {
		return
	}
	if err := x.w.control.Flush(); err == nil {
		x.body.drain()
	}
}

// ownHeaders adds the operator's headers to a response.
func (g *gateway) ownHeaders(header http.Header) {
	for name, values := range g.cfg.Headers {
		header[name] = slices.Clone(values)
	}
}

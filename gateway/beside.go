package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/metadata"
)

// Beside the registry's protocol the port has an API in JSON and pages for people. They share its login, limits and logs, and
// answer for themselves.

// Pages are the web UI.
type Pages interface {
	http.Handler
	// ServeNoQuorum tells people in a page that there is no quorum, where programs get JSON.
	ServeNoQuorum(w http.ResponseWriter, r *http.Request)
}

// besides returns what answers all paths of an operation; nil if the table of handlers does.
func (g *gateway) besides(o operation) http.Handler {
	switch o {
	case opAPI:
		return g.cfg.API
	case opPages:
		return g.cfg.Pages
	default:
		return nil
	}
}

func (g *gateway) serveBeside(ctx context.Context, x *exchange, handler http.Handler) error {
	x.methodLabel = x.r.Method
	if err := g.checkRate(x); err != nil {
		return refuseBeside(x, err)
	}
	if elements, ok := harborPath(x.r.URL.EscapedPath()); ok {
		return x.refuseHarborCall(elements)
	}
	if !api.IsNested(ctx) && !follows(x) { // else the page that asks has its client's turn, or the feed has places of its own
		leave, err := g.enterClient(ctx, x)
		if err != nil {
			return refuseBeside(x, err)
		}
		defer leave()
	}
	if x.operation == opAPI && !isOperator(x.r) {
		// Browsers send cookies, certificates and passwords along whoever has made the page.
		if err := g.origins.Check(g.clientOf(x).AsSent(x.r)); err != nil {
			return refuseBeside(x, &api.Error{Status: http.StatusForbidden, Code: "cross_origin", Message: "a page of another site has asked for this: use the registry's own web UI"})
		}
	}
	err := g.awaitLeader(ctx, x)
	if err == nil {
		ctx, err = g.identify(ctx, x)
	}
	if x.operation == opPages && errors.Is(err, metadata.ErrUnavailable) {
		g.cfg.Pages.ServeNoQuorum(x.w, x.r)
		return nil
	}
	if err != nil {
		return refuseBeside(x, err)
	}
	if !isReading(x.r.Method) {
		ctx = g.asAuthor(ctx, x)
	}
	ctx = api.WithRenewal(ctx, func(ctx context.Context) (login.Identity, error) {
		try := x.login // what the log says of the login stays
		return g.whoAsks(ctx, x.r, &try)
	})
	r := x.r.WithContext(api.WithCaller(g.withParty(ctx, x), x.who, g.clientOf(x)))
	r.Body = io.NopCloser(x.body)
	handler.ServeHTTP(x.w, r)
	x.pattern = r.Pattern
	return nil
}

// follows reports whether a request asks for a feed without an end.
func follows(x *exchange) bool {
	follow, err := strconv.ParseBool(x.query.Get("follow"))
	return err == nil && follow && x.r.URL.Path == api.Prefix+"/events"
}

func (g *gateway) clientOf(x *exchange) api.Client {
	client := api.Client{Address: x.origin.Client.String(), Secure: x.origin.Scheme == "https", Host: x.origin.Host, Asked: x.origin.Host, Prefix: x.origin.Prefix}
	client.UserAgent = x.r.UserAgent()
	if public := g.cfg.PublicURL; public != nil {
		client.Public, client.Host = public.String(), public.Host
	}
	return client
}

// identify finds out who asks, once this node knows of all accounts and sessions. Callers without credentials are anonymous; the
// handler decides what they may do.
func (g *gateway) identify(ctx context.Context, x *exchange) (context.Context, error) {
	x.who = login.Identity{Method: login.MethodNone}
	if isReading(x.r.Method) {
		ctx = metadata.WithBarrier(ctx) // A page asks several questions.
	}
	if g.auth != nil && !isOperator(x.r) {
		var err error
		if ctx, err = g.catchUp(ctx, x); err != nil {
			return ctx, err
		}
	}
	who, err := g.whoAsks(ctx, x.r, &x.login)
	if err == nil {
		x.who = who
	}
	return ctx, err
}

// whoAsks tells by credentials or by the cookie of a session. Who has none is nobody.
func (g *gateway) whoAsks(ctx context.Context, r *http.Request, try *login.Attempt) (login.Identity, error) {
	nobody := login.Identity{Method: login.MethodNone}
	switch {
	case isOperator(r):
		return operator, nil
	case g.auth == nil:
		return nobody, nil
	}
	if secret := login.SessionOf(r); secret != "" && try.Authorization == "" {
		who, err := g.auth.Authenticate(ctx, &login.Attempt{Authorization: "Bearer " + secret, Client: try.Client, Stale: try.Stale, Unattended: try.Unattended})
		if errors.Is(err, login.ErrUnauthenticated) { // It has ended, and whoever comes back logs in again.
			return nobody, nil
		}
		return who, err
	}
	who, err := g.auth.Authenticate(ctx, try)
	if err == nil && who.Claims != nil {
		err = &api.Error{Status: http.StatusUnauthorized, Code: "unauthenticated", Message: "a token for images is not accepted here: log in with a name and a password or secret, or with a session"}
	}
	return who, err
}

// codeOf is the API's code for what the registry refuses.
func codeOf(row errcode.Reply) string {
	if row.Status == http.StatusUnauthorized {
		return "unauthenticated"
	}
	return strings.ToLower(row.Code)
}

// refuseBeside answers in the API's form.
func refuseBeside(x *exchange, err error) error {
	refused := api.ErrorOf(err)
	if refused == nil {
		row := errcode.Find(err)
		refused = &api.Error{Status: row.Status, Code: codeOf(row), Message: x.entries(row, err)[0].Message}
	}
	x.refused = refused
	refused.Write(x.w)
	return nil
}

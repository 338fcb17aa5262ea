// Package api is the frame of the JSON API below /api/v1/: what a route is, who may use it, how lists have pages, what errors look
// like, and its description in OpenAPI. The routes themselves stand with what they do.
package api

import (
	"context"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Prefix is where all paths of the API begin.
const Prefix = "/api/v1"

// Config is what an API needs.
type Config struct {
	// Release is this program's.
	Release string
	// Policy is the one in force.
	Policy func() *policy.Compiled
	// Open says that nobody logs in, and everybody may do everything with repositories.
	Open bool
	// OperatorOpen says that everybody on this machine may operate the cluster, too.
	OperatorOpen bool
	// Hosts returns those of the registry, without Has. CachedName returns the cached repository that a pull of a name reads, or an
	// empty string. Both may be nil.
	Hosts      func() reference.Registry
	CachedName func(name string) string
	// Unexpected gets errors that no caller can mend.
	Unexpected func(ctx context.Context, err error)
}

// API is a set of routes.
type API struct {
	// Laggards are set before the first request.
	Laggards Laggards

	cfg    Config
	mux    *http.ServeMux
	huma   huma.API
	routes []Route
	// searches has the turns of Searching.
	searches *limit.Limiter
	bodies   *bodies.Budget
}

// New returns an API without routes, but for its description.
func New(cfg Config) *API {
	mux := http.NewServeMux()
	description := huma.DefaultConfig("atoll", cfg.Release)
	description.Info.Description = "Everything that users and operators can do with an atoll cluster. " +
		"Log in as for the registry, with a name and a password or secret (Basic), or with a session (Bearer)."
	description.OpenAPIPath = Prefix + "/openapi"
	description.DocsPath, description.SchemasPath = "", "" // its page loads scripts from elsewhere
	description.CreateHooks = nil                          // which add links to schemas to every answer
	description.Components.Schemas = huma.NewMapRegistry("#/components/schemas/", schemaName)
	description.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		"basic":   {Type: "http", Scheme: "basic"},
		"session": {Type: "http", Scheme: "bearer"},
	}
	return &API{
		cfg: cfg, mux: mux, huma: humago.New(mux, description),
		bodies: bodies.NewBudget("bodies of the API", parsingBytes, errBodiesBusy), searches: newSearchLimit(),
	}
}

// schemaName names a type in the description, by the characters that OpenAPI allows. Types about packages and vulnerabilities get a
// prefix, since they have their own view of an image and its layers.
func schemaName(t reflect.Type, hint string) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if strings.HasSuffix(t.PkgPath(), "/api/packages") {
		return "Inventory" + t.Name()
	}
	if strings.HasSuffix(t.PkgPath(), "/api/vulnerabilities") {
		return "Vulnerability" + t.Name()
	}
	return strings.Map(func(c rune) rune {
		if strings.ContainsRune(" {}[]", c) {
			return -1
		}
		return c
	}, huma.DefaultSchemaNamer(t, hint))
}

// ServeHTTP implements http.Handler. Who asks is in the request's context: see WithCaller.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if _, pattern := a.mux.Handler(r); pattern == "" {
		a.refuseRoute(w, r)
		return
	}
	a.mux.ServeHTTP(w, r)
}

// refuseRoute answers a path or method that the API does not have.
func (a *API) refuseRoute(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		other := r.Clone(r.Context())
		other.Method = method
		if _, pattern := a.mux.Handler(other); pattern != "" {
			allowed = append(allowed, method)
		}
	}
	refused := &Error{Status: http.StatusNotFound, Code: "route_unknown", Message: "there is no " + r.URL.Path + ": " + Prefix + "/openapi.json lists what there is"}
	if len(allowed) > 0 {
		w.Header()["Allow"] = allowed
		refused = &Error{Status: http.StatusMethodNotAllowed, Code: "method_unknown", Message: r.Method + " does nothing here: see the header Allow"}
	}
	refused.Write(w)
}

// Need is what a caller needs for a route.
type Need string

// Needs of routes.
const (
	// NeedsNothing is for everybody, logged in or not.
	NeedsNothing Need = "nothing"
	// NeedsLogin is for everybody who has logged in, about themselves.
	NeedsLogin Need = "login"
	// NeedsRights is for everybody: the route goes by the caller's rights in the repositories that it is about.
	NeedsRights Need = "rights"
	// NeedsAdmin is for who administers any repository: the route goes by which. Who operates the cluster may do all of it.
	NeedsAdmin Need = "admin"
	// NeedsOperate is for who may operate the cluster.
	NeedsOperate Need = "operate"
)

// Route is one operation of the API.
type Route struct {
	// ID is its name in the description, for code that is made from that.
	ID string
	// Method and Path are those of HTTP. The path comes after Prefix, with parameters as in /accounts/{name}.
	Method, Path string
	// Summary says in a sentence what it does.
	Summary string
	Needs   Need
	// MaxBodyBytes bounds what a request can send, if it may be more than for other routes.
	MaxBodyBytes int64
}

// Answer is what a handler returns that has a body and nothing else.
type Answer[T any] struct{ Body T }

// add adds a route. The fields of In are parameters and the body, as huma has them. precheck can refuse a caller before the body is read.
func (a *API) add[In, Out any](route Route, precheck func(huma.Context) error, handle func(ctx context.Context, in *In) (*Out, error)) {
	a.routes = append(a.routes, route)
	operation := huma.Operation{
		OperationID: route.ID, Method: route.Method, Path: Prefix + route.Path, Summary: route.Summary, MaxBodyBytes: max(maxBodyBytes, route.MaxBodyBytes),
		Middlewares: huma.Middlewares{a.admit(route), a.readBody(route, precheck)}, Extensions: map[string]any{"x-needs": string(route.Needs)},
		Security: []map[string][]string{{"basic": {}}, {"session": {}}},
	}
	if route.Needs == NeedsNothing {
		operation.Security = []map[string][]string{{}}
	}
	huma.Register(a.huma, operation, func(ctx context.Context, in *In) (*Out, error) {
		out, err := handle(ctx, in)
		if err != nil {
			return nil, a.explain(ctx, err)
		}
		return out, nil
	})
}

// addAnswer adds a route whose answer has a body and nothing else.
func (a *API) addAnswer[In, Out any](route Route, precheck func(huma.Context) error, handle func(ctx context.Context, in *In) (Out, error)) {
	a.add(route, precheck, func(ctx context.Context, in *In) (*Answer[Out], error) {
		out, err := handle(ctx, in)
		return &Answer[Out]{Body: out}, err
	})
}

// Routes are all that were added.
func (a *API) Routes() []Route { return a.routes }

// admit refuses callers before anything of their request is looked at.
func (a *API) admit(route Route) func(huma.Context, func(huma.Context)) {
	return func(ctx huma.Context, next func(huma.Context)) {
		ctx = huma.WithContext(ctx, route.within(ctx.Context()))
		if err := a.check(ctx.Context(), route.Needs); err != nil {
			_, w := humago.Unwrap(ctx)
			err.Write(w)
			return
		}
		next(ctx)
	}
}

func (a *API) check(ctx context.Context, need Need) *Error {
	who := CallerOf(ctx)
	switch {
	case need == NeedsNothing, who.Method == login.MethodOperator:
		return nil
	case need == NeedsOperate && a.Operates(ctx), need == NeedsAdmin && a.Administers(ctx):
		return nil
	case (need == NeedsOperate || need == NeedsAdmin) && a.cfg.Open:
		return &Error{Status: http.StatusForbidden, Code: "denied", Message: "nobody logs in here (auth.enabled is false), so the cluster is operated on its nodes alone: run the command there"}
	case a.cfg.Open, need == NeedsRights:
		return nil
	case !who.Presented:
		return errUnauthenticated
	case need == NeedsLogin:
		return nil
	case need == NeedsAdmin:
		return &Error{Status: http.StatusForbidden, Code: "denied", Message: who.Explained(who.Name() + " administers no repository: that requires the admin permission in the policy, or the role owner in a project")}
	case a.withholdsOperate(who.Subject):
		return &Error{Status: http.StatusForbidden, Code: "denied", Message: operateWithheld}
	}
	return &Error{Status: http.StatusForbidden, Code: "denied",
		Message: who.Explained(who.Name() + " may not operate the cluster: that requires the operate permission in the policy, or admin for all repositories")}
}

var errUnauthenticated = &Error{Status: http.StatusUnauthorized, Code: "unauthenticated", Message: "log in first, with a name and a password or secret"}

type callerKey struct{}

type caller struct {
	who    login.Identity
	client Client
}

// Client is from where somebody asks.
type Client struct {
	Address string
	// UserAgent is what the caller says of its program.
	UserAgent string
	// Secure says that the caller uses TLS, also if a proxy terminates TLS.
	Secure bool
	// Host is the registry's name in commands: the public one, or the one that the caller used. Prefix is the path below which they find it; empty for none.
	Host, Prefix string
	// Asked is the host that the caller has asked for, whatever the public one is.
	Asked string
	// Public is the registry's URL for everybody; empty if the operator has set none.
	Public string
}

// AsSent returns a request with the host that the client has asked for, which a proxy may have changed. A browser's Origin is
// compared with that one. A page at the public URL is the registry's own, even if the proxy does not report the host.
func (c Client) AsSent(r *http.Request) *http.Request {
	sent := *r
	if origin := r.Header.Get("Origin"); c.Public != "" && strings.HasSuffix(origin, "//"+c.Host) && strings.HasPrefix(c.Public, origin) {
		sent.Host = c.Host
	} else if c.Asked != "" {
		sent.Host = c.Asked
	}
	return &sent
}

// Registry returns the registry's URL: the public one, or as this client has it.
func (c Client) Registry() string {
	switch {
	case c.Public != "":
		return c.Public + c.Prefix
	case c.Secure:
		return "https://" + c.Host + c.Prefix
	}
	return "http://" + c.Host + c.Prefix
}

// WithCaller returns a context for requests of somebody.
func WithCaller(ctx context.Context, who login.Identity, client Client) context.Context {
	return context.WithValue(ctx, callerKey{}, caller{who, client})
}

// IsNested reports whether a request belongs to another one, as those of pages do.
func IsNested(ctx context.Context) bool { return ctx.Value(callerKey{}) != nil }

// CallerOf returns who asks; nobody if that is not known.
func CallerOf(ctx context.Context) login.Identity {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c.who
}

// ClientOf returns from where somebody asks.
func ClientOf(ctx context.Context) Client {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c.client
}

// Operates reports whether the caller has an operator's standing on this route, which includes an auditor who reads.
func (a *API) Operates(ctx context.Context) bool { return a.isOperator(ctx) || a.Audits(ctx) }

func (a *API) isOperator(ctx context.Context) bool {
	who := CallerOf(ctx)
	return who.Method == login.MethodOperator || a.isOpenTo(ctx) || !a.cfg.Open && a.cfg.Policy().Operates(who.Subject)
}

const operateWithheld = "a login by password or personal secret may not operate this cluster, or audit it " +
	"(auth.refuse-passwords or auth.no-operate-by-password): log in by single sign-on, or run the command on a node"

// withholdsOperate reports whether only the kind of login keeps a subject from operating the cluster.
func (a *API) withholdsOperate(who policy.Subject) bool {
	denied := who.OperateDenied
	who.OperateDenied = false
	return denied && (a.cfg.Policy().Operates(who) || a.cfg.Policy().Audits(who))
}

// Remark says why the caller may lack groups or permissions that they expect; empty if nothing suggests that.
func (a *API) Remark(ctx context.Context) string {
	who := CallerOf(ctx)
	if a.withholdsOperate(who.Subject) {
		return who.Explained(operateWithheld)
	}
	return who.Remark
}

// Administers reports whether the caller administers any repository, owns a project, or may operate the cluster.
func (a *API) Administers(ctx context.Context) bool {
	who := CallerOf(ctx)
	return a.Operates(ctx) || !a.cfg.Open && who.Presented && (a.cfg.Policy().Administers(who.Subject) || a.cfg.Policy().OwnsAny(who.Subject))
}

// Rights returns what the caller may do in a repository.
func (a *API) Rights(ctx context.Context, repository string) policy.Rights {
	who := CallerOf(ctx)
	if a.cfg.Open || who.Method == login.MethodOperator {
		return policy.All
	}
	return a.cfg.Policy().Rights(who.Subject, repository)
}

// CheckRights fails unless the caller has rights in a repository. It does not tell whether there is such a repository.
func (a *API) CheckRights(ctx context.Context, repository string, wanted policy.Rights) error {
	who := CallerOf(ctx)
	switch {
	case a.Rights(ctx, repository).Has(wanted):
		return nil
	case !who.Presented:
		return errUnauthenticated
	}
	return &Error{Status: http.StatusForbidden, Code: "denied",
		Message: who.Explained(who.Name() + " has no permission to " + wanted.String() + " in " + repository + ": " + refusal.WhoGrants)}
}
